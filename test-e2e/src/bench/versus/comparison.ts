import { join } from 'node:path'
import { FEW_PARTITIONS, isByteBound, type Load } from './loads.ts'
import type { Clusters, MeasuredCluster, Tools } from './measured-cluster.ts'
import {
  clusterOf,
  listVariants,
  failoverSeconds,
  failoversOf,
  isFirst,
  loadSeconds,
  type Plan,
  plays,
  roundsOf,
  shortSeconds,
  windowSeconds,
} from './plan.ts'
import { climb, highestRate } from './ramp.ts'
import { summary } from './report.ts'
import { isCold, isComparable, isResting, nameOf, type Outcome, type Result, type Window } from './results.ts'
import { sum } from './usage.ts'
import { warmUpMixed } from './warm-up.ts'

/** The fraction of the warm-up budget that a cluster may spend running all loads at once. */
const KAFKA_MIXED_SHARE = 0.35
const NODE_MIXED_SHARE = 0.15
const MAX_RETRY_MS = 10_000
const MAX_NODE_MIXED_MS = 60_000
/** A system is skipped after this many consecutive failed loads, so that its timeouts do not use up the run's time. */
const MAX_FAILED_LOADS = 3

export interface Limits {
  /** The total warm-up budget for all loads, in addition to the one warm-up window that each cluster always gets. */
  readonly warmUpSeconds: number
  /**
   * The run's deadline, by `performance.now()`. To meet it, warm-ups are shortened first and then rounds are skipped.
   */
  readonly endMs: number
}

export interface Listener {
  readonly say: (text: string) => void
  /** Called whenever new results are available. */
  save(): void
}

interface Contender {
  readonly result: Result
  readonly cluster: MeasuredCluster
}

interface Player extends Contender {
  readonly load: Load
  readonly outcome: Outcome
}

/**
 * Compares the systems in one deployment. Starts them, runs every load against each system in turn, and then kills
 * leaders to measure failover. A failure is recorded in the result and does not stop the run.
 */
export class Comparison {
  readonly results: readonly Result[]
  private readonly plan: Plan
  private readonly tools: Tools
  private readonly listener: Listener
  private readonly clusters: Clusters
  private readonly contenders: Contender[] = []

  constructor(
    plan: Plan,
    { tools, clusters }: { readonly tools: Tools; readonly clusters: Clusters },
    listener: Listener,
  ) {
    this.plan = plan
    this.tools = tools
    this.clusters = clusters
    this.listener = listener
    const { nodes, deployment } = plan
    const versions = { Kafka: tools.kafkaVersion, before: tools.before, Millrace: undefined }
    this.results = listVariants(plan).map((variant) => ({
      ...variant,
      version: versions[variant.system],
      nodes,
      deployment,
      loads: {},
      failoversMs: [],
    }))
  }

  async run({ warmUpSeconds, endMs }: Limits): Promise<void> {
    const { plan } = this
    if (plan.deployment === 'production') await this.attempt({}, 'measuring the link', () => this.measureLink())
    // Start Kafka last. Its JIT compilers keep using CPU after startup, which would slow down a system that started
    // later.
    for (const result of this.results.toReversed()) await this.attempt(result, nameOf(result), () => this.start(result))
    const loads = plan.loads.toSorted((a, b) => rank(a) - rank(b))
    const needsMs = (from: number): number => sum(loads.slice(from).map((load) => loadSeconds(load, plan) * 1_000))
    const leftMs = (): number => endMs - performance.now() - failoverSeconds(plan) * 1_000
    let warmUpMs = warmUpSeconds * 1_000
    const spareMs = (from: number): number => Math.max(0, Math.min(warmUpMs, leftMs() - needsMs(from)))

    warmUpMs -= await this.warmUpAll(spareMs(0))
    for (const [at, load] of loads.entries()) {
      if (load.partitions > FEW_PARTITIONS) warmUpMs -= await this.repeatCold(spareMs(at) / 2)
      // Reserve the time that later loads need, scaled down if time is short. This load may use the rest.
      const laterMs = needsMs(at + 1) * Math.min(1, leftMs() / needsMs(at))
      warmUpMs -= await this.compare(load, spareMs(at) / (loads.length - at), performance.now() + leftMs() - laterMs)
    }
    await this.repeatCold(spareMs(loads.length))
    await this.killLeaders(endMs)
  }

