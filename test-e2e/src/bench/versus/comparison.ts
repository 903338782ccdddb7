import { join } from 'node:path'
import type { Load } from './loads.ts'
import { MeasuredCluster, type Tools } from './measured-cluster.ts'
import {
  clusterOf,
  entrantsOf,
  failoverSeconds,
  failoversOf,
  isFirst,
  loadSeconds,
  type Plan,
  plays,
  roundsOf,
  shortSeconds,
} from './plan.ts'
import { summary } from './report.ts'
import { isResting, nameOf, type Outcome, type Result } from './results.ts'
import { sum } from './usage.ts'

/** The first load runs on nodes that have compiled nothing, so it gets the warm-up time of this many others. */
const FIRST_WARM_UP_WEIGHT = 6
/** A system that fails this many loads in a row is skipped, because its timeouts would take the time of the others. */
const MAX_FAILED_LOADS = 3

export interface Limits {
  /** For all loads together, beyond the one window that each cluster always gets. */
  readonly warmUpSeconds: number
  /** When the run has to be over, by `performance.now()`. It shortens the warm-ups, and then leaves out rounds. */
  readonly endMs: number
}

export interface Listener {
  say(text: string): void
  /** Called whenever `results` has more. */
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

/** One run: all systems start, take turns in each load, and lose leaders. What fails is noted in its result, and the rest goes on. */
export class Comparison {
  readonly results: readonly Result[]
  private readonly plan: Plan
  private readonly tools: Tools
  private readonly listener: Listener
  private readonly clusters = new Map<string, MeasuredCluster>()
  private readonly contenders: Contender[] = []

  constructor(plan: Plan, tools: Tools, listener: Listener) {
    this.plan = plan
    this.tools = tools
    this.listener = listener
    this.results = entrantsOf(plan).map((entrant) => ({ ...entrant, nodes: plan.nodes, loads: {}, failoversMs: [] }))
  }

  async run({ warmUpSeconds, endMs }: Limits): Promise<void> {
    // Kafka starts last, because it goes on compiling when it is ready.
    for (const result of this.results.toReversed()) await this.attempt(result, nameOf(result), () => this.start(result))
    let warmUpMs = warmUpSeconds * 1_000
    for (const [at, load] of this.plan.loads.entries()) {
      const needs = this.plan.loads.slice(at).map((one) => loadSeconds(one, this.plan) * 1_000)
      const leftMs = endMs - performance.now() - failoverSeconds(this.plan) * 1_000
      const weight = at === 0 ? FIRST_WARM_UP_WEIGHT : 1
      const spareMs = Math.max(0, Math.min(warmUpMs, leftMs - sum(needs)))
      // A load may take the spare time of the later ones, but they keep their share of what is needed.
      const laterMs = sum(needs.slice(1)) * Math.min(1, leftMs / sum(needs))
      const loadEndMs = performance.now() + leftMs - laterMs
      warmUpMs -= await this.compare(load, (spareMs * weight) / (weight + needs.length - 1), loadEndMs)
      this.listener.save()
    }
    await this.killLeaders(endMs)
  }

  async stop(): Promise<void> {
    await Promise.all(Array.from(this.clusters.values(), (cluster) => cluster.stop()))
    this.clusters.clear()
  }

  private async start(result: Result): Promise<void> {
    const { system, flush } = clusterOf(result)
    const name = nameOf({ system, flush })
    const cluster =
      this.clusters.get(name) ?? (await MeasuredCluster.prepare(system, { ...this.plan, flush }, this.tools))
    this.clusters.set(name, cluster)
    await cluster.start()
    result.startMs = cluster.startMs
    this.contenders.unshift({ result, cluster })
    this.listener.say(`${nameOf(result)} is ready`)
  }

