import { spawn } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { createEnvironment, lengthMs, type Mix } from '@millrace/chaos'
import type { Client } from '@millrace/client'
import { bundledMain } from '../../../../packages/cli/test/bundle.ts'
import { until, waitFor } from '../../harness/cluster/cluster-view.ts'
import { nowUs } from '../../harness/trial/load.ts'
import type { Scenario } from '../../harness/trial/scenario.ts'
import { bothWays, custom, step } from '../../harness/trial/schedules.ts'
import type { Stage } from '../../harness/trial/stage.ts'
import { BULK_TOPIC, startBulk } from './bulk.ts'
import { type LoadOptions, startClients, TOPIC } from './load.ts'
import { type Combination, HARMLESS, type Result } from './report.ts'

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

const WARM_UP_MS = 10_000

export interface SickNodeOptions extends Combination, Omit<LoadOptions, 'partitions'> {
  readonly forMs: number
  readonly settings: readonly string[]
  readonly directory: string | undefined
  /** Awaited before and after the measurement, so that clusters side by side take each step together. */
  meet(moment: 'before' | 'after'): Promise<void>
  onResult(result: Result): void
}

export function sickNode(options: SickNodeOptions): Scenario {
  const { fault, victim, loadShare = 0, forMs, directory } = options
  const flooded = FLOODED[fault]
  const isFlood = flooded !== undefined || loadShare > 0
  const partitions = victim === 'leader' ? 1 : PARTITIONS
  const overrides = [...(isFlood ? FLOOD_NODE : []), ...options.settings]
  const nodes = { kind: 'namespaces', nodes: NODES.length, program: [process.execPath, CLI], overrides } as const
  return async (stage) => {
    const prepared = createEnvironment({
      ...nodes,
      hasSlowDevices: !isFlood,
      ...(directory !== undefined && { directory }),
    })
    const { cluster, client } = await stage.open(prepared)
    const { leaderId } = await client.admin.quorum.describe()
    const others = NODES.filter((id) => id !== leaderId)
    /** The victim, a peer that is not the active controller, and the third node. */
    const order = victim === 'controller' ? [leaderId, ...others] : [...others, leaderId]
    /** The victim leads the first partition, and every third one. */
    const createTopic = async (name: string, length: number, configs = {}): Promise<void> => {
      const assignments = Array.from({ length }, (_, at) => [...order.slice(at % 3), ...order.slice(0, at % 3)])
      await client.admin.createTopic({ name, assignments, configs: { 'min.insync.replicas': '2', ...configs } })
    }
    await createTopic(TOPIC, partitions)
    if (flooded !== undefined) await createTopic('flood', flooded, FLOOD_TOPIC)
    const retention = { 'retention.bytes': String(BULK_BYTES / partitions) }
    if (loadShare > 0) await createTopic(BULK_TOPIC, partitions, { ...FLOOD_TOPIC, ...retention })
    const bulk = loadShare > 0 ? await startBulk(stage, partitions, loadShare) : null
    const clients = startClients(stage, { ...options, partitions })
    const demoted: Demotions = new Map()
    const period = { startedUs: 0, endedUs: 0 }
    let catchUpMs: number | null = null

    async function* schedule(): AsyncGenerator<Mix> {
      await Promise.all(clients.loads.map((load) => load.settle()))
      await options.meet('before').then(() => sleep(WARM_UP_MS))
      const startedMs = Date.now()
      using _ = setInterval(() => void noteDemotions(client, demoted, startedMs).catch(() => {}), 2_000)
      period.startedUs = nowUs()
      yield flooded === undefined ? { ...faultOf(options, order), lengthMs: forMs } : flood(cluster.bootstrap, forMs)
      period.endedUs = nowUs()
      const stopping = clients.loads.map((load) => load.stop())
      // The cluster may not respond during the fault, but "nobody was demoted" needs at least this response.
      await waitFor('the demotions', TIMEOUT_MS, () => noteDemotions(client, demoted, startedMs), 500)
      if (bulk !== null) catchUpMs = await awaitCatchUp(client, order[0], period.endedUs).catch(() => null)
      await Promise.all([...stopping, bulk?.loads[0]?.stop(), options.meet('after')])
    }

    return {
      progress: () => clients.loads[0]?.acknowledged.length ?? 0,
      schedule: schedule(),
      async check() {
        const figures = { ...(await clients.figures(period)), ...(await bulk?.figures(period)) }
        const seconds = Math.round(lengthMs(period) / 1_000)
        const result = {
          ...options,
          seconds,
          demoted: [...demoted.values()],
          clients: figures,
          bulk: bulk && { rate: bulk.rate, catchUpMs },
        }
        stage.table(
          'clients',
          Object.entries(figures).map(([name, own]) => ({ client: name, ...own, healMs: own.healMs ?? 'never' })),
        )
        stage.table('demotions', result.demoted)
        checkRequirements(stage, result, order[0])
        options.onResult(result)
        return {
          fault,
          victim: `node ${order[0]} (${victim})`,
          ...(bulk && { rate: bulk.rate, catchUpMs: catchUpMs ?? 'never' }),
        }
      },
    }
  }
}

