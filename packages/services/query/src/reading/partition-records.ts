import type { ConsumedRecord } from '@millrace/client'
import type { OffsetRange, Side } from './ranges.ts'
import { recordBytes } from './sizes.ts'

/** A record with its size, which is also known after its data was dropped. */
export interface SizedRecord {
  readonly record: ConsumedRecord
  readonly timestamp: number
  readonly bytes: number
}

/** How many records the result has, and how many bytes one window may add. */
export interface Budget {
  readonly count: number
  readonly bytes: number
}

/** How much more is read where the records did not suffice. */
const GROWTH = 4
/** Reading this many unneeded records is cheaper than another request. */
const SPARE_RECORDS = 1_000

/**
 * The records that were read of one partition, from its end on for the newest ones. They are read in windows of offsets, which grow over gaps. A window with too
 * many records or bytes is aborted. Its first records are the oldest ones; for the newest ones it is of no use, and a smaller one is tried.
 */
export class PartitionRecords {
  readonly range: OffsetRange
  /** Beginning with those that are taken first. */
  readonly records: SizedRecord[] = []
  taken = 0
  private readonly side: Side
  /** Where the next window begins: it lies before this offset for the newest records. */
  private cursor: number
  private size: number
  private window: OffsetRange
  private found: SizedRecord[] = []
  private budget = { count: 0, bytes: 0 }
  /** The first record of the window that exceeded the budget. */
  private refused: number | null = null
  /** The same of an earlier window. Later ones go at most half of the way to it, so that they do not grow over it again. */
  private crowded = Number.POSITIVE_INFINITY

  constructor(range: OffsetRange, side: Side, size: number) {
    this.range = range
    this.side = side
    this.size = size
    this.cursor = side === 'newest' ? range.end : range.start
    this.window = range
  }

  get isAtEnd(): boolean {
    return this.cursor === (this.side === 'newest' ? this.range.start : this.range.end)
  }

  beginWindow({ count, bytes }: Budget): void {
    const { range, cursor, size, crowded } = this
    this.found = []
    this.refused = null
    if (this.side === 'oldest') {
      // One more shows whether anything is left.
      this.budget = { count: count - this.records.length + 1, bytes }
      this.window = { ...range, start: cursor, end: Math.min(range.end, cursor + size) }
      return
    }
    const half = crowded < cursor ? Math.floor((crowded + cursor) / 2) : 0
    this.budget = { count: GROWTH * count + SPARE_RECORDS, bytes }
    this.window = { ...range, start: Math.max(range.start, cursor - size, half), end: cursor }
  }

  /** What is still to be read of the window. */
  get unread(): OffsetRange {
    const last = this.found.at(-1)
    return last === undefined ? this.window : { ...this.window, start: last.record.offset + 1 }
  }

  /** Returns whether it fits the budget. The first record always does. */
  add(record: ConsumedRecord, keep: (record: ConsumedRecord) => ConsumedRecord): boolean {
    if (this.found.length >= this.budget.count || (this.budget.bytes <= 0 && this.found.length > 0)) {
      this.refused ??= record.offset
      return false
    }
    const bytes = recordBytes(record)
    this.budget.bytes -= bytes
    this.found.push({ record: keep(record), timestamp: record.timestamp, bytes })
    return true
  }

  endWindow(): void {
    const { found, refused, window } = this
    if (this.side === 'newest' && refused !== null) {
      this.crowded = refused
      this.size = refused - (found[0] as SizedRecord).record.offset
      return
    }
    for (const one of this.side === 'newest' ? found.toReversed() : found) this.records.push(one)
    this.cursor = this.side === 'newest' ? window.start : (refused ?? window.end)
    this.size *= GROWTH
  }

  /** The offsets whose records were not taken. */
  get rest(): OffsetRange {
    const left = this.records[this.taken]?.record.offset
    if (this.side === 'newest') return { ...this.range, end: left === undefined ? this.cursor : left + 1 }
    return { ...this.range, start: left ?? this.cursor }
  }
}
