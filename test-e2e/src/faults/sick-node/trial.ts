import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { createEnvironment, type Environment, FaultRunner, Health, lengthMs, type PlannedFault } from '@millrace/chaos'
import { type Client, createClient } from '@millrace/client'
import { SeededRandom } from '@millrace/runtime'
import { bundledMain } from '../../../../packages/cli/test/bundle.ts'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { Bulk, BULK_TOPIC } from './bulk.ts'
import { computeFigures } from './figures.ts'
import { Load, type LoadOptions, nowUs, TOPIC } from './load.ts'
import type { Combination, Figures, Result } from './report.ts'

/** The CLI as it is installed. Run from source, it has a larger heap, and thus longer pauses. */
const CLI = await bundledMain(join(import.meta.dirname, '../../../..'))
const NODES = [1, 2, 3]
const PARTITIONS = 6
const TIMEOUT_MS = 150_000
/** A demoted node has caught up once its lag is below this. */
const CAUGHT_UP_MS = 1_000
/** The bulk topic keeps as much as fits safely on a node's disk. */
const BULK_BYTES = 2_400_000_000
/** The number of partitions that a condition floods with records. */
const FLOODED: Readonly<Record<string, number>> = { 'full-load': PARTITIONS, 'hot-partition': 1 }
/** Without these settings, a flood would fill the disks. */
const FLOOD_NODE = ['log.retention.check.interval.ms=1000']
const FLOOD_TOPIC = { 'retention.bytes': '64000000', 'segment.bytes': '64000000', 'file.delete.delay.ms': '0' }

/** One condition on a new cluster. The steps are separate, so that clusters side by side take each step together. */
export class Trial {
  private readonly combination: Combination
  private readonly environment: Environment
  private readonly client: Client
  private readonly partitions: number
  private readonly load: Load
  private readonly bulk: Bulk
  private bulkRate = 0
  private catchUpMs: number | null = null
  /** The demotions that were seen, by node and time. */
  private readonly demoted = new Map<string, Result['demoted'][number]>()
  /** The victim, a peer that is not the active controller, and the third node. */
  private order: readonly number[] = NODES
  private period = { startedUs: 0, endedUs: 0 }

  private constructor(combination: Combination, environment: Environment) {
    this.combination = combination
    this.environment = environment
    this.client = createClient({ bootstrap: [...environment.bootstrap] })
    this.partitions = combination.victim === 'leader' ? 1 : PARTITIONS
    this.load = new Load(environment.bootstrap, this.partitions)
    this.bulk = new Bulk(environment.bootstrap, this.partitions)
  }

  static async prepare(combination: Combination, settings: readonly string[], directory?: string): Promise<Trial> {
    const isFlood = combination.fault in FLOODED || (combination.loadShare ?? 0) > 0
    const environment = await createEnvironment({
      kind: 'namespaces',
      nodes: NODES.length,
      program: [process.execPath, CLI],
      hasSlowDevices: !isFlood,
      overrides: [...(isFlood ? FLOOD_NODE : []), ...settings],
      ...(directory !== undefined && { directory }),
    })
    return new Trial(combination, environment)
  }

  async start(options: LoadOptions): Promise<void> {
    const { admin } = this.client
    await Promise.all(this.environment.nodes.map((node) => node.start()))
    await admin.waitForBrokers(NODES.length, { timeoutMs: TIMEOUT_MS })
    const { leaderId } = await admin.quorum.describe()
    const others = NODES.filter((id) => id !== leaderId)
    this.order = this.combination.victim === 'controller' ? [leaderId, ...others] : [...others, leaderId]
    await this.createTopic(TOPIC, this.partitions)
    await this.startBulk()
    this.load.start(options)
    await sleep(1_000)
    await waitFor('the first records', TIMEOUT_MS, () => this.load.isSettled(nowUs() - 500_000) || null, 200)
  }

  async suffer(forMs: number): Promise<void> {
    const [startedUs, startedMs] = [nowUs(), Date.now()]
    const watch = setInterval(() => void this.noteDemotions(startedMs).catch(() => {}), 2_000)
    const flooded = FLOODED[this.combination.fault]
    await (flooded === undefined ? this.inject(forMs) : this.flood(flooded, forMs)).finally(() => clearInterval(watch))
    this.period = { startedUs, endedUs: nowUs() }
    this.load.stop()
    // The cluster may not respond during the fault, but "nobody was demoted" needs at least this response.
    await waitFor('the demotions', TIMEOUT_MS, () => this.noteDemotions(startedMs), 500)
    if (this.bulkRate > 0) this.catchUpMs = await this.awaitCatchUp().catch(() => null)
    this.bulk.stop()
  }

