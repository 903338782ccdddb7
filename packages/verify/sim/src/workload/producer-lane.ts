import type { ProducerSequence } from '@millrace/history-checker'
import type { PartitionView } from './cluster-view.ts'
import type { Batch } from './produce-request.ts'

/** A pending batch of an idempotent producer: neither acknowledged nor abandoned yet. */
export interface SequencedBatch extends Batch {
  readonly lane: Lane
  /** The deadline after which the batch is abandoned. */
  readonly untilUs: number
  /** Whether the batch has been sent before. */
  repeated: boolean
  /** Whether the batch is waiting to be resent. */
  waiting: boolean
  /** The number of batches created before this one. */
  readonly index: number
  /** The number of requests that may have written the batch. */
  possibleWrites: number
  /** Whether all earlier batches had been acknowledged when this batch was last sent. */
  wasInOrder: boolean
  /** How many times in a row the batch was wrongly rejected as out of order. */
  falseRejections: number
  /** The destination and time of the latest send. */
  sent: { readonly broker: number; readonly invokedUs: number }
}

/** The in-flight batches of an idempotent producer for one partition. */
export class Lane {
  readonly view: PartitionView
  /** The pending batches, in sequence order. */
  readonly queue: SequencedBatch[] = []
  /** Whether a batch was abandoned. If so, new batches wait until the queue has drained and the sequence restarts. */
  broken = false
  /** The offset after the last acknowledged batch. */
  ackedEnd = 0
  private producerId = -1
  private epoch = -1
  private nextSequence = 0
  private added = 0

  constructor(view: PartitionView) {
    this.view = view
  }

  /**
   * Whether another batch may be sent. A broker detects duplicates only among a producer's last five batches. The limit
   * `max` therefore counts the oldest in-flight batch and all later batches, including any that another leader has
   * already acknowledged.
   */
  mayTake(max: number): boolean {
    if (this.broken || this.queue.some(({ waiting }) => waiting)) return false
    const oldest = this.queue[0]?.index ?? this.added
    return this.added - oldest < max
  }

  /**
   * Assigns the next batch's sequence number. After the producer ID or epoch changes, the sequence restarts at 0 once
   * all earlier batches have completed.
   */
  number(records: number, { producerId, epoch }: Pick<ProducerSequence, 'producerId' | 'epoch'>): ProducerSequence {
    if (this.queue.length === 0 && (producerId !== this.producerId || epoch !== this.epoch)) {
      this.producerId = producerId
      this.epoch = epoch
      this.nextSequence = 0
    }
    const sequence = this.nextSequence
    this.nextSequence += records
    return { producerId: this.producerId, epoch: this.epoch, sequence }
  }

  add(batch: Batch, untilUs: number): SequencedBatch {
    const numbered = {
      ...batch,
      lane: this,
      untilUs,
      repeated: false,
      waiting: false,
      index: this.added++,
      possibleWrites: 0,
      wasInOrder: false,
      falseRejections: 0,
      sent: { broker: -1, invokedUs: 0 },
    }
    this.queue.push(numbered)
    return numbered
  }

  isNext(batch: SequencedBatch): boolean {
    return this.queue[0] === batch && !this.broken
  }

  remove(batch: SequencedBatch): void {
    this.queue.splice(this.queue.indexOf(batch), 1)
    if (this.queue.length === 0) this.broken = false
  }
}
