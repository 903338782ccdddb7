import { estimateRecords } from '@millrace/base'
import type { Client, ConsumedRecord } from '@millrace/client'
import { tailStart } from '@millrace/client/internal'
import type { OffsetRange, Side } from './ranges.ts'
import { recordBytes } from './sizes.ts'

/** A record and its original size, which stays available after its data is dropped. */
export interface SizedRecord {
  readonly record: ConsumedRecord
  readonly timestamp: number
  readonly bytes: number
}

/**
 * The number of records wanted, and the maximum bytes to keep from one window (a range of offsets that is read in one
 * step).
 */
export interface Budget {
  readonly count: number
  readonly bytes: number
}

/** If a range of offsets held too few records, the next range is larger by this factor. */
const GROWTH = 4
/** Reading this many unneeded records is cheaper than another request. */
const SPARE_RECORDS = 1_000

/**
 * Collects the newest or oldest records of one partition by reading one window of offsets at a time. The window grows
 * if offset gaps leave it with too few records.
 *
 * A window is read oldest first, until the record or byte budget runs out. A partial window therefore lacks its newest
 * records. If the caller wants the newest, the partial window is discarded and a smaller one is tried.
 */
export class PartitionRecords {
  readonly range: OffsetRange
  /** The records read so far, in the order in which the merge takes them. */
  readonly records: SizedRecord[] = []
  taken = 0
  private readonly side: Side
  /**
   * The boundary of the next window: its start when reading the oldest records, and its end when reading the newest.
   */
  private cursor: number
  private size: number
  private window: OffsetRange
  private found: SizedRecord[] = []
  private budget = { count: 0, bytes: 0 }
  /** The offset of the first record in this window that did not fit the budget. */
  private refused: number | null = null
  /**
   * The offset at which an earlier window exceeded the budget. To avoid another overflow, a later window covers at most
   * half the distance to this offset.
   */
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

  async beginWindow({ admin }: Client, { count, bytes }: Budget): Promise<void> {
    const { range, cursor, size, crowded } = this
    this.found = []
    this.refused = null
    if (this.side === 'oldest') {
      // Read one extra record to find out whether any are left.
      this.budget = { count: count - this.records.length + 1, bytes }
      this.window = { ...range, start: cursor, end: Math.min(range.end, cursor + size) }
      return
    }
    const half = crowded < cursor ? Math.floor((crowded + cursor) / 2) : 0
    this.budget = { count: GROWTH * count + SPARE_RECORDS, bytes }
    const unread = { ...range, start: Math.max(range.start, half), end: cursor }
    this.window = { ...unread, start: await tailStart(admin, unread, { count: size }) }
  }

  /** The unread part of the current window. */
  get unread(): OffsetRange {
    const last = this.found.at(-1)
    return last === undefined ? this.window : { ...this.window, start: last.record.offset + 1 }
  }

  /** Adds a record, or returns false if it exceeds the budget. The first record always fits. */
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
      this.size = Math.max(
        1,
        estimateRecords([{ ...window, start: (found[0] as SizedRecord).record.offset, end: refused }]),
      )
      return
    }
    for (const sized of this.side === 'newest' ? found.toReversed() : found) this.records.push(sized)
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
