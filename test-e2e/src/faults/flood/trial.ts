import { setTimeout as sleep } from 'node:timers/promises'
import { type BrokerActivity, errorName, type StateReport } from '@millrace/base'
import { createClient } from '@millrace/client'
import type { CheckResult } from '@millrace/diagnostics'
import { runProgram } from '../../../conformance/core/install.ts'
import { MemoryCgroup } from '../../harness/cluster/memory-cgroup.ts'
import { CLI, MILLRACE, type NodeProgram } from '../../harness/cluster/node-program.ts'
import { type NodeProcess, ProcessCluster } from '../../harness/cluster/process-cluster.ts'
import { Flood, FLOODED_TOPIC, type FloodKind } from './floods.ts'
import { Service, SERVICE_TOPICS, type Verdict } from './service.ts'

const DOCTOR_INTERVAL_MS = 10_000
const MAX_NAMING_SECONDS = 180
const SETTLE_MS = 40_000
const PROGRESS_INTERVAL_MS = 15_000

export interface TrialOptions {
  readonly kinds: readonly FloodKind[]
  readonly seconds: number
  /** A factor for the rates of the floods. */
  readonly speed: number
  readonly nodes: number
  readonly memoryBytes: number
  readonly properties: readonly string[]
  readonly say: (text: string) => void
}

export interface Report {
  readonly service: Verdict
  /** The service's 99th percentile in each phase. */
  readonly p99Ms: Readonly<Record<string, number>>
  readonly floods: readonly {
    readonly kind: FloodKind
    readonly outcomes: Readonly<Record<string, number>>
    /** When `doctor` first named the client, or null if it never did. */
    readonly namedAfterSeconds: number | null
  }[]
  readonly nodes: readonly {
    readonly id: number
    readonly peakBytes: number
    readonly oomKills: number
    readonly hasCrashed: boolean
    readonly budgets: readonly StateReport[]
  }[]
  /** What `doctor` says about the budgets at the end. */
  readonly findings: readonly CheckResult[]
}

/** Returns the requirements that a trial has missed. Latency depends on the machine, so it is only reported. */
export function failures({ service, nodes }: Report): readonly string[] {
  return [
    ...nodes.filter(({ oomKills }) => oomKills > 0).map(({ id }) => `node ${id} ran out of memory`),
    ...nodes.filter(({ hasCrashed }) => hasCrashed).map(({ id }) => `node ${id} crashed`),
    ...(service.lost > 0 ? [`${service.lost} orders have no invoice`] : []),
    ...(service.duplicated > 0 ? [`${service.duplicated} invoices are duplicates`] : []),
    ...service.errors,
  ]
}

/** A cluster with limited memory, some floods, and a well-behaved service. */
export class Trial {
  private readonly options: TrialOptions
  private readonly cluster: ProcessCluster
  private readonly cgroups: ReadonlyMap<NodeProcess, MemoryCgroup>
  private readonly floods: readonly Flood[]
  private readonly service: Service
  private readonly namedAfterSeconds = new Map<Flood, number>()
  private readonly crashed = new Set<NodeProcess>()

  private constructor(cluster: ProcessCluster, options: TrialOptions) {
    this.options = options
    this.cluster = cluster
    this.cgroups = new Map(cluster.nodes.map((node) => [node, new MemoryCgroup(options.memoryBytes)]))
    this.floods = options.kinds.map((kind) => new Flood(cluster, kind))
    this.service = new Service(cluster.bootstrap)
  }

  static async prepare(options: TrialOptions): Promise<Trial> {
    return new Trial(await ProcessCluster.prepare(options.nodes, options.properties), options)
  }

  /** Floods the cluster. In the middle, a node is killed and comes back, and the service restarts twice. */
  async run(): Promise<Report> {
    const { service, options } = this
    const pass = async (share: number): Promise<number> => {
      await sleep(share * options.seconds * 1000)
      return performance.now()
    }
    this.confine()
    await this.start()
    const warmMs = await pass(0.05)
    const floodMs = await pass(0.1)
    const stopFloods = this.flood()
    const watching = this.awaitNames()
    const killMs = await pass(0.5)
    const victim = this.cluster.node(1)
    options.say('Killing node 1')
    if (!victim.running) this.crashed.add(victim)
    await victim.kill()
    await pass(0.05)
    await Promise.all([service.restart('billing-1'), pass(0.05).then(() => victim.start())])
    await pass(0.2)
    options.say('Restarting the service with a new transactional ID')
    await service.restart('billing-2')
    const endMs = await pass(0.2)
    await Promise.all([service.catchUp(), watching])
    await stopFloods()
    return this.report({ before: [warmMs, floodMs], during: [floodMs, killMs], 'after the kill': [killMs, endMs] })
  }

