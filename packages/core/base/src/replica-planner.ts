/** A broker's ID and rack. The planner treats each broker without a rack as a separate rack. */
export interface RackedBroker {
  readonly id: number
  readonly rack: string | null
}

/**
 * A comparator that breaks ties between brokers that would spread a partition across racks equally well. It returns a
 * negative number if `a` should get the replica rather than `b`.
 */
export type BrokerOrder<B> = (a: B, b: B) => number

/** The move of one replica to another broker. */
export interface ReplicaMove {
  readonly from: number
  readonly to: number
}

type Replicas = readonly number[]

/**
 * Places the replicas of existing partitions, for the controller's balancer and for all commands that move replicas.
 *
 * A new replica goes to an open broker (one that accepts new replicas) in the rack with the fewest replicas of the
 * partition. The caller supplies the tie-breaker, because callers measure load differently: the controller knows
 * replica counts, and commands also know sizes.
 */
export class ReplicaPlanner<B extends RackedBroker = RackedBroker> {
  private readonly racks = new Map<number, string>()
  private readonly openByRack: readonly (readonly B[])[]

  /** `open` lists the brokers that may receive new replicas, which excludes cordoned brokers. */
  constructor(registered: Iterable<RackedBroker>, open: Iterable<B>) {
    for (const { id, rack } of registered) if (rack !== null) this.racks.set(id, rack)
    this.openByRack = [...Map.groupBy(open, ({ id, rack }) => rack ?? id).values()]
  }

  /** Counts the other replicas in the same rack as `broker`, ignoring the replica on broker `without`. */
  rackPeers(replicas: Replicas, broker: number, without = broker): number {
    const rack = this.racks.get(broker)
    if (rack === undefined) return 0
    let peers = 0
    for (const id of replicas) if (id !== without && id !== broker && this.racks.get(id) === rack) peers++
    return peers
  }

  /** Whether the move leaves the replicas spread across racks at least as well as before. */
  keepsRackSpread(replicas: Replicas, { from, to }: ReplicaMove): boolean {
    return this.rackPeers(replicas, to, from) <= this.rackPeers(replicas, from)
  }

  /**
   * Returns the best broker for a replica that moves off the broker `from`, or for an additional replica if `from` is
   * omitted. Returns null if every broker that accepts new replicas already has a replica of this partition.
   */
  target(replicas: Replicas, order: BrokerOrder<B>, from = -1): B | null {
    let best: B | null = null
    let fewestPeers = Number.POSITIVE_INFINITY
    for (const rack of this.openByRack) {
      let peers = -1
      for (const broker of rack) {
        if (replicas.includes(broker.id)) continue
        if (peers === -1) peers = this.rackPeers(replicas, broker.id, from)
        if (peers > fewestPeers) break
        if (best !== null && peers === fewestPeers && order(broker, best) >= 0) continue
        best = broker
        fewestPeers = peers
      }
    }
    return best
  }

  /**
   * Returns the replica list with each broker in `leaving` replaced by a new broker at the same position. Returns null
   * if there are too few brokers. The leaving brokers must not be in the constructor's `open` list.
   */
  replace(replicas: Replicas, leaving: Replicas, order: BrokerOrder<B>): Replicas | null {
    const staying = replicas.filter((id) => !leaving.includes(id))
    const successors = this.grow(staying, replicas.length, order)?.slice(staying.length)
    return successors === undefined
      ? null
      : replicas.map((id) => (leaving.includes(id) ? (successors.shift() as number) : id))
  }

  /** Appends replicas until there are `factor` of them. Returns null if there are too few brokers. */
  grow(replicas: Replicas, factor: number, order: BrokerOrder<B>): Replicas | null {
    const grown = [...replicas]
    while (grown.length < factor) {
      const target = this.target(grown, order)
      if (target === null) return null
      grown.push(target.id)
    }
    return grown
  }

  /**
   * Returns a replica move that spreads the partition more evenly across racks, or null if there is no such move. The
   * replicas in `movable` are tried in order.
   */
  spread(replicas: Replicas, order: BrokerOrder<B> = () => 0, movable = replicas): ReplicaMove | null {
    for (const from of movable) {
      const peers = this.rackPeers(replicas, from)
      const target = peers === 0 ? null : this.target(replicas, order, from)
      if (target !== null && this.rackPeers(replicas, target.id, from) < peers) return { from, to: target.id }
    }
    return null
  }

  /** How many pairs of replicas share a rack. */
  rackPairs(replicas: Replicas): number {
    return replicas.reduce((sum, id) => sum + this.rackPeers(replicas, id), 0) / 2
  }

  /**
   * Assigns partitions round-robin to the brokers that accept new replicas. The partitions' current replicas are
   * ignored, so a repeated call gives the same result. A partition gets null if there are fewer brokers than its
   * replication factor.
   */
  distribute(partitions: readonly { readonly partition: number; readonly factor: number }[]): (Replicas | null)[] {
    const ring = this.alternatingRacks()
    const positions = new Map(ring.map((broker, at) => [broker, at]))
    // Count how often each broker is chosen as second replica, third replica and so on, in order to prefer the least
    // used broker. Plain round-robin would be uneven if the racks differ in size.
    const uses: Map<B, number>[] = []
    return partitions.map(({ partition, factor }) => {
      if (factor > ring.length) return null
      const first = partition % ring.length
      const distance = (broker: B): number => ((positions.get(broker) as number) - first + ring.length) % ring.length
      const replicas = [(ring[first] as B).id]
      while (replicas.length < factor) {
        const used = (uses[replicas.length] ??= new Map())
        const count = (broker: B): number => used.get(broker) ?? 0
        const next = this.target(replicas, (a, b) => count(a) - count(b) || distance(a) - distance(b)) as B
        used.set(next, count(next) + 1)
        replicas.push(next.id)
      }
      return replicas
    })
  }

  /** Orders the open brokers so that racks alternate: the first broker of each rack, then the second, and so on. */
  private alternatingRacks(): readonly B[] {
    return this.openByRack
      .flatMap((rack) => rack.map((broker, round) => ({ broker, round })))
      .toSorted((a, b) => a.round - b.round)
      .map(({ broker }) => broker)
  }
}
