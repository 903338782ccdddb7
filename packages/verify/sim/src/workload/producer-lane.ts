import type { ProducerSequence } from '@millrace/history-checker'
import type { PartitionView } from './cluster-view.ts'
import type { Batch } from './produce-request.ts'

/** A batch with a sequence number that is neither acknowledged nor given up. */
export interface SequencedBatch extends Batch {
  readonly lane: Lane
  /** It is given up after this time. */
  readonly untilUs: number
  /** Whether it was already sent. */
  repeated: boolean
  /** Whether it must be sent again. */
  waiting: boolean
  /** The number of batches that were created before it. */
  readonly index: number
  /** The number of requests that may have written it. */
  possibleWrites: number
  /** Whether all batches before it were acknowledged when it was sent last. */
  wasInOrder: boolean
  /** How often in a row it was rejected as out of order although it was not. */
  falseRejections: number
  /** To which broker it was sent last, and when. */
  sent: { readonly broker: number; readonly invokedUs: number }
}

/** The in-flight batches of an idempotent producer for one partition. */
export class Lane {
  readonly view: PartitionView
  /** In the order of their sequence numbers. */
  readonly queue: SequencedBatch[] = []
  /** A batch was given up. New batches wait until all others have completed and new sequence numbers start. */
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
   * Whether another batch may be sent. Brokers remember only the last five batches of a producer, so the count starts at the oldest in-flight batch. Later ones
   * may already have completed at another leader.
   */
  mayTake(max: number): boolean {
    if (this.broken || this.queue.some(({ waiting }) => waiting)) return false
    const oldest = this.queue[0]?.index ?? this.added
    return this.added - oldest < max
  }

  /** The sequence number of the next batch. After a change of the producer id or epoch it starts at 0, when all earlier batches have completed. */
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
