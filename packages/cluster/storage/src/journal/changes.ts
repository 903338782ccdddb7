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
 * All entries of one log in the journal, combined into one change since the last checkpoint: the log is restarted or truncated, and then
 * the pieces are appended. A truncation removes earlier pieces, so that a replay does not append records only to remove them.
 */
export class LogChanges {
  /** The log was created or restarted at this offset, and the checkpoints may describe the log before; else null. */
  initialOffset: number | null = null
  /** The log was restarted, and its old files are obsolete. */
  restarted = false
  /** Records that were in the log at the checkpoint, or at its last large append, are valid only below this offset. */
  validEnd = Number.POSITIVE_INFINITY
  /** The lowest truncation below the high watermark. The high watermark in the checkpoint may be too large. */
  highWatermarkLimit = Number.POSITIVE_INFINITY
  /** The log start, as far as the journal has it. */
  start = 0
  /** The lowest offset of all truncations. */
  minTruncation = Number.POSITIVE_INFINITY
  /** The log was truncated. Its files may still have the removed records after the end that the journal has. */
  truncated = false
  /** The last leader epoch that the truncations and the restart removed. Only what was appended since then has later ones. */
  removedEpoch = -1
  /** The segments had the log on disk up to here, and the journal has no records below. */
  syncedEnd = 0
  /** Each begins where the previous one ends. */
  readonly extents: JournalExtent[] = []
  /** The contradiction, if the entries contradict each other; else null. */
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
    // A large append. Its sync covered all earlier records, as a checkpoint does.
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