  /** Returns the time that it has used of `warmUpMs`. */
  private async compare(load: Load, warmUpMs: number, endMs: number): Promise<number> {
    const { plan } = this
    const players = this.contenders
      .filter(({ result }) => plays(result, load, plan))
      .map((contender) => enter(contender, load))
    const usedMs = await this.warmUp(players, warmUpMs)
    const counted = players.filter(({ result }) => isFirst(result, plan))
    const countingMs = counted.length * shortSeconds(plan) * 1_000
    for (let round = 1, roundMs = 0; round <= plan.rounds; round++) {
      const begunMs = performance.now()
      if (round > 1 && begunMs + roundMs / 2 + countingMs > endMs) {
        this.listener.say(`${load.name}: no time is left for round ${round}`)
        break
      }
      for (const player of players)
        if (round <= roundsOf(player.result, plan)) await this.turn(player, () => this.time(player, round))
      roundMs = performance.now() - begunMs
    }
    for (const player of counted) await this.turn(player, () => this.count(player))
    for (const player of counted) await this.profile(player)
    for (const player of players) {
      player.result.peakMegabytes = Math.max(player.result.peakMegabytes ?? 0, player.cluster.peakMegabytes)
      await this.close(player)
    }
    return usedMs
  }

  /** Each cluster runs windows until its JIT compilers are idle. Returns the time that this took after the first window of each. */
  private async warmUp(players: readonly Player[], mostMs: number): Promise<number> {
    const cold = new Set(players.filter((one) => one === players.find(({ cluster }) => cluster === one.cluster)))
    const play = async (player: Player, seconds: number): Promise<void> => {
      await this.turn(player, async () => {
        const window = await player.cluster.window(seconds)
        this.listener.say(`${titleOf(player)}, warm-up: ${summary(window)}`)
        if (isResting(window)) cold.delete(player)
      })
      if (player.outcome.failure !== undefined) cold.delete(player)
    }
    for (const player of cold) await play(player, shortSeconds(this.plan))
    const begunMs = performance.now()
    const hasTime = (): boolean => performance.now() - begunMs < mostMs
    // A JVM needs far longer than V8, so Kafka gets every second window.
    const kafka = [...cold].filter(({ result }) => result.system === 'Kafka')
    const order = [...cold].flatMap((player) => (kafka.includes(player) ? [] : [...kafka, player]))
    while (cold.size > 0 && hasTime())
      for (const player of order.length > 0 ? order : kafka)
        if (cold.has(player) && hasTime()) await play(player, this.plan.seconds)
    return performance.now() - begunMs
  }

  private async time(player: Player, round: number): Promise<void> {
    const window = await player.cluster.window(this.plan.seconds)
    player.outcome.rounds.push(window)
    this.listener.say(`${titleOf(player)}, round ${round}: ${summary(window)}`)
  }

  private async count({ cluster, outcome }: Player): Promise<void> {
    outcome.counts = await cluster.count(shortSeconds(this.plan))
  }

  private async profile(player: Player): Promise<void> {
    const { profiles, seconds } = this.plan
    if (profiles === undefined || player.result.system !== 'Millrace') return
    await this.turn(player, () => player.cluster.profile(seconds, join(profiles, player.load.name)))
  }

  /** Gives the machine to one player, unless it has failed in this load. */
  private async turn(player: Player, work: () => Promise<void>): Promise<void> {
    const { cluster, load, result, outcome } = player
    if (outcome.failure !== undefined) return
    await this.attempt(outcome, titleOf(player), async () => {
      await cluster.prepareWindow(load, result.flush)
      await work()
      await cluster.closeIfFull()
    })
    // Clients that still retry would disturb the others.
    if (outcome.failure !== undefined) await this.close(player)
  }

  private close(player: Player): Promise<void> {
    return this.attempt({}, `${titleOf(player)}, cleaning up`, () => player.cluster.close())
  }

  private async killLeaders(endMs: number): Promise<void> {
    for (const { result, cluster } of this.contenders.toReversed())
      for (let kill = 1; kill <= failoversOf(result, this.plan) && result.failure === undefined; kill++) {
        if (kill > 1 && performance.now() > endMs) break
        await this.attempt(result, `${nameOf(result)}, failover`, async () => {
          const gapMs = await cluster.failover()
          result.failoversMs.push(gapMs)
          this.listener.say(`${nameOf(result)}, failover ${kill}: ${gapMs.toFixed(0)} ms`)
        })
        this.listener.save()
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

/** Adds a load to the result of a contender. */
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

function titleOf({ load, result }: Player): string {
  return `${load.name}, ${nameOf(result)}`
}
