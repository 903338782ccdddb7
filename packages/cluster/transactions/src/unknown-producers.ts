import type { ProducerBatch } from './batch.ts'

/** Far more than the producers that begin in one partition at the same time. */
const MAX_PRODUCERS = 10_000
/** Producers that have expired before these are asked for one retry. */
const MAX_EXPIRED = 100

/**
 * What a replica has been sent by producers that its log does not know: the lowest sequence number of each. A producer retries its oldest batch first, so this
 * shows which batch must be written first.
 */
export class UnknownProducers {
  private readonly lowest = new Map<number, { readonly epoch: number; readonly sequence: number }>()
  /** The last producers that have expired, oldest first. The order of ids says nothing about their age, because each broker has its own block. */
  private readonly forgotten = new Set<number>()

  /** The lowest sequence number that the producer has sent in the epoch of this batch; Infinity when there is none. */
  lowestSequence({ producerId, producerEpoch }: ProducerBatch): number {
    const known = this.lowest.get(producerId)
    return known?.epoch === producerEpoch ? known.sequence : Infinity
  }

  /** Whether the producer may begin above 0 at its first attempt: it has expired, or there is no room to recognize its retry. */
  mayContinue(producerId: number): boolean {
    return this.forgotten.has(producerId) || this.lowest.size >= MAX_PRODUCERS
  }

  /** A batch of an unknown producer has arrived, whether it is written or not. */
  arrived(batch: ProducerBatch): void {
    const { producerId, producerEpoch: epoch, baseSequence: sequence } = batch
    const hasCapacity = this.lowest.size < MAX_PRODUCERS || this.lowest.has(producerId)
    if (hasCapacity && sequence >= 0 && sequence < this.lowestSequence(batch))
      this.lowest.set(producerId, { epoch, sequence })
  }

  /** The log has a batch or a marker of the producer now. */
  written(producerId: number): void {
    if (this.forgotten.size > 0) this.forgotten.delete(producerId)
    if (this.lowest.size > 0) this.lowest.delete(producerId)
  }

  /** The replica has removed the state of the producer. */
  expired(producerId: number): void {
    const { forgotten } = this
    forgotten.add(producerId)
    for (const oldest of forgotten) {
      if (forgotten.size <= MAX_EXPIRED) break
      forgotten.delete(oldest)
    }
  }

  /** Drops the producers that never retried. One that still does is asked for one more attempt. */
  clear(): void {
    this.lowest.clear()
  }
}