  async result(): Promise<Result> {
    const { load, period, bulk, bulkRate: rate, catchUpMs } = this
    // Records that still have no outcome count as failed.
    await waitFor('the last records', TIMEOUT_MS, () => load.isSettled(Infinity) || null, 200).catch(() => {})
    const stored = await load.storedKeys()
    const clients: Record<string, Figures> = {}
    for (const [name, sent] of load.records) clients[name] = computeFigures(sent, period, stored)
    if (rate > 0) {
      const lost = await bulk.countLost()
      clients['bulk'] = { ...computeFigures(bulk.writes, period, stored), lost }
    }
    return {
      ...this.combination,
      seconds: Math.round(lengthMs(period) / 1_000),
      node: this.order[0] as number,
      demoted: [...this.demoted.values()],
      clients,
      bulk: rate > 0 ? { rate, catchUpMs } : null,
    }
  }

  async close(options: { readonly keep: boolean }): Promise<void> {
    await this.load.close()
    await this.bulk.close()
    await this.client.close({ timeoutMs: 0 })
    await this.environment.close(options)
  }

  private async startBulk(): Promise<void> {
    const { loadShare = 0 } = this.combination
    if (loadShare === 0) return
    const retention = { 'retention.bytes': String(BULK_BYTES / this.partitions) }
    await this.createTopic(BULK_TOPIC, this.partitions, { ...FLOOD_TOPIC, ...retention })
    this.bulkRate = Math.round(loadShare * (await this.bulk.measureFullRate()))
    this.bulk.start(this.bulkRate)
  }

  /** Returns the time from the end of the fault until the victim keeps up with the bulk producer. */
  private async awaitCatchUp(): Promise<number> {
    const { admin } = this.client
    const hasCaughtUp = async (): Promise<boolean> => {
      const { demotion = null } = (await admin.health.describe())?.brokers.find(({ id }) => id === this.order[0]) ?? {}
      if (demotion !== null) return (demotion.lagMs ?? Infinity) < CAUGHT_UP_MS
      return (await admin.describeTopic(BULK_TOPIC)).partitions.every(({ isr }) => isr.length === NODES.length)
    }
    await waitFor('the victim to catch up', TIMEOUT_MS, async () => (await hasCaughtUp()) || null, 500)
    return (nowUs() - this.period.endedUs) / 1_000
  }

  private async inject(forMs: number): Promise<void> {
    const { environment } = this
    await using health = new Health({ bootstrap: environment.bootstrap, brokers: NODES.length, prefix: '' })
    const runner = new FaultRunner({
      environment,
      nowUs,
      progress: () => 0,
      inSync: (signal) => health.waitUntilHealthy(signal),
      onProblem: (message) => {
        throw new Error(message)
      },
      signal: AbortSignal.timeout(forMs + TIMEOUT_MS),
      random: new SeededRandom('sick-node'),
    })
    await runner.run({ faults: [{ fromMs: 0, forMs, nodes: [], ...this.plan() }], lengthMs: forMs })
  }

  private plan(): Pick<PlannedFault, 'kind'> & Partial<PlannedFault> {
    const { fault } = this.combination
    const [victim = 0, peer = 0] = this.order
    if (fault === 'one-pause') return { kind: 'pause', nodes: [victim], forMs: 4_000 }
    if (fault === 'distant-node') return { kind: 'slow-links', network: { delayMs: 70, delayTo: victim } }
    if (fault === 'rolling-restart') return { kind: fault, nodes: this.order }
    if (fault !== 'cut-partly') return { kind: fault as PlannedFault['kind'], nodes: [victim] }
    const cut = [
      { from: victim, to: peer },
      { from: peer, to: victim },
    ]
    return { kind: fault, network: { cut } }
  }

  /** Writes records of 1 KB as fast as the cluster takes them. */
  private async flood(partitions: number, forMs: number): Promise<void> {
    await this.createTopic('flood', partitions, FLOOD_TOPIC)
    const command = `exec kcat -P -t flood -b ${this.environment.bootstrap.join()} < <(yes ${'x'.repeat(1_000)})`
    const kcat = spawn('bash', ['-c', command], { stdio: ['ignore', 'ignore', 'inherit'] })
    await sleep(forMs)
    if (!kcat.kill('SIGKILL')) throw new Error('kcat ended before the flood did')
  }

  /** The victim leads the first partition, and every third one. */
  private async createTopic(name: string, partitions: number, configs: Record<string, string> = {}): Promise<void> {
    const { order } = this
    const assignments = Array.from({ length: partitions }, (_, at) => [
      ...order.slice(at % 3),
      ...order.slice(0, at % 3),
    ])
    await this.client.admin.createTopic({ name, assignments, configs: { 'min.insync.replicas': '2', ...configs } })
  }

  private async noteDemotions(startedMs: number): Promise<void> {
    const health = await this.client.admin.health.describe({ timeoutMs: 10_000 })
    for (const { id: node, demotion } of health?.brokers ?? []) {
      if (demotion === null) continue
      const { stage, cause, sinceMs } = demotion
      // A probation continues a demotion, which the polls may have missed.
      if (stage === 'probation' && [...this.demoted.values()].some((seen) => seen.node === node)) continue
      this.demoted.set(`${node} ${sinceMs}`, { node, cause, afterMs: sinceMs - startedMs })
    }
  }
}