  private async measureLink(): Promise<void> {
    const link = await this.tools.link?.measureIdle()
    for (const result of this.results) result.link = link
    this.listener.say(`a round trip between nodes takes ${link?.roundTripMs.toFixed(2)} ms (${link?.kind})`)
  }

  private async start(result: Result): Promise<void> {
    const { system, flush } = clusterOf(result)
    const cluster = await this.clusters.get(system, { nodes: this.plan.nodes, flush })
    const sharing = this.contenders.find((contender) => contender.cluster === cluster)
    result.startMs = (await cluster.deploy(this.plan.deployment, this.listener.say)) ?? sharing?.result.startMs
    this.contenders.unshift({ result, cluster })
    this.listener.say(`${nameOf(result)} is ready`)
  }

  /** Warms up the clusters with all loads at once, and returns how much of `spareMs` it used. */
  private async warmUpAll(spareMs: number): Promise<number> {
    const begunMs = performance.now()
    for (const cluster of new Set(this.contenders.map((contender) => contender.cluster))) {
      const nodeMs = Math.min(MAX_NODE_MIXED_MS, spareMs * NODE_MIXED_SHARE)
      const endMs = performance.now() + (cluster.system === 'Kafka' ? spareMs * KAFKA_MIXED_SHARE : nodeMs)
      const warmUp = { say: this.listener.say, isOver: () => performance.now() >= endMs }
      await this.attempt({}, `${cluster.system}, warm-up`, () => warmUpMixed(cluster, this.plan, warmUp))
    }
    return performance.now() - begunMs
  }

  /** Runs one load on all systems, and returns how much of `warmUpMs` it used. */
  private async compare(load: Load, warmUpMs: number, endMs: number): Promise<number> {
    const { plan } = this
    const players = this.contenders
      .filter(({ result }) => plays(result, load, plan))
      .map((contender) => enter(contender, load))
    const usedMs = await this.warmUp(players, warmUpMs)
    const first = players.filter(({ result }) => isFirst(result, plan))
    const counted = plan.hasCounts ? first : []
    const countingMs = counted.length * shortSeconds(plan) * 1_000
    for (let round = 1, roundMs = 0; ; round++) {
      const due = players.filter(({ result }) => round <= roundsOf(result, load, plan))
      if (due.length === 0) break
      const begunMs = performance.now()
      if (round > 1 && begunMs + roundMs / 2 + countingMs > endMs) {
        this.listener.say(`${load.name}: no time is left for round ${round}`)
        break
      }
      for (const player of due) await this.turn(player, () => this.time(player))
      roundMs = performance.now() - begunMs
    }
    // Repeat the measurement if Kafka's JVM had not warmed up yet. Repeating is cheapest now, while the clients are
    // still connected.
    const retryEndMs = Math.min(endMs, performance.now() + Math.min(warmUpMs, MAX_RETRY_MS))
    for (const player of load.isRamp ? [] : players)
      while (needsRepeat(player) && performance.now() < retryEndMs) await this.turn(player, () => this.time(player))
    for (const player of counted) await this.turn(player, () => this.count(player))
    for (const player of first) await this.profile(player)
    this.listener.save()
    await Promise.all(players.map((player) => this.close(player)))
    return usedMs
  }

