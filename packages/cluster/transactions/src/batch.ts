import type { ErrorCode } from '@millrace/base'

/** The producer fields of a batch header. The object is not kept, so the caller can reuse it for the next batch. */
export interface ProducerBatch {
  /** -1 for a producer that is not idempotent. Its batches are always accepted and not recorded. */
  readonly producerId: number
  readonly producerEpoch: number
  /** -1 for batches of coordinators: transaction markers, and offsets committed in a transaction. */
  readonly baseSequence: number
  /** The number of sequence numbers minus one. It stays the same when compaction removes records. */
  readonly lastOffsetDelta: number
  readonly transactional: boolean
  /** A marker that ends a transaction. */
  readonly control: boolean
}

/** A batch in the log. */
export interface AppendedBatch extends ProducerBatch {
  readonly baseOffset: number
  /** In milliseconds, as stored in the header. */
  readonly maxTimestamp: number
  /** The epoch of the coordinator that wrote a marker; -1 in data batches. */
  readonly coordinatorEpoch: number
  /** Whether it is a marker that aborts a transaction. */
  readonly aborts: boolean
}

/**
 * Batches of a coordinator have no sequence numbers. Those of a `transaction` begin with 0 in each transaction, because its producer has a new epoch
 * each time (KIP-890). A `serial` client sends a batch only after the response to the previous one.
 */
export type BatchOrigin = 'client' | 'serial' | 'transaction' | 'coordinator'

/** A marker that a coordinator wants to write. */
export interface MarkerBatch {
  readonly producerId: number
  readonly producerEpoch: number
  readonly coordinatorEpoch: number
  /** The end of the transaction has bumped the epoch, so that the marker has a higher one than the records. */
  readonly raisedEpoch: boolean
}

/** `read_committed` consumers skip the producer's records from `firstOffset` to the marker at `lastOffset`. */
export interface AbortedTransaction {
  readonly producerId: number
  readonly firstOffset: number
  readonly lastOffset: number
  /** The last stable offset after the marker, as far as the log decides it. */
  readonly lastStableOffset: number
}

/** The result of checking a batch on the leader. */
export type ProducerCheckResult =
  /** The batch is new and must be appended next. */
  | { readonly outcome: 'accepted' }
  /** The same batch was already accepted but is not appended yet. Both share its result. */
  | { readonly outcome: 'staged' }
  /**
   * The batch is already in the log. Respond with the values of the first append once the high watermark has passed
   * `lastOffset`.
   */
  | {
      readonly outcome: 'duplicate'
      readonly baseOffset: number
      readonly lastOffset: number
      readonly timestampMs: number
    }
  | { readonly outcome: 'refused'; readonly error: ErrorCode; readonly message: string }

/** The state of one producer, as DescribeProducers shows it. */
export interface ProducerView {
  readonly producerId: number
  readonly producerEpoch: number
  /** -1 when the producer has written no numbered batch in this epoch. */
  readonly lastSequence: number
  /** The largest timestamp of the last batch or marker. */
  readonly lastTimestamp: number
  /** -1 before the first marker. */
  readonly coordinatorEpoch: number
  /** The first offset of the open transaction; -1 when there is none. */
  readonly txnStartOffset: number
  /** The last batches, oldest first. They are used to detect duplicates. */
  readonly batches: readonly ProducedBatch[]
}

export interface ProducedBatch {
  readonly baseSequence: number
  readonly lastSequence: number
  readonly baseOffset: number
  readonly lastOffset: number
  readonly timestampMs: number
}
