import { NO_HEADERS, Row } from '../row.ts'
import { type Item, Lists } from '../task/lists.ts'
import { type StepContext, isIncomplete, forwardLate } from '../task/step-context.ts'
import { closingTimers } from './closing-timers.ts'

export type JoinKind = 'inner' | 'left' | 'outer'

/** The settings common to all joins. */
export interface Join {
  readonly kind: JoinKind
  readonly merge: (left: unknown, right: unknown) => unknown
}

export interface StreamJoin extends Join {
  /** The stores of the left and the right side. */
  readonly stores: readonly [string, string]
  readonly timers: string
  /** The join window: how much earlier or later than the left record the right record may be. */
  readonly beforeMs: number
  readonly afterMs: number
}

/** The match status of a stored record, kept in its `mark`. */
const WAITING = 0
const DONE = 1
/**
 * Marks a record that was emitted as unmatched because its join window closed while the inputs were idle. Such a record
 * must not be matched afterwards.
 */
const ALONE = 2

type SideName = 'left' | 'right'

interface Side {
  readonly records: Lists<unknown, unknown>
  /** A record at `time` can match records from `time - beforeMs` to `time + afterMs`. */
  readonly beforeMs: number
  readonly afterMs: number
  /** Whether an unmatched record is emitted. */
  readonly isOuter: boolean
  readonly emitMatch: (row: Row, match: Item<unknown>) => void
}

/** Joins the records of two streams that have the same key and are within the join window. */
export class StreamJoinOperator {
  private readonly context: StepContext
  private readonly join: StreamJoin
  private readonly sides: Readonly<Record<SideName, Side>>
  private readonly setTimer: (end: number, key: unknown) => void
  private readonly emit: (row: Row) => void
  private readonly late: (row: Row) => void
  /**
   * A key's records are stored in lists, one per time interval of this length. A join window overlaps at most three
   * lists.
   */
  private readonly spanMs: number

  constructor(context: StepContext, join: StreamJoin) {
    const { stores, beforeMs, afterMs, kind } = join
    const side = (name: SideName, store: string): Pick<Side, 'records' | 'emitMatch'> => ({
      records: new Lists(context.store(store)),
      emitMatch: (row, match) => this.emitPair(row, name, match),
    })
    this.context = context
    this.join = join
    this.spanMs = Math.max(1000, beforeMs + afterMs)
    this.sides = {
      left: { ...side('left', stores[0]), beforeMs, afterMs, isOuter: kind !== 'inner' },
      right: { ...side('right', stores[1]), beforeMs: afterMs, afterMs: beforeMs, isOuter: kind === 'outer' },
    }
    this.setTimer = closingTimers(context, {
      ...join,
      onEnd: (end, key, isPast) => this.emitUnmatched(end, key, isPast ? DONE : ALONE),
      onPast: (end, key) => this.clear(end, key),
    })
    this.emit = context.output()
    this.late = context.output('late')
  }

  readonly receive = (row: Row, input: number): void => {
    const side = input === 0 ? 'left' : 'right'
    const { key, value, timestamp: time } = row
    const { records, beforeMs, afterMs, isOuter, emitMatch } = this.sides[side]
    // A record without a key never has a match.
    if (key === null && value !== null && isOuter) return this.emitPair(row, side, null)
    if (isIncomplete(row, this.context)) return
    const isLate = time + afterMs < this.context.watermark()
    const matches = this.visitMatches(row, side, time - beforeMs, time + afterMs)
    const hasMatch = matches.length > 0
    if (hasMatch) this.context.emitEach(row, matches, emitMatch)
    // A late record without a match goes to the `late` output instead of being emitted as unmatched, because it may
    // have had matches that have since expired.
    if (isLate) return hasMatch ? undefined : forwardLate(this.context, this.late, row)
    const start = this.startOf(time)
    if (records.add(key, start, { time, value, mark: hasMatch ? DONE : WAITING }))
      this.setTimer(this.expiry(start, side), key)
    if (isOuter && !hasMatch) this.setTimer(time + afterMs + 1, key)
  }

  private visitMatches(row: Row, side: SideName, from: number, to: number): Item<unknown>[] {
    const other = this.sides[side === 'left' ? 'right' : 'left']
    // Ignore the other side's records whose join window has closed, even if they are still stored. They may already
    // have been emitted as unmatched.
    const oldest = Math.max(from, this.context.watermark() - other.afterMs)
    const matches: Item<unknown>[] = []
    const visit = (item: Item<unknown>): Item<unknown> | void => {
      if (item.time < oldest || item.time > to || item.mark === ALONE) return undefined
      matches.push(item)
      return other.isOuter && item.mark === WAITING ? { ...item, mark: DONE } : undefined
    }
    for (let start = this.startOf(from); start <= to; start += this.spanMs) other.records.visit(row.key, start, visit)
    if (matches.length > 1) matches.sort((a, b) => a.time - b.time)
    return matches
  }

  /**
   * Emits the join result for one pair of records. An error is reported but not thrown, so that the row's other matches
   * are still processed.
   */
  private emitPair(row: Row, side: SideName, match: Item<unknown> | null): void {
    const other = match === null ? null : match.value
    const { merge } = this.join
    const timestamp = this.context.resultTime(row.timestamp, match?.time ?? row.timestamp)
    try {
      const value = side === 'left' ? merge(row.value, other) : merge(other, row.value)
      this.emit(new Row(row.key, value, { timestamp, headers: row.headers, value: row.value, bytes: row.bytes }))
    } catch (error) {
      this.context.failed(error, row)
    }
  }

  private emitUnmatched(end: number, key: unknown, mark: number): void {
    for (const name of ['left', 'right'] as const) {
      const { records, afterMs, isOuter } = this.sides[name]
      const time = end - afterMs - 1
      if (!isOuter) continue
      records.visit(key, this.startOf(time), (item) => {
        if (item.time > time || item.mark !== WAITING) return undefined
        this.emitPair(new Row(key, item.value, { timestamp: item.time, headers: NO_HEADERS }), name, null)
        return { ...item, mark }
      })
    }
  }

  /** Deletes the lists whose records can no longer match. */
  private clear(end: number, key: unknown): void {
    for (const { records, afterMs } of Object.values(this.sides)) {
      const start = end - afterMs - this.spanMs
      if (this.startOf(start) === start) records.clear(key, start, start)
    }
  }

  /** Returns when a list expires: the time after which only late records could match its items. */
  private expiry(start: number, side: SideName): number {
    return start + this.spanMs + this.sides[side].afterMs
  }

  private startOf(time: number): number {
    return Math.floor(time / this.spanMs) * this.spanMs
  }
}