  /** Floods a release without a memory limit, kills it, and opens its directories with this version and the limit. */
  async runAfter(release: NodeProgram): Promise<Report> {
    const { cluster, service, options } = this
    for (const node of cluster.nodes) node.program = release
    await this.start()
    await service.stop()
    const stopFloods = this.flood()
    await sleep(options.seconds * 1000)
    await stopFloods()
    options.say('Opening the flooded directories')
    await Promise.all(cluster.nodes.map((node) => node.kill()))
    this.confine()
    await cluster.startAll()
    // The nodes must survive loading, and periodic work such as lag monitoring.
    await sleep(SETTLE_MS)
    for (const { message } of await this.doctor()) options.say(`doctor: ${message}`)
    await this.prune()
    const prunedMs = performance.now()
    await service.restart('billing-1')
    await service.catchUp()
    return this.report({ 'after pruning': [prunedMs, Infinity] })
  }

  async stop(): Promise<void> {
    for (const flood of this.floods) flood.stop()
    await this.service.close()
    await this.cluster.stop()
    await Promise.all(Array.from(this.cgroups.values(), (cgroup) => cgroup.remove()))
  }

  private confine(): void {
    for (const [node, cgroup] of this.cgroups) node.program = cgroup.confine(MILLRACE)
  }

  private async start(): Promise<void> {
    await this.cluster.startAll()
    await using client = createClient({ bootstrap: this.cluster.bootstrap })
    const replicationFactor = Math.min(3, this.options.nodes)
    await client.admin.createTopics(
      [FLOODED_TOPIC, ...SERVICE_TOPICS].map((topic) => ({ ...topic, replicationFactor })),
    )
    await this.service.restart('billing-1')
    await this.service.catchUp()
  }

  /** Follows the runbook for coordinator partitions that do not fit. */
  private async prune(): Promise<void> {
    await using client = createClient({ bootstrap: this.cluster.bootstrap })
    for (const kind of ['groups', 'transactionalIds'] as const) {
      const { count } = await client.admin.prune(kind, { pattern: 'careless-*', idleMs: 0, force: true })
      this.options.say(`Pruned ${count} ${kind}`)
    }
  }

  /** Starts the floods, and returns a function that stops them. */
  private flood(): () => Promise<unknown> {
    const { floods, options } = this
    const running = Promise.all(floods.map((flood) => flood.run(options.speed)))
    const progress = setInterval(
      () => options.say(floods.map((flood) => `${flood.kind} ${JSON.stringify(outcomesOf(flood))}`).join(', ')),
      PROGRESS_INTERVAL_MS,
    ).unref()
    return () => {
      clearInterval(progress)
      for (const flood of floods) flood.stop()
      return running
    }
  }

  private async awaitNames(): Promise<void> {
    const { floods, namedAfterSeconds, options } = this
    const startMs = performance.now()
    for (let seconds = 0; namedAfterSeconds.size < floods.length && seconds < MAX_NAMING_SECONDS;) {
      await sleep(DOCTOR_INTERVAL_MS)
      const findings = await this.doctor()
      seconds = Math.round((performance.now() - startMs) / 1000)
      for (const flood of floods) {
        const finding = findings.find(({ message }) => message.includes(flood.clientId))
        if (finding === undefined || namedAfterSeconds.has(flood)) continue
        namedAfterSeconds.set(flood, seconds)
        options.say(`doctor after ${seconds} s: ${finding.message}`)
      }
    }
  }

  private async doctor(): Promise<readonly CheckResult[]> {
    const args = [CLI, 'doctor', '--json', '--bootstrap', this.cluster.bootstrap.join()]
    const lines = (await runProgram(process.execPath, args)).out.split('\n').slice(0, -1)
    return lines.map((line) => JSON.parse(line) as CheckResult).filter(({ check }) => check === 'budgets')
  }

  private async report(phases: Readonly<Record<string, readonly [number, number]>>): Promise<Report> {
    const service = await this.service.judge()
    const findings = await this.doctor()
    const nodes = Array.from(this.cgroups, async ([node, { peakBytes, oomKills }]) => {
      const budgets = await budgetsOf(node).catch(() => [])
      return { id: node.id, peakBytes, oomKills, hasCrashed: !node.running || this.crashed.has(node), budgets }
    })
    const floods = this.floods.map((flood) => ({
      kind: flood.kind,
      outcomes: outcomesOf(flood),
      namedAfterSeconds: this.namedAfterSeconds.get(flood) ?? null,
    }))
    const p99Ms = Object.fromEntries(Object.entries(phases).map(([name, span]) => [name, this.service.p99Ms(...span)]))
    return { service, p99Ms, floods, nodes: await Promise.all(nodes), findings }
  }
}

function outcomesOf({ outcomes }: Flood): Record<string, number> {
  return Object.fromEntries(Array.from(outcomes, ([code, count]) => [code === 0 ? 'ok' : errorName(code), count]))
}

async function budgetsOf({ httpPort }: NodeProcess): Promise<readonly StateReport[]> {
  const response = await fetch(`http://127.0.0.1:${httpPort}/activity`, { signal: AbortSignal.timeout(20_000) })
  return ((await response.json()) as BrokerActivity).budgets ?? []
}
