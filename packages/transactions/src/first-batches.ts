import type { ProducerBatch } from './batch.ts'

/** Far more than the producers that begin in one partition at the same time. */
const MAX_PRODUCERS = 10_000

/**
 * What a replica has been sent by producers that its log does not know: the lowest sequence number of each. A producer retries its oldest batch first, so this
 * tells which batch must be written first.
 */
export class FirstBatches {
  private readonly lowest = new Map<number, { readonly epoch: number; readonly sequence: number }>()
  /** The highest id that the replica may have known and forgotten. */
  private forgottenId: number

  /** The producers were read from a log that begins at `startOffset`. Any producer may have written below it. */
  constructor(startOffset = 0) {
    this.forgottenId = startOffset > 0 ? Infinity : -1
  }

  /** The lowest sequence number that the producer has sent in the epoch of this batch; Infinity when there is none. */
  lowestOf({ producerId, producerEpoch }: ProducerBatch): number {
    const known = this.lowest.get(producerId)
    return known?.epoch === producerEpoch ? known.sequence : Infinity
  }

  /** Whether the producer may begin above 0 at its first attempt: it may have been forgotten, or there is no room to recognize its retry. */
  mayContinue(producerId: number): boolean {
    return producerId <= this.forgottenId || this.lowest.size >= MAX_PRODUCERS
  }

  /** A batch of an unknown producer has arrived, whether it is written or not. */
  arrived(batch: ProducerBatch): void {
    const { producerId, producerEpoch: epoch, baseSequence: sequence } = batch
    const hasRoom = this.lowest.size < MAX_PRODUCERS || this.lowest.has(producerId)
    if (hasRoom && sequence >= 0 && sequence < this.lowestOf(batch)) this.lowest.set(producerId, { epoch, sequence })
  }

  /** The log has a batch of the producer now. */
  written(producerId: number): void {
    if (this.lowest.size > 0) this.lowest.delete(producerId)
  }

  /** The replica has forgotten the producer. */
  expired(producerId: number): void {
    this.forgottenId = Math.max(this.forgottenId, producerId)
  }

  /** Drops the producers that never retried. One that still does is asked for one more attempt. */
  clear(): void {
    this.lowest.clear()
  }
}