  /**
   * Runs the load on each cluster until the cluster's JIT compilers are idle. Returns the time spent, not counting the
   * first warm-up window, which every cluster always gets.
   */
  private async warmUp(players: readonly Player[], mostMs: number): Promise<number> {
    const cold = new Set(
      players.filter((candidate) => candidate === players.find(({ cluster }) => cluster === candidate.cluster)),
    )
    const play = async (player: Player, seconds: number): Promise<void> => {
      await this.turn(player, async () => {
        const window = await player.cluster.favorCompilers(() => player.cluster.window(seconds))
        this.listener.say(`${titleOf(player)}, warm-up: ${summary(window)}`)
        if (isResting(window)) cold.delete(player)
      })
      if (player.outcome.failure !== undefined) cold.delete(player)
    }
    // Prepare all clusters in parallel, since preparation is mostly waiting. If it fails for a cluster, it is retried
    // before that cluster is measured.
    const connect = ({ cluster, load, result }: Player): Promise<void> =>
      cluster.prepareWindow(load, result.flush).catch((error: unknown) => {
        this.listener.say(`${load.name}, ${nameOf(result)} connects again after ${String(error)}`)
        return cluster.close()
      })
    await Promise.allSettled([...cold].filter(({ outcome }) => outcome.failure === undefined).map(connect))
    for (const player of cold) await play(player, shortSeconds(this.plan))
    const begunMs = performance.now()
    // The JVM warms up far more slowly than V8, so Kafka gets every second warm-up window.
    const kafka = [...cold].filter(({ result }) => result.system === 'Kafka')
    const others = [...cold].flatMap((player) => (kafka.includes(player) ? [] : [...kafka, player]))
    for (;;) {
      // Check the time budget only after every cold cluster has had its turn, so that two versions of Millrace get
      // equal warm-up.
      const cycle = (others.length > 0 ? others : kafka).filter((player) => cold.has(player))
      const usedMs = performance.now() - begunMs
      if (cycle.length === 0 || usedMs + (cycle.length * this.plan.seconds * 1_000) / 2 > mostMs) return usedMs
      for (const player of cycle) if (cold.has(player)) await play(player, this.plan.seconds)
    }
  }

  /**
   * Repeats the loads that Kafka has so far run only with a cold JVM. Returns how much of the time budget `mostMs` was
   * used.
   */
  private async repeatCold(mostMs: number): Promise<number> {
    const begunMs = performance.now()
    const endMs = begunMs + mostMs
    const cold = this.plan.loads
      .flatMap((load) =>
        this.contenders.flatMap((contender) => {
          const outcome = contender.result.loads[load.name]
          return outcome === undefined ? [] : [{ ...contender, load, outcome }]
        }),
      )
      .filter(needsRepeat)
    const alone: Plan = {
      ...this.plan,
      systems: ['Kafka'],
      columns: this.plan.columns.slice(0, 1),
      rounds: 1,
      longRounds: 1,
    }
    for (const player of cold) {
      const spareMs = (): number => endMs - performance.now() - loadSeconds(player.load, alone) * 1_000
      while (needsRepeat(player) && spareMs() > 0) {
        await this.warmUp([player], spareMs())
        await this.turn(player, () => this.time(player))
      }
      await this.close(player)
      this.listener.save()
    }
    return performance.now() - begunMs
  }

  private async time(player: Player): Promise<void> {
    const { cluster, load, outcome, result } = player
    if (load.isRamp) await this.ramp(player)
    else {
      const window = await cluster.window(windowSeconds(load, this.plan))
      outcome.rounds.push(window)
      this.listener.say(`${titleOf(player)}, round ${outcome.rounds.length}: ${summary(window)}`)
    }
    result.peakMegabytes = Math.max(result.peakMegabytes ?? 0, cluster.nodes.peakMegabytes)
  }

  /**
   * Runs the load whose rate rises in steps. The disks are not synced between steps, so the kernel writes back one
   * step's data during the next step, as it would in production.
   */
  private async ramp(player: Player): Promise<void> {
    const { cluster, outcome, result } = player
    const offer = async (rate: number): Promise<Window> => {
      const window = await cluster.window(this.plan.seconds, rate)
      this.listener.say(`${titleOf(player)}, ${rate} offered: ${summary(window)}`)
      return window
    }
    outcome.steps = []
    for await (const step of climb(offer, (window) => isComparable(result, window))) outcome.steps.push(step)
  }

