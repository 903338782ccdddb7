import type { ErrorCode } from '@millrace/base'
import type { TopicPartition } from '@millrace/client'
import type { MirrorSource } from '@millrace/settings'

/** A transaction in a mirror partition that has no marker yet. */
export interface OpenTransaction {
  readonly producerId: number
  readonly producerEpoch: number
  /** The offset of the transaction's first record. */
  readonly txnStartOffset: number
  /** The timestamp of the transaction's last batch. */
  readonly lastTimestamp: number
  /** The producer's most recent batches, if known. */
  readonly batches?: readonly { readonly lastOffset: number }[]
}

/** A partition of a mirror topic, on the broker that leads it. */
export interface CopiedPartition extends TopicPartition {
  readonly source: MirrorSource
  readonly logStart: number
  readonly endOffset: number
  readonly highWatermark: number
  /** Whether the source is compacted, in which case even its last records can disappear. */
  readonly isCompacted: boolean
  /** For how long compaction keeps tombstones. */
  readonly deleteRetentionMs: number
  /**
   * The wall-clock time of the log's last append, which may have happened under an earlier leader or before a restart.
   */
  readonly writtenMs: number
  /** The batch with this offset; null if it cannot be read. */
  batchAt(offset: number): Promise<Uint8Array | null>
  openTransactions(): readonly OpenTransaction[]
  /** Writes batches that continue the log. See `Replica.copied`. */
  append(batches: readonly Uint8Array[]): ErrorCode
  /** Deletes the records before this offset, which must not be above the high watermark. */
  deleteBefore(offset: number): void
}

/** The status that a node reports for a mirror partition. */
export interface CopyStatus extends TopicPartition {
  readonly source: string
  readonly state: 'copying' | 'in step' | 'stopped'
  /**
   * The mirror's end offset. `sourceEnd` is the end offset that the source last reported, or null before its first
   * response.
   */
  readonly endOffset: number
  readonly sourceEnd: number | null
  /**
   * The time since the mirror was last caught up, or since this node became leader if that is more recent. Records
   * written to the source during this time may be missing from the mirror.
   */
  readonly behindMs: number
  /** The reason why copying has stopped or is currently failing, or null. */
  readonly problem: string | null
  /**
   * A warning about records that the source removed before this leader could copy them, or null. Copying continues
   * regardless.
   */
  readonly warning: string | null
}
