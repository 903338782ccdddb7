import type { DecodedEntry } from './format.ts'

/** Batches of one log in a journal file. Only those that end at or below `end` are valid. */
export interface JournalExtent {
  /** The log's end before these batches. */
  readonly from: number
  end: number
  readonly path: string
  readonly at: number
  readonly bytes: number
}

/**
 * The net effect of a log's journal entries since the last checkpoint: the log may be emptied or truncated, and then
 * the batches in `extents` are appended. Batches that were later truncated are left out, so that a replay does not
 * append records only to remove them.
 */
export class LogChanges {
  /**
   * If the log was created or emptied, the offset at which it then began. Otherwise null. If this is set, the
   * checkpoints may describe the previous log.
   */
  initialOffset: number | null = null
  /** Whether the log was emptied to continue at `initialOffset`, which makes its old files obsolete. */
  restarted = false
  /**
   * The log end offset before `extents` are appended, or Infinity if the journal does not determine it. Two kinds of
   * entries set it: a truncation of synced records, and a large append, which is synced directly in its segment.
   */
  validEnd = Number.POSITIVE_INFINITY
  /**
   * The lowest offset of any truncation below the high watermark. It caps the checkpointed high watermark, which may be
   * stale.
   */
  highWatermarkLimit = Number.POSITIVE_INFINITY
  /** The log start offset according to the journal. */
  start = 0
  /** The lowest offset of all truncations. */
  minTruncation = Number.POSITIVE_INFINITY
  /**
   * Whether the log was truncated. If so, its files may still hold the removed records beyond the journal's end offset.
   */
  truncated = false
  /**
   * The highest leader epoch removed by a truncation or restart. Records with a later epoch must have been appended
   * afterwards.
   */
  removedEpoch = -1
  /**
   * The end offset of the last large append. Such appends are synced directly in their segments, so records below this
   * offset are not replayed.
   */
  syncedEnd = 0
  /** The appended batches, as contiguous extents in offset order. */
  readonly extents: JournalExtent[] = []
  /** Describes how the entries contradict each other, or is null if they are consistent. */
  problem: string | null = null

  /** The log's end; null if the journal does not have it. */
  get end(): number | null {
    return this.extents.at(-1)?.end ?? (Number.isFinite(this.validEnd) ? this.validEnd : this.initialOffset)
  }

  /** Adds the next entry, which is in the file at `path`. */
  add(entry: DecodedEntry, path: string): void {
    if (entry.op === 'append') return this.append(entry, path)
    if (entry.op === 'trim') this.start = Math.max(this.start, entry.from)
    else if (entry.op === 'make') this.beginAt(entry.from, false)
    else {
      this.removedEpoch = Math.max(this.removedEpoch, entry.removedEpoch)
      if (entry.op === 'restart') this.beginAt(entry.from, true)
      else this.truncate(entry.from, entry.op === 'lower')
    }
  }

  private beginAt(offset: number, restarted: boolean): void {
    this.initialOffset = offset
    this.restarted = restarted
    if (!restarted) this.removedEpoch = -1
    this.truncated = false
    this.start = offset
    this.syncedEnd = 0
    this.validEnd = Number.POSITIVE_INFINITY
    this.highWatermarkLimit = Number.POSITIVE_INFINITY
    this.minTruncation = Number.POSITIVE_INFINITY
    this.extents.length = 0
  }

  private append({ from, end, at, bytes }: DecodedEntry, path: string): void {
    const known = this.end
    if (known !== null && from !== known)
      this.problem ??= `the journal has an append at offset ${from} for a log that ends at offset ${known}`
    if (bytes > 0) return void this.extents.push({ from, end, path, at, bytes })
    // This is a large append. Its segment sync covered all earlier records, so they need no replay.
    this.extents.length = 0
    this.syncedEnd = end
    this.validEnd = end
  }

  private truncate(offset: number, lowers: boolean): void {
    const { extents } = this
    this.truncated = true
    this.minTruncation = Math.min(this.minTruncation, offset)
    this.syncedEnd = Math.min(this.syncedEnd, offset)
    if (lowers) this.highWatermarkLimit = Math.min(this.highWatermarkLimit, offset)
    while (extents.length > 0 && (extents.at(-1)?.from as number) >= offset) extents.pop()
    const last = extents.at(-1)
    if (last === undefined) this.validEnd = Math.min(this.validEnd, offset)
    else last.end = Math.min(last.end, offset)
  }
}
