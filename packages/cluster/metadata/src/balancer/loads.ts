import { type RackedBroker, ReplicaPlanner } from '@millrace/base'
import type { ImageState } from '../image/state.ts'
import type { BrokerWatch } from './broker-watch.ts'
import type { BalancerMove } from './stored.ts'

/** The relative imbalance that is tolerated between brokers, so that not every new or deleted topic moves data. */
const TOLERANCE = 0.02

/** A new replica list for a partition, with the reason for the change. */
export interface Choice {
  readonly to: readonly number[]
  readonly reason: string
}

interface Load extends RackedBroker {
  replicas: number
  leaders: number
}

/**
 * Counts the replicas and preferred leaders that each available broker will have after the running moves, and proposes
 * improvements.
 *
 * Balancing always terminates, because every move lowers one of these numbers without raising any listed before it:
 *
 * 1. replicas on lost brokers
 * 2. replicas that share a rack
 * 3. the sum of squared replica counts
 * 4. the sum of squared leader counts
 */
export class Loads {
  private readonly state: ImageState
  private readonly watch: BrokerWatch
  private readonly open = new Map<number, Load>()
  private readonly planner: ReplicaPlanner<Load>
  private fewest = 0

  constructor(state: ImageState, watch: BrokerWatch, moves: Iterable<BalancerMove>) {
    this.state = state
    this.watch = watch
    const { replicas } = state
    for (const { id, rack } of state.brokers.values())
      if (watch.acceptsReplicas(id))
        this.open.set(id, { id, rack, replicas: replicas.replicasOn(id), leaders: replicas.preferredOn(id) })
    for (const { from, to } of moves) for (const id of from) if (!to.includes(id)) this.add(id, 'replicas', -1)
    this.planner = new ReplicaPlanner(state.brokers.values(), this.open.values())
    this.findFewest()
  }

  /** Updates the loads for a newly chosen move. */
  count(from: readonly number[], to: readonly number[]): void {
    for (const id of from) this.add(id, 'replicas', -1)
    for (const id of to) this.add(id, 'replicas', 1)
    this.add(from[0] as number, 'leaders', -1)
    this.add(to[0] as number, 'leaders', 1)
    this.findFewest()
  }

  /** Replaces the brokers in `gone`. Returns null if any of them has no replacement that preserves the rack spread. */
  replacement(replicas: readonly number[], gone: readonly number[]): Choice | null {
    const { planner, state } = this
    const to = planner.replace(replicas, gone, byReplicas)
    if (to === null) return null
    // The rack of an unregistered broker is unknown, so its replacement may be in any rack.
    const registered = replicas.filter((id) => state.brokers.has(id))
    const successors = planner.replace(registered, gone, byReplicas) as readonly number[]
    if (planner.rackPairs(successors) > planner.rackPairs(registered)) return null
    const why = (id: number): string => `broker ${id} ${this.watch.lost.has(id) ? 'is lost' : 'was unregistered'}`
    return { to, reason: gone.map(why).join(', ') }
  }

  /**
   * Proposes moving one of a partition's replicas. The first choice is a move that spreads the partition more evenly
   * across racks. The second is a move to a broker that hosts clearly fewer replicas than the current broker.
   */
  balanceReplicas(replicas: readonly number[]): Choice | null {
    const sources = replicas.flatMap((id) => this.open.get(id) ?? []).toSorted((a, b) => b.replicas - a.replicas)
    const { planner } = this
    const moved = (from: number, to: number): readonly number[] => replicas.with(replicas.indexOf(from), to)
    const spread = planner.spread(
      replicas,
      byReplicas,
      sources.map(({ id }) => id),
    )
    if (spread !== null) {
      const { from, to } = spread
      const reason = `${planner.rackPeers(replicas, from) + 1} replicas share rack ${this.open.get(from)?.rack}`
      return { to: moved(from, to), reason }
    }
    for (const source of sources) {
      const target = exceeds(source.replicas, this.fewest) ? planner.target(replicas, byReplicas, source.id) : null
      if (target === null || !exceeds(source.replicas, target.replicas)) continue
      if (planner.keepsRackSpread(replicas, { from: source.id, to: target.id }))
        return { to: moved(source.id, target.id), reason: comparison('replicas', source, target) }
    }
    return null
  }

  /**
   * Proposes a new preferred leader, if one of the partition's brokers leads clearly fewer partitions than the current
   * preferred leader does.
   */
  balanceLeaders(replicas: readonly number[]): Choice | null {
    const source = this.open.get(replicas[0] as number)
    const [target] = replicas.flatMap((id) => this.open.get(id) ?? []).toSorted((a, b) => a.leaders - b.leaders)
    if (source === undefined || target === undefined || !exceeds(source.leaders, target.leaders)) return null
    const to = [target.id, ...replicas.filter((id) => id !== target.id)]
    return { to, reason: comparison('leaders', source, target) }
  }

  private add(id: number, what: 'replicas' | 'leaders', amount: number): void {
    const load = this.open.get(id)
    if (load !== undefined) load[what] += amount
  }

  private findFewest(): void {
    this.fewest = Number.POSITIVE_INFINITY
    for (const { replicas } of this.open.values()) this.fewest = Math.min(this.fewest, replicas)
  }
}

function byReplicas(a: Load, b: Load): number {
  return a.replicas - b.replicas || a.id - b.id
}

function exceeds(more: number, fewer: number): boolean {
  return more - fewer > Math.max(1, more * TOLERANCE)
}

function comparison(what: 'replicas' | 'leaders', source: Load, target: Load): string {
  return `broker ${source.id} has ${source[what]} ${what}, broker ${target.id} has ${target[what]}`
}
