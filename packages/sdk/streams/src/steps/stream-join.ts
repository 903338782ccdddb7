import { getOrInsert } from '@millrace/base'
import { NO_HEADERS, Row } from '../row.ts'
import type { PartKey } from '../task/keys.ts'
import { type Item, Lists, type Span, type VisitedRange } from '../task/lists.ts'
import { type StepContext, isEmpty } from '../task/step-context.ts'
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
/** Marks a record that was emitted as unmatched. Such a record must not be matched afterwards. */
const ALONE = 2
/**
 * Marks a record that was matched or late. Releases before 0.3 wrote 1 instead, but also for records that they emitted
 * as unmatched. So only this mark proves that a record can still be matched after its join window has closed.
 */
const DONE = 3

type SideName = 'left' | 'right'

interface Side {
  readonly records: Lists<unknown, unknown>
  readonly spans: VisitedRange['spans']
  /** Discards the `spans` of a list that is deleted. */
  readonly forget: (key: unknown, start: number) => void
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
  /**
   * A key's records are stored in lists, one per time interval of this length. A join window overlaps at most three
   * lists.
   */
  private readonly spanMs: number
  /** How long a record is kept: until the join window of its last possible partner has closed. */
  private readonly keptMs: number
  /** How long after its start a list is deleted. */
  private readonly lifeMs: number

  constructor(context: StepContext, join: StreamJoin) {
    const { stores, beforeMs, afterMs, kind } = join
    const side = (name: SideName, store: string): Omit<Side, 'beforeMs' | 'afterMs' | 'isOuter'> => {
      const spans = new Map<string, Span[]>()
      const idOf = (key: unknown, start: number): string => `${start} ${context.keyId(key)}`
      const forget: Side['forget'] = (key, start) => void (spans.size > 0 && spans.delete(idOf(key, start)))
      context.onErase(store, ({ key }) => forget((key as PartKey).key, (key as PartKey).start))
      return {
        records: new Lists(context.store(store)),
        spans: (key, start) => getOrInsert(spans, idOf(key, start), () => []),
        forget,
        emitMatch: (row, match) => this.emitPair(row, name, match),
      }
    }
    this.context = context
    this.join = join
    this.keptMs = beforeMs + afterMs
    this.spanMs = Math.max(1000, this.keptMs)
    // The extra millisecond tells these timers from those of earlier releases, each of which costs `clear` a read.
    this.lifeMs = this.spanMs + this.keptMs + 1
    this.sides = {
      left: { ...side('left', stores[0]), beforeMs, afterMs, isOuter: kind !== 'inner' },
      right: { ...side('right', stores[1]), beforeMs: afterMs, afterMs: beforeMs, isOuter: kind === 'outer' },
    }
    this.setTimer = closingTimers(context, {
      ...join,
      onEnd: (end, key) => this.emitUnmatched(end, key),
      onPast: (end, key) => this.clear(end, key),
    })
    this.emit = context.output()
  }

  readonly receive = (row: Row, input: number): void => {
    const side = input === 0 ? 'left' : 'right'
    const { key, value, timestamp: time } = row
    const { records, beforeMs, afterMs, isOuter, emitMatch } = this.sides[side]
    // A record without a key never has a match.
    if (key === null && value !== null && isOuter) return this.emitPair(row, side, null)
    if (isEmpty(row, this.context)) return
    const watermark = this.context.watermark()
    const isClosed = time + afterMs < watermark
    const matches = this.visitMatches(row, side, time - beforeMs, time + afterMs)
    const hasMatch = matches !== null && matches.length > 0
    // A record that has missed its partners, or may have, is late rather than unmatched.
    const isLate = matches === null || (isClosed && !hasMatch)
    if (hasMatch) this.context.emitEach(row, matches, emitMatch)
    if (isLate) this.context.late(row)
    if ((isLate && isClosed) || time + this.keptMs < watermark) return
    const start = this.startOf(time)
    const mark = hasMatch || isLate ? DONE : WAITING
    if (records.add(key, start, { time, value, mark })) this.setTimer(start + this.lifeMs, key)
    if (isOuter && mark === WAITING) this.setTimer(time + afterMs + 1, key)
  }

  /** Returns a row's matches, or null if it has partners, but all of them have been given up as unmatched. */
  private visitMatches(row: Row, side: SideName, from: number, to: number): Item<unknown>[] | null {
    const other = this.sides[side === 'left' ? 'right' : 'left']
    const watermark = this.context.watermark()
    // A row whose own join window has closed meets only the records whose windows are still open.
    const oldest = to < watermark ? Math.max(from, watermark - other.afterMs) : from
    const matches: Item<unknown>[] = []
    let hasMissed = false
    const visit = (item: Item<unknown>): Item<unknown> | void => {
      if (item.time < oldest || item.time > to) return undefined
      const isOverdue = other.isOuter && item.mark !== DONE && item.time + other.afterMs < watermark
      if (item.mark === ALONE || isOverdue) return void (hasMissed = true)
      matches.push(item)
      return item.mark === WAITING ? { ...item, mark: DONE } : undefined
    }
    const range = { from: oldest, to, spans: other.spans }
    for (let start = this.startOf(from); start <= to; start += this.spanMs)
      other.records.visit(row.key, start, visit, range)
    if (matches.length > 1) matches.sort((a, b) => a.time - b.time)
    return hasMissed && matches.length === 0 ? null : matches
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

  private emitUnmatched(end: number, key: unknown): void {
    for (const name of ['left', 'right'] as const) {
      const { records, spans, afterMs, isOuter } = this.sides[name]
      const time = end - afterMs - 1
      if (!isOuter) continue
      const giveUp = (item: Item<unknown>): Item<unknown> | void => {
        if (item.time > time || item.mark !== WAITING) return undefined
        this.emitPair(new Row(key, item.value, { timestamp: item.time, headers: NO_HEADERS }), name, null)
        return { ...item, mark: ALONE }
      }
      // Each waiting record has a timer of its own.
      records.visit(key, this.startOf(time), giveUp, { from: time, to: time, spans })
    }
  }

  /** Deletes the lists whose records can no longer match, and counts the records that never did. */
  private clear(end: number, key: unknown): void {
    for (const { records, forget, afterMs } of Object.values(this.sides)) {
      const start = end - this.lifeMs
      if (this.startOf(start) === start) {
        records.visit(key, start, this.countUnmatched)
        records.clear(key, start, start)
        forget(key, start)
      }
      // Earlier releases set a list's timer for the end of its join windows, which is too early.
      const early = end - afterMs - this.spanMs
      if (this.startOf(early) === early && records.has(key, early)) this.setTimer(early + this.lifeMs, key)
    }
  }

  private readonly countUnmatched = ({ mark }: Item<unknown>): void => {
    if (mark === WAITING) this.context.count('withoutPartner')
  }

  private startOf(time: number): number {
    return Math.floor(time / this.spanMs) * this.spanMs
  }
}
