import type { PartitionLog } from '@millrace/storage'

/** What a restore point needs from one log. */
export interface PinnedRange {
  /** Freezes the high watermark while `isActive` is true. */
  readonly hold: { readonly isActive: boolean }
  /**
   * The last stable offset when the restore point was taken. During compaction, a record at or above this offset must
   * not supersede older values of its key, because a restore may lack that record or abort its transaction.
   */
  readonly stableEnd: number
  /** The start of the offset range that may need to be uploaded. */
  readonly tailOffset: number
  readonly endOffset: number
  /** Until this time, deleted segments that contain pinned records are kept on disk. */
  readonly retainsUntilUs: number
}

/** Protects the records that a log had when a restore point was taken, until their upload finishes or is abandoned. */
export class RecordPin {
  readonly range: PinnedRange
  private readonly log: PartitionLog
  /** The latest value of `log.generation` at which the log still had all pinned records. Truncations change it. */
  private generation: number
  private readOffset = Infinity
  /** The offset below which tombstones or transaction markers have been purged since the restore point was taken. */
  private purgedEnd = 0

  constructor(log: PartitionLog, range: PinnedRange) {
    this.log = log
    this.range = range
    this.generation = log.generation
  }

  /**
   * The offset that the upload has reached, or Infinity before it starts. Tombstones above this offset must not be
   * purged, or the restore point could contain a value without the tombstone that deletes it.
   */
  get purgeLimit(): number {
    return this.readOffset
  }

  /** Whether the log still has the pinned records from `offset` on. */
  isIntact(offset: number): boolean {
    const { generation, retention } = this.log
    return this.generation === generation && offset >= Math.max(retention.storedStart, this.purgedEnd)
  }

  /** Called when the upload has read the records below `offset`. */
  read(offset: number): void {
    this.readOffset = offset
  }

  purged(endOffset: number): void {
    this.purgedEnd = Math.max(this.purgedEnd, endOffset)
  }

  /**
   * Called when the end of the log was truncated, with the log's generation before that. If no pinned record was
   * removed, the pin stays valid, so that a former leader can finish its upload.
   */
  truncated(generationBefore: number): void {
    if (this.generation === generationBefore && this.log.endOffset >= this.range.endOffset)
      this.generation = this.log.generation
  }
}
