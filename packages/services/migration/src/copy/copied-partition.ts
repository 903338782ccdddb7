import type { ErrorCode } from '@millrace/base'
import type { TopicPartition } from '@millrace/client'
import type { MirrorSource } from '@millrace/settings'

/** A transaction without a marker in a copy. */
export interface OpenTransaction {
  readonly producerId: number
  readonly producerEpoch: number
  /** The offset of its first record. */
  readonly txnStartOffset: number
  /** Of its last batch. */
  readonly lastTimestamp: number
  /** The last batches of its producer, as far as they are known. */
  readonly batches?: readonly { readonly lastOffset: number }[]
}

/** A partition of this cluster that copies another one, on the broker that leads it. */
export interface CopiedPartition extends TopicPartition {
  readonly source: MirrorSource
  readonly logStart: number
  /** The log end offset. */
  readonly endOffset: number
  /** The high watermark. */
  readonly highWatermark: number
  /** Compaction removes records of the source, also its last ones. */
  readonly isCompacted: boolean
  /** For how long compaction keeps tombstones. */
  readonly deleteRetentionMs: number
  /** The wall time at which the log last got batches, also from another leader or before a restart. */
  readonly writtenMs: number
  /** The batch with this offset; null if it cannot be read. */
  batchAt(offset: number): Promise<Uint8Array | null>
  openTransactions(): readonly OpenTransaction[]
  /** Writes batches that continue the log. See `Replica.copied`. */
  append(batches: readonly Uint8Array[]): ErrorCode
  /** Deletes the records before this offset, which must not be above the high watermark. */
  deleteBefore(offset: number): void
}

/** What a node reports about a copy. */
export interface CopyStatus extends TopicPartition {
  readonly source: string
  readonly state: 'copying' | 'in step' | 'stopped'
  /** The end of the copy, and of the source when it last responded; null before. */
  readonly endOffset: number
  readonly sourceEnd: number | null
  /** Time since the copy last caught up, capped at how long this node has led it. Records that the source received since may be missing. */
  readonly behindMs: number
  /** Why it stopped, or what fails at the moment; null if nothing does. */
  readonly problem: string | null
  /** What the source removed before this leader could copy it; null if nothing. The copy continues. */
  readonly warning: string | null
}
