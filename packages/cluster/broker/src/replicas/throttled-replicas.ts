import { parseList, type Properties } from '@millrace/settings'

/**
 * The replicas of a topic whose replication is throttled while they catch up: `*`, or pairs of partition and broker.
 */
export class ThrottledReplicas {
  /** The throttled brokers of each partition, or null for `*` (all replicas). */
  private readonly brokers: ReadonlyMap<number, ReadonlySet<number>> | null

  private constructor(brokers: ReadonlyMap<number, ReadonlySet<number>> | null) {
    this.brokers = brokers
  }

  /** Parses a topic's throttled replicas. Returns null if there are none, which is the usual case. */
  static of(configs: Properties, side: 'leader' | 'follower'): ThrottledReplicas | null {
    const text = configs.get(`${side}.replication.throttled.replicas`)?.trim() ?? ''
    if (text === '*') return new ThrottledReplicas(null)
    const brokers = new Map<number, Set<number>>()
    for (const pair of parseList(text)) {
      const [partition, broker] = pair.split(':').map(Number)
      if (partition === undefined || broker === undefined) continue
      brokers.set(partition, (brokers.get(partition) ?? new Set()).add(broker))
    }
    return brokers.size === 0 ? null : new ThrottledReplicas(brokers)
  }

  has(partition: number, broker: number): boolean {
    return this.brokers === null || this.brokers.get(partition)?.has(broker) === true
  }
}
