import type { WrittenMarker } from './delayed-batches.ts'

/** The memory of one producer in one partition: 200 bytes of state, and its entry while a snapshot is written. */
export const PRODUCER_BYTES = 256
/** The memory of one aborted transaction in one partition: 32 bytes, and the same while a snapshot is written. */
export const ABORTED_BYTES = 64
/** Replication and loading cannot be refused, so they may take the state to this multiple of its budget. */
const CEILING_FACTOR = 2
const MAX_ABORTERS = 10_000

/** The producer state of one replica. */
export interface EvictableProducers {
  readonly size: number
  /** Evicts some producers, reports the new size to `resized`, and returns their number. */
  evict(): number
}

export interface ProducerMemoryDeps {
  budgetBytes(): number
  /** Returns the size above which the rest of the budget is reserved for clients that create few producers. */
  softBytes(): number
  evicted(count: number): void
  markerWritten(marker: WrittenMarker): void
}

/**
 * Counts the producer state of all replicas of a broker, leaders and followers alike.
 *
 * Admission normally keeps it within its budget. A log can still hold more producers than fit: if it was written
 * without a budget or with a larger one, or if a follower copies days of it in minutes. Only then are producers
 * evicted, from the partitions that have the most.
 */
export class ProducerMemory {
  #producers = 0
  #aborted = 0
  /** The number of producers that replication and loading have added above the soft limit. */
  private excess = 0
  private readonly deps: ProducerMemoryDeps
  private readonly replicas = new Set<EvictableProducers>()
  /** The replicas to evict from next. */
  private largest: EvictableProducers[] = []
  private readonly aborters = new Set<number>()

  constructor(deps: ProducerMemoryDeps) {
    this.deps = deps
  }

  get producers(): number {
    return this.#producers
  }

  get aborted(): number {
    return this.#aborted
  }

  /**
   * The bytes that count for admission. State that this broker could not refuse does not use up the reserve. Otherwise
   * no application could start a producer on a broker that has loaded or copied a flood.
   */
  get chargedBytes(): number {
    return (this.#producers - this.excess) * PRODUCER_BYTES
  }

  /** Records a change in the number of a replica's producers. */
  resized(replica: EvictableProducers, change: number, source: 'client' | 'log'): void {
    const roomBytes = this.deps.softBytes() - this.chargedBytes
    this.#producers += change
    if (replica.size === 0) this.replicas.delete(replica)
    else this.replicas.add(replica)
    if (change < 0) this.excess = Math.max(0, this.excess + change)
    else if (source === 'log') this.excess += Math.max(0, change - Math.max(0, Math.ceil(roomBytes / PRODUCER_BYTES)))
    if (change > 0) this.enforceCeiling(change)
  }

  /** Stops counting a replica whose log is closed. */
  closed(replica: EvictableProducers, producers: number): void {
    this.resized(replica, -producers, 'log')
    this.replicas.delete(replica)
    this.largest = []
  }

  abortedResized(change: number): void {
    this.#aborted += change
  }

  markerWritten(producers: object, { producerId, producerEpoch }: Omit<WrittenMarker, 'producers'>): void {
    this.deps.markerWritten({ producers, producerId, producerEpoch })
  }

  /** Records an abort on a leader. A marker names no client, so the sender of the producer's next batch is charged. */
  abortedBy(producerId: number): void {
    if (this.aborters.size >= MAX_ABORTERS) this.aborters.clear()
    this.aborters.add(producerId)
  }

  hasAborted(producerId: number): boolean {
    return this.aborters.has(producerId)
  }

  /** Returns whether the producer has aborted a transaction since the last call. */
  takeAbort(producerId: number): boolean {
    return this.aborters.delete(producerId)
  }

  /** The attempts are limited to the number of added producers, because open transactions can make them all fail. */
  private enforceCeiling(added: number): void {
    const maxProducers = (CEILING_FACTOR * this.deps.budgetBytes()) / PRODUCER_BYTES
    for (let attempts = 0; attempts < added && this.#producers > maxProducers; attempts++) {
      if (this.largest.length === 0) this.largest = this.findLargest()
      const count = this.largest.pop()?.evict() ?? 0
      if (count > 0) this.deps.evicted(count)
    }
  }

  private findLargest(): EvictableProducers[] {
    const replicas = [...this.replicas]
    const maxSize = replicas.reduce((max, { size }) => Math.max(max, size), 0)
    return replicas.filter(({ size }) => size >= maxSize / 2)
  }
}
