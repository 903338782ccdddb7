import type { ProducerBatch } from './batch.ts'

/** The limit on tracked producers. It is far above the number that start writing to one partition at the same time. */
const MAX_PRODUCERS = 10_000
/**
 * How many recently expired producers are remembered. They can resume at any sequence number right away. Other expired
 * producers get one retriable error when they resume.
 */
const MAX_EXPIRED = 100

/**
 * Tracks the lowest sequence number received from each producer that is not in the log. Producers retry their oldest
 * batch first, so this identifies the batch that must be written first.
 */
export class UnknownProducers {
  private readonly lowest = new Map<number, { readonly epoch: number; readonly sequence: number }>()
  /**
   * The IDs of the most recently expired producers, oldest first. Remembering only the highest expired ID would not
   * work: each broker assigns IDs from its own block, so a new producer can have a lower ID.
   */
  private readonly forgotten = new Set<number>()

  /** The lowest sequence number that the producer has sent in the epoch of this batch; Infinity when there is none. */
  lowestSequence({ producerId, producerEpoch }: ProducerBatch): number {
    const known = this.lowest.get(producerId)
    return known?.epoch === producerEpoch ? known.sequence : Infinity
  }

  /**
   * Whether an unknown producer may start above sequence 0 without first being told to retry. That is allowed if the
   * producer expired recently, or if there is no room to track another producer.
   */
  mayContinue(producerId: number): boolean {
    return this.forgotten.has(producerId) || this.lowest.size >= MAX_PRODUCERS
  }

  /** Called for every batch from an unknown producer, whether or not it is written. */
  arrived(batch: ProducerBatch): void {
    const { producerId, producerEpoch: epoch, baseSequence: sequence } = batch
    const hasCapacity = this.lowest.size < MAX_PRODUCERS || this.lowest.has(producerId)
    if (hasCapacity && sequence >= 0 && sequence < this.lowestSequence(batch))
      this.lowest.set(producerId, { epoch, sequence })
  }

  /**
   * Like `arrived`, for a batch that the budget delays. It tracks no further producer, because a flood would leave no
   * room for others. A later batch still cannot overtake this one: it is tracked and told to retry, oldest batch first.
   */
  delayed(batch: ProducerBatch): void {
    this.forgotten.delete(batch.producerId)
    if (this.lowest.has(batch.producerId)) this.arrived(batch)
  }

  /** Called when a batch or marker of the producer has been appended to the log. */
  written(producerId: number): void {
    if (this.forgotten.size > 0) this.forgotten.delete(producerId)
    if (this.lowest.size > 0) this.lowest.delete(producerId)
  }

  /** Called when the replica has expired the producer's state. */
  expired(producerId: number): void {
    const { forgotten } = this
    forgotten.add(producerId)
    for (const oldest of forgotten) {
      if (forgotten.size <= MAX_EXPIRED) break
      forgotten.delete(oldest)
    }
  }

  /**
   * Forgets all producers whose retry is still outstanding. This is harmless, because a forgotten producer is simply
   * asked to retry once more.
   */
  clear(): void {
    this.lowest.clear()
  }
}