function checkRequirements(stage: Stage, { fault, demoted, clients, loadShare = 0 }: Result, victim?: number): void {
  stage.report({ lost: Object.entries(clients).flatMap(([name, { lost }]) => (lost > 0 ? `${lost} of ${name}` : [])) })
  // Either end of a cut link may be demoted.
  if (fault === 'cut-partly') return
  const innocent = demoted.filter(({ node }) => fault in HARMLESS || node !== victim)
  stage.report({ 'healthy-node-demoted': innocent.map(({ node }) => `node ${node}`) })
  if (fault in HARMLESS) return
  if (fault === 'vanished-node')
    return stage.expect((clients['millrace']?.pauseMs ?? 0) <= 4_000, 'slow', 'writes paused for more than 4 s')
  const required = fault === 'flapping-link' || loadShare > 0 ? 97 : 99
  for (const name of ['millrace', 'end-to-end', 'bulk'])
    stage.expect(
      (clients[name]?.timelyPercent ?? 100) >= required,
      'slow',
      `${name}: less than ${required} % were timely`,
    )
}

function faultOf({ fault, forMs }: SickNodeOptions, order: readonly number[]): Mix {
  const [victim = 0, peer = 0] = order
  if (fault === 'one-pause') return step({ kind: 'pause', nodes: [victim], forMs: 4_000 })
  if (fault === 'distant-node') return step({ kind: 'slow-links', forMs, network: { delayMs: 70, delayTo: victim } })
  if (fault === 'cut-partly') return step({ kind: fault, forMs, network: { cut: bothWays(victim, peer) } })
  return step({
    kind: fault as Mix['faults'][number]['kind'],
    forMs,
    nodes: fault === 'rolling-restart' ? order : [victim],
  })
}

/** Writes records of 1 KB as fast as the cluster takes them. The fault counts only if kcat runs until its end. */
function flood(bootstrap: readonly string[], forMs: number): Mix {
  return custom('a flood of records', async (signal) => {
    const command = `exec kcat -P -t flood -b ${bootstrap.join()} < <(yes ${'x'.repeat(1_000)})`
    using kcat = spawn('bash', ['-c', command], { stdio: ['ignore', 'ignore', 'inherit'] })
    await sleep(forMs, null, { signal })
    return kcat.kill('SIGKILL')
  })
}

/** Returns the time from `sinceUs` until a node keeps up with the bulk producer. */
async function awaitCatchUp({ admin }: Client, node: number | undefined, sinceUs: number): Promise<number> {
  const hasCaughtUp = async (): Promise<boolean> => {
    const { demotion = null } = (await admin.health.describe())?.brokers.find(({ id }) => id === node) ?? {}
    if (demotion !== null) return (demotion.lagMs ?? Infinity) < CAUGHT_UP_MS
    return (await admin.describeTopic(BULK_TOPIC)).partitions.every(({ isr }) => isr.length === NODES.length)
  }
  await until('the victim to catch up', TIMEOUT_MS, hasCaughtUp, 500)
  return Math.round((nowUs() - sinceUs) / 1_000)
}

/** The demotions that were seen, by node and time. */
type Demotions = Map<string, Result['demoted'][number]>

async function noteDemotions({ admin }: Client, demoted: Demotions, startedMs: number): Promise<void> {
  for (const { id: node, demotion } of (await admin.health.describe({ timeoutMs: 10_000 }))?.brokers ?? []) {
    if (demotion === null) continue
    const { stage, cause, sinceMs } = demotion
    // A probation continues a demotion, which the polls may have missed.
    if (stage === 'probation' && [...demoted.values()].some((seen) => seen.node === node)) continue
    demoted.set(`${node} ${sinceMs}`, { node, cause, afterMs: sinceMs - startedMs })
  }
}