  private async count({ cluster, outcome }: Player): Promise<void> {
    outcome.counts = await cluster.count(shortSeconds(this.plan))
  }

  private async profile(player: Player): Promise<void> {
    const { profiles, seconds, deployment } = this.plan
    if (profiles === undefined || player.result.system !== 'Millrace') return
    const suffix = deployment === 'plain' ? '' : `-${deployment}`
    await this.turn(player, () => player.cluster.profile(seconds, join(profiles, `${player.load.name}${suffix}`)))
  }

  /** Runs `work` for one system alone, unless that system has already failed this load. */
  private async turn(player: Player, work: () => Promise<void>): Promise<void> {
    const { cluster, load, result, outcome } = player
    if (outcome.failure !== undefined) return
    await this.attempt(outcome, titleOf(player), async () => {
      await cluster.prepareWindow(load, result.flush)
      await work()
      await cluster.closeIfFull()
    })
    // Close a failed system's clients, whose retries would disturb the other measurements.
    if (outcome.failure !== undefined) await this.close(player)
  }

  private close(player: Player): Promise<void> {
    return this.attempt({}, `${titleOf(player)}, cleaning up`, () => player.cluster.close())
  }

  private async killLeaders(endMs: number): Promise<void> {
    for (const { result, cluster } of this.contenders.toReversed()) {
      for (let kill = 1; kill <= failoversOf(result, this.plan) && result.failure === undefined; kill++) {
        if (kill > 1 && performance.now() > endMs) break
        await this.attempt(result, `${nameOf(result)}, failover`, async () => {
          const gapMs = await cluster.failover()
          result.failoversMs.push(gapMs)
          this.listener.say(`${nameOf(result)}, failover ${kill}: ${gapMs.toFixed(0)} ms`)
        })
        this.listener.save()
      }
      // Measure the startup time now if it is still missing. That happens when Kafka reused JVMs that were already
      // running.
      if (result.failoversMs.length > 0 && result.startMs === undefined)
        await this.attempt(result, `${nameOf(result)}, start`, async () => {
          result.startMs = await cluster.nodes.deploy(this.plan.deployment)
        })
    }
  }

  private async attempt(noted: { failure?: string }, what: string, work: () => Promise<void>): Promise<void> {
    try {
      await work()
    } catch (error) {
      noted.failure = error instanceof Error ? error.message : String(error)
      this.listener.say(`${what} failed: ${noted.failure}`)
    }
  }
}

/**
 * Adds an empty outcome for this load to a system's results. The load is skipped if the system has failed too many
 * loads in a row.
 */
function enter(contender: Contender, load: Load): Player {
  const { loads } = contender.result
  const failed = Object.values(loads)
    .slice(-MAX_FAILED_LOADS)
    .filter(({ failure }) => failure !== undefined)
  const outcome: Outcome = { rounds: [] }
  if (failed.length === MAX_FAILED_LOADS) outcome.failure = `not tried after ${MAX_FAILED_LOADS} failed loads`
  loads[load.name] = outcome
  return { ...contender, load, outcome }
}

/**
 * The sort key that orders the loads. Long loads run late, when the nodes are warm, because they are expensive to
 * repeat. Loads with many partitions run last, because deleting those partitions keeps the disk busy.
 */
function rank(load: Load): number {
  if (load.partitions > FEW_PARTITIONS) return 3
  return load.isRamp ? 2 : Number(isByteBound(load))
}

function needsRepeat({ result, load, outcome }: Player): boolean {
  if (result.system !== 'Kafka' || outcome.failure !== undefined) return false
  return load.isRamp ? highestRate(result) === null : isCold(result, load)
}

function titleOf({ load, result }: Player): string {
  return `${load.name}, ${nameOf(result)}`
}
