import type { ErrorCode } from '@millrace/base'

/** The producer fields of a batch header. The object is not kept, so the caller can reuse it for the next batch. */
export interface ProducerBatch {
  /** The producer ID, or -1 for a non-idempotent producer, whose batches are always accepted and not tracked. */
  readonly producerId: number
  readonly producerEpoch: number
  /**
   * The first sequence number, or -1 for a coordinator's batch (a transaction marker or a transactional offset commit).
   */
  readonly baseSequence: number
  /** The last sequence number minus the first. It does not change when compaction removes records. */
  readonly lastOffsetDelta: number
  readonly transactional: boolean
  /** Whether the batch is a marker that ends a transaction. */
  readonly control: boolean
}

/** A batch in the log. */
export interface AppendedBatch extends ProducerBatch {
  readonly baseOffset: number
  /** The max timestamp from the batch header, in milliseconds. */
  readonly maxTimestamp: number
  /** The epoch of the coordinator that wrote a marker; -1 in data batches. */
  readonly coordinatorEpoch: number
  /** Whether the batch is an abort marker. */
  readonly aborts: boolean
}

/**
 * The source of a batch, which determines its sequence checks.
 *
 * - `serial`: a client that sends a batch only after the response to the previous one.
 * - `transaction`: a producer with a new epoch per transaction (KIP-890), so each transaction starts at sequence 0.
 * - `coordinator`: its batches have no sequence numbers.
 */
export type BatchOrigin = 'client' | 'serial' | 'transaction' | 'coordinator'

/** A marker that a coordinator wants to write. */
export interface MarkerBatch {
  readonly producerId: number
  readonly producerEpoch: number
  readonly coordinatorEpoch: number
  /** Whether ending the transaction bumped the epoch, so that the marker's epoch is higher than that of the records. */
  readonly raisedEpoch: boolean
}

/**
 * An aborted transaction. `read_committed` consumers skip the producer's records from `firstOffset` to the marker at
 * `lastOffset`.
 */
export interface AbortedTransaction {
  readonly producerId: number
  readonly firstOffset: number
  readonly lastOffset: number
  /** The last stable offset after the marker, ignoring the high watermark. */
  readonly lastStableOffset: number
}

/** The result of checking a batch on the leader. */
export type ProducerCheckResult =
  /** The batch is new and must be appended next. */
  | { readonly outcome: 'accepted' }
  /** A retry of a batch that is accepted but not appended yet. The retry gets the same response as the original. */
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
  /** The last sequence number in this epoch, or -1 if there is none. */
  readonly lastSequence: number
  /** The largest timestamp of the last batch or marker. */
  readonly lastTimestamp: number
  /** The coordinator epoch of the last marker, or -1 before the first. */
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
