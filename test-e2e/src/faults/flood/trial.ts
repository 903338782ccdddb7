import { setTimeout as sleep } from 'node:timers/promises'
import { type BrokerActivity, errorName, type StateReport } from '@millrace/base'
import type { Cluster, NodeProgram, ProcessNode } from '@millrace/chaos'
import { createClient } from '@millrace/client'
import type { CheckResult } from '@millrace/diagnostics'
import { runProgram } from '../../../conformance/core/install.ts'
import { MemoryCgroup } from '../../harness/cluster/memory-cgroup.ts'
import { CLI } from '../../harness/cluster/node-program.ts'
import { prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { millraceProgram } from '../../harness/cluster/released-program.ts'
import { ConnectionProbe } from './connection-probe.ts'
import { Flood, FLOODED_TOPIC, type FloodKind } from './floods.ts'
import { Service, SERVICE_TOPICS, type Verdict } from './service.ts'

const DOCTOR_INTERVAL_MS = 10_000
const MAX_NAMING_MS = 180_000
const SETTLE_MS = 40_000
const PROGRESS_INTERVAL_MS = 15_000
const BUDGET_INTERVAL_MS = 2_000
/** Unless a trial has a fixed length, each phase lasts this long, except for the filling of the budgets. */
const PHASE_MS = 15_000
/** The other nodes need this long to load the state of a killed one, which is when they use the most memory. */
const MIN_DOWN_MS = 5_000
const REJOIN_MS = 120_000
const MAX_FILLING_SECONDS = 1200
const RELEASE_FLOOD_SECONDS = 300
/** A flood may raise the service's 99th percentile by this factor. */
const MAX_SLOWDOWN = 10

type Phase = 'quiet' | 'filling' | 'refused' | 'after the kill' | 'after pruning'

export interface TrialOptions {
  readonly kinds: readonly FloodKind[]
  /** How long the floods last, or null if that depends on when the nodes begin to refuse them. */
  readonly seconds: number | null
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
  readonly p99Ms: Readonly<Partial<Record<Phase, number>>>
  /** When a node first refused a flood, if one did so before the kill. */
  readonly refusedAfterSeconds?: number
  /** The longest time that a new connection took to get a response, between the start of the floods and the kill. */
  readonly connectMs?: number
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

/** Returns the requirements that a trial has missed, apart from latency, which needs an idle machine. */
export function failures({ service, nodes }: Report): readonly string[] {
  return [
    ...nodes.filter(({ oomKills }) => oomKills > 0).map(({ id }) => `node ${id} ran out of memory`),
    ...nodes.filter(({ hasCrashed }) => hasCrashed).map(({ id }) => `node ${id} crashed`),
    ...(service.lost > 0 ? [`${service.lost} orders have no invoice`] : []),
    ...(service.duplicated > 0 ? [`${service.duplicated} invoices are duplicates`] : []),
    ...service.errors,
  ]
}

/** Returns the factor by which the floods have raised the service's 99th percentile while all nodes were running. */
export function slowdown({ p99Ms: { quiet = NaN, filling = 0, refused = 0 } }: Report): number {
  return Math.max(filling, refused) / quiet
}

/** Returns the requirements on latency that a trial has missed. */
export function latencyFailures(report: Report): readonly string[] {
  const factor = slowdown(report)
  return [
    ...(factor <= MAX_SLOWDOWN ? [] : [`the service's p99 rose to ${factor.toFixed(1)} times its quiet value`]),
    ...(report.connectMs === Infinity ? ['a new connection got no response'] : []),
    ...(report.refusedAfterSeconds === undefined ? ['no budget was full before the kill: raise --seconds'] : []),
  ]
}

/** A cluster with limited memory, some floods, and a well-behaved service. */
export class Trial {
  private readonly options: TrialOptions
  private readonly cluster: Cluster
  private readonly cgroups: ReadonlyMap<ProcessNode, MemoryCgroup>
  private readonly floods: readonly Flood[]
  private readonly service: Service
  private readonly namedAfterSeconds = new Map<Flood, number>()
  private readonly crashed = new Set<ProcessNode>()

  private constructor(cluster: Cluster, options: TrialOptions) {
    this.options = options
    this.cluster = cluster
    this.cgroups = new Map(cluster.nodes.map((node) => [node, new MemoryCgroup(options.memoryBytes)]))
    this.floods = options.kinds.map((kind) => new Flood(cluster, kind))
    this.service = new Service(cluster.bootstrap)
  }

  static async prepare(options: TrialOptions): Promise<Trial> {
    return new Trial(await prepareCluster(options.nodes, options.properties), options)
  }

  /** Measures the service alone, beside floods that are admitted, beside floods that are refused, and in a failover. */
  async run(): Promise<Report> {
    const { service } = this
    const halfMs = this.options.seconds === null ? null : this.options.seconds * 500
    const phaseMs = halfMs === null ? PHASE_MS : halfMs / 5
    await this.confine()
    await this.start()
    const warmMs = await pass(phaseMs)
    const quietMs = await pass(phaseMs)
    // An order that the flood delays must not raise the quiet value.
    await service.catchUp()
    const floodMs = performance.now()
    const stopFloods = this.flood()
    // An operator runs `doctor` on another machine, so its CPU time must not count as the effect of a single flood.
    const watching = this.floods.length > 1 ? this.awaitNames(floodMs) : null
    const probe = new ConnectionProbe(this.cluster.nodes)
    const refusedMs = await this.awaitRefusal(floodMs + (halfMs ?? MAX_FILLING_SECONDS * 1000))
    const measuredMs = await pass(halfMs === null ? PHASE_MS : floodMs + halfMs - performance.now())
    // The orders and connections that are under way must not be charged with the failover.
    const [connectMs] = await Promise.all([probe.stop(), service.catchUp()])
    const endMs = await this.failOver(halfMs ?? PHASE_MS)
    await Promise.all([service.catchUp(), watching ?? this.awaitNames(floodMs)])
    await stopFloods()
    const report = await this.report({
      quiet: [warmMs, quietMs],
      filling: [quietMs, refusedMs ?? measuredMs],
      ...(refusedMs !== null && { refused: [refusedMs, measuredMs] }),
      'after the kill': [measuredMs, endMs],
    })
    if (refusedMs === null) return { ...report, connectMs }
    return { ...report, connectMs, refusedAfterSeconds: Math.round((refusedMs - floodMs) / 1000) }
  }

  /** Floods a release without a memory limit, kills it, and opens its directories with this version and the limit. */
  async runAfter(release: NodeProgram): Promise<Report> {
    const { cluster, service, options } = this
    for (const node of cluster.nodes) node.program = release
    await this.start()
    await service.stop()
    const stopFloods = this.flood()
    await sleep((options.seconds ?? RELEASE_FLOOD_SECONDS) * 1000)
    await stopFloods()
    options.say('Opening the flooded directories')
    await Promise.all(cluster.nodes.map((node) => node.kill()))
    await this.confine()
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
    await this.cluster.close()
    await Promise.all(Array.from(this.cgroups.values(), (cgroup) => cgroup.remove()))
  }

  private async confine(): Promise<void> {
    const program = await millraceProgram()
    for (const [node, cgroup] of this.cgroups) node.program = cgroup.confine(program)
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

  /** Returns when a node was first seen to refuse a claim, or null if none has done so by the deadline. */
  private async awaitRefusal(deadlineMs: number): Promise<number | null> {
    while ((await pass(BUDGET_INTERVAL_MS)) < deadlineMs) {
      const budgets = await Promise.all(this.cluster.nodes.map((node) => budgetsOf(node).catch(() => [])))
      if (budgets.flat().some(({ rejected }) => rejected > 0)) return performance.now()
    }
    return null
  }

  /** Kills a node and starts it again, while the service restarts twice. Returns the time at the end. */
  private async failOver(lengthMs: number): Promise<number> {
    const { service, options } = this
    const victim = this.cluster.node(1)
    options.say('Killing node 1')
    if (!victim.running) this.crashed.add(victim)
    await victim.kill()
    await pass(0.1 * lengthMs)
    const returning = pass(Math.max(0.1 * lengthMs, MIN_DOWN_MS)).then(() => victim.launch())
    await Promise.all([service.restart('billing-1'), returning])
    await Promise.all([this.awaitBrokers(), pass(0.4 * lengthMs)])
    options.say('Restarting the service with a new transactional ID')
    await service.restart('billing-2')
    return pass(0.4 * lengthMs)
  }

  private async awaitBrokers(): Promise<void> {
    const { bootstrap, nodes } = this.cluster
    await using client = createClient({ bootstrap })
    await client.admin.waitForBrokers(nodes.length, { timeoutMs: REJOIN_MS }).catch((error: unknown) => {
      // The report names a node that has crashed.
      if (nodes.every(({ running }) => running)) throw error
    })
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

  private async awaitNames(floodMs: number): Promise<void> {
    const { floods, namedAfterSeconds, options } = this
    const endMs = performance.now() + MAX_NAMING_MS
    for (let waitMs = 0; namedAfterSeconds.size < floods.length && (await pass(waitMs)) < endMs;) {
      waitMs = DOCTOR_INTERVAL_MS
      const findings = await this.doctor()
      const seconds = Math.round((performance.now() - floodMs) / 1000)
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

  private async report(phases: Partial<Record<Phase, readonly [number, number]>>): Promise<Report> {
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

/** Waits, and returns the time afterwards. */
async function pass(ms: number): Promise<number> {
  await sleep(Math.max(0, ms))
  return performance.now()
}

function outcomesOf({ outcomes }: Flood): Record<string, number> {
  return Object.fromEntries(Array.from(outcomes, ([code, count]) => [code === 0 ? 'ok' : errorName(code), count]))
}

async function budgetsOf({ httpPort }: ProcessNode): Promise<readonly StateReport[]> {
  const response = await fetch(`http://127.0.0.1:${httpPort}/activity`, { signal: AbortSignal.timeout(20_000) })
  return ((await response.json()) as BrokerActivity).budgets ?? []
}
