/** A broker as the planner sees it. One without a rack counts as a rack of its own. */
export interface RackedBroker {
  readonly id: number
  readonly rack: string | null
}

/** Compares brokers that are equally good for the racks: negative if `a` should get a replica before `b`. */
export type BrokerOrder<B> = (a: B, b: B) => number

/** One replica that changes its broker. */
export interface ReplicaMove {
  readonly from: number
  readonly to: number
}

type Replicas = readonly number[]

/**
 * Decides where the replicas of an existing partition should be, for the controller's balancer and for every command that moves them.
 * A new replica goes to an open broker, in a rack with the fewest replicas of the partition. The caller's order only breaks ties, because
 * callers know different things about the load: the controller has counts, and a command also has sizes.
 */
export class ReplicaPlanner<B extends RackedBroker = RackedBroker> {
  private readonly racks = new Map<number, string>()
  private readonly openByRack: readonly (readonly B[])[]

  /** `open` has the brokers that may get new replicas, so no cordoned one. */
  constructor(registered: Iterable<RackedBroker>, open: Iterable<B>) {
    for (const { id, rack } of registered) if (rack !== null) this.racks.set(id, rack)
    this.openByRack = [...Map.groupBy(open, ({ id, rack }) => rack ?? id).values()]
  }

  /** How many other replicas are in the rack of `broker`, not counting the one on `without`. */
  rackPeers(replicas: Replicas, broker: number, without = broker): number {
    const rack = this.racks.get(broker)
    if (rack === undefined) return 0
    let peers = 0
    for (const id of replicas) if (id !== without && id !== broker && this.racks.get(id) === rack) peers++
    return peers
  }

  /** Whether a replica shares its new rack with no more replicas than its old one. */
  keepsRackSpread(replicas: Replicas, { from, to }: ReplicaMove): boolean {
    return this.rackPeers(replicas, to, from) <= this.rackPeers(replicas, from)
  }

  /** The best broker for the replica that leaves `from`, or for an additional one. Null if every open broker has a replica. */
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

  /** The replicas with a successor at the position of each one in `leaving`, none of which may be open. Null if brokers are lacking. */
  replace(replicas: Replicas, leaving: Replicas, order: BrokerOrder<B>): Replicas | null {
    const staying = replicas.filter((id) => !leaving.includes(id))
    const successors = this.grow(staying, replicas.length, order)?.slice(staying.length)
    return successors === undefined
      ? null
      : replicas.map((id) => (leaving.includes(id) ? (successors.shift() as number) : id))
  }

  /** Appends replicas until there are `factor`. Null if brokers are lacking. */
  grow(replicas: Replicas, factor: number, order: BrokerOrder<B>): Replicas | null {
    const grown = [...replicas]
    while (grown.length < factor) {
      const target = this.target(grown, order)
      if (target === null) return null
      grown.push(target.id)
    }
    return grown
  }

  /** Moves the first of `movable` for which a rack has fewer replicas than its own. Null if there is none. */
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
   * Assigns partitions to the open brokers in turn, wherever they are now, so that a repeated call has the same result. A partition with
   * more replicas than there are open brokers gets null.
   */
  distribute(partitions: readonly { readonly partition: number; readonly factor: number }[]): (Replicas | null)[] {
    const ring = this.alternatingRacks()
    const positions = new Map(ring.map((broker, at) => [broker, at]))
    // How often each broker is the second replica, the third, and so on. Racks of unequal size would skew a plain rotation.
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

  /** The first open broker of each rack, then the second, and so on. */
  private alternatingRacks(): readonly B[] {
    return this.openByRack
      .flatMap((rack) => rack.map((broker, round) => ({ broker, round })))
      .toSorted((a, b) => a.round - b.round)
      .map(({ broker }) => broker)
  }
}
