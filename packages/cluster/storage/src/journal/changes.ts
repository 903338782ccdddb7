import type { FoundEntry } from './format.ts'

/** Batches of one log in a journal file. Only those that end at or below `end` are valid. */
export interface JournalPiece {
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
  beginning: number | null = null
  /** The log was restarted, and its old files are obsolete. */
  emptied = false
  /** Records that were in the log at the checkpoint, or at its last large append, are valid only below this offset. */
  cut = Number.POSITIVE_INFINITY
  /** The lowest truncation below the high watermark. The high watermark in the checkpoint may be too large. */
  lowered = Number.POSITIVE_INFINITY
  /** The log start, as far as the journal has it. */
  start = 0
  /** The lowest offset of all truncations. */
  lowest = Number.POSITIVE_INFINITY
  /** The log was truncated. Its files may still have the removed records after the end that the journal has. */
  truncated = false
  /** The last leader epoch that the truncations and the restart removed. Only what was appended since then has later ones. */
  removedEpoch = -1
  /** The segments had the log on disk up to here, and the journal has no records below. */
  syncedEnd = 0
  /** Each begins where the previous one ends. */
  readonly pieces: JournalPiece[] = []
  /** The contradiction, if the entries contradict each other; else null. */
  problem: string | null = null

  /** The log's end; null if the journal does not have it. */
  get end(): number | null {
    return this.pieces.at(-1)?.end ?? (Number.isFinite(this.cut) ? this.cut : this.beginning)
  }

  /** Adds the next entry, which is in the file at `path`. */
  add(entry: FoundEntry, path: string): void {
    if (entry.op === 'append') return this.append(entry, path)
    if (entry.op === 'trim') this.start = Math.max(this.start, entry.from)
    else if (entry.op === 'make') this.beginAt(entry.from, false)
    else {
      this.removedEpoch = Math.max(this.removedEpoch, entry.removedEpoch)
      if (entry.op === 'restart') this.beginAt(entry.from, true)
      else this.truncate(entry.from, entry.op === 'lower')
    }
  }

  private beginAt(offset: number, emptied: boolean): void {
    this.beginning = offset
    this.emptied = emptied
    if (!emptied) this.removedEpoch = -1
    this.truncated = false
    this.start = offset
    this.syncedEnd = 0
    this.cut = Number.POSITIVE_INFINITY
    this.lowered = Number.POSITIVE_INFINITY
    this.lowest = Number.POSITIVE_INFINITY
    this.pieces.length = 0
  }

  private append({ from, end, at, bytes }: FoundEntry, path: string): void {
    const known = this.end
    if (known !== null && from !== known)
      this.problem ??= `the journal has an append at offset ${from} for a log that ends at offset ${known}`
    if (bytes > 0) return void this.pieces.push({ from, end, path, at, bytes })
    // A large append. Its sync covered all earlier records, as a checkpoint does.
    this.pieces.length = 0
    this.syncedEnd = end
    this.cut = end
  }

  private truncate(offset: number, lowers: boolean): void {
    const { pieces } = this
    this.truncated = true
    this.lowest = Math.min(this.lowest, offset)
    this.syncedEnd = Math.min(this.syncedEnd, offset)
    if (lowers) this.lowered = Math.min(this.lowered, offset)
    while (pieces.length > 0 && (pieces.at(-1)?.from as number) >= offset) pieces.pop()
    const last = pieces.at(-1)
    if (last === undefined) this.cut = Math.min(this.cut, offset)
    else last.end = Math.min(last.end, offset)
  }
}
