import type { CombinedAggregate, States } from '../api/aggregates.ts'
import { NO_HEADERS, Row, timerRow } from '../row.ts'
import { type StepContext, isEmpty } from '../task/step-context.ts'
import type { Store } from '../task/store.ts'
import { closingTimers } from './closing-timers.ts'
import type { WindowStep } from './fixed-windows.ts'

/** The records of a key with the same timestamp. */
export interface Instant {
  readonly time: number
  readonly states: States
}

/** The records of a key that are in open windows. */
export interface Slide {
  readonly instants: readonly Instant[]
  /**
   * The end time of the key's last closed window. It is stored to prevent duplicate final results: a window can have
   * two timers, and records can still arrive after idle inputs have caused a window to close.
   */
  readonly closed: number | null
}

const EMPTY: Slide = { instants: [], closed: null }

/**
 * Aggregates over sliding windows [start, end] of length `sizeMs`, with both bounds inclusive. Each record defines two
 * windows: one that ends at its timestamp, and one that starts just after it. Together, these windows cover every
 * distinct set of records that a window can contain.
 *
 * A record belongs to many windows, so the state holds one aggregate per timestamp rather than per window. A window's
 * result is computed by merging those aggregates.
 */
export class SlidingOperator {
  private readonly context: StepContext
  private readonly step: WindowStep
  private readonly sizeMs: number
  private readonly slides: Store<unknown, Slide>
  /** Sets a timer to close a window. `end` is exclusive here: the window's last millisecond plus 1. */
  private readonly setTimer: (end: number, key: unknown) => void
  private readonly emit: (row: Row) => void

  constructor(context: StepContext, step: WindowStep, sizeMs: number) {
    this.context = context
    this.step = step
    this.sizeMs = sizeMs
    this.slides = context.store(step.store)
    const isFinal = step.emit === 'onClose'
    this.setTimer = closingTimers(context, {
      ...step,
      onEnd: (end, key) => void (isFinal && this.close(end - 1, key)),
      onPast: (end, key) => this.forget(end - 1, key),
    })
    this.emit = context.output()
  }

  readonly receive = (row: Row): void => {
    const { key, timestamp: time, value } = row
    if (isEmpty(row, this.context)) return
    const closed = this.context.watermark()
    if (time + this.sizeMs < closed) return this.context.late(row)
    // This record is behind the watermark. Close the windows that are already due before adding it, so that it counts
    // only in windows that are still open. A closed window cannot be updated, because the data of its other records has
    // been dropped.
    if (time < closed && this.step.emit === 'onClose') {
      this.close(closed - 1, key)
      this.setTimer(closed, key)
    }
    const { value: before = EMPTY, timestamp } = this.slides.entry(key)
    const firstOpenEnd = Math.max(closed, (before.closed ?? -Infinity) + 1)
    // If the record's own window has closed, only an open window of another record can account for it.
    const isOpen = (start: number): boolean => start + this.sizeMs >= firstOpenEnd
    if (time < firstOpenEnd && !this.changedStarts(before.instants, time, false).some(isOpen))
      return this.context.late(row)
    const { instants, isNew } = this.addValue(before.instants, time, value)
    if (isNew) {
      this.setTimer(time + 1, key)
      this.setTimer(time + 1 + this.sizeMs + 1, key)
    }
    this.slides.set(key, { instants, closed: before.closed }, Math.max(timestamp, time))
    if (this.step.emit === 'onClose') return
    const starts = this.changedStarts(instants, time, isNew).filter(isOpen)
    for (const [start, states] of windowStates(instants, starts, this.sizeMs, this.step.combined))
      this.emitResult(key, start, states, row)
  }

  private addValue(
    before: readonly Instant[],
    time: number,
    value: unknown,
  ): { instants: readonly Instant[]; isNew: boolean } {
    const { combined } = this.step
    let at = before.length
    while (at > 0 && (before[at - 1] as Instant).time >= time) at--
    const same = before[at]?.time === time ? before[at] : undefined
    const instant = { time, states: combined.add(same?.states, value) }
    return { instants: before.toSpliced(at, same === undefined ? 0 : 1, instant), isNew: same === undefined }
  }

  /** The starts of the windows that the record at `time` has changed or created, in order. */
  private changedStarts(instants: readonly Instant[], time: number, isNew: boolean): number[] {
    const starts = new Set<number>()
    for (const other of instants) {
      if (other.time >= time && other.time <= time + this.sizeMs) starts.add(other.time - this.sizeMs)
      if (other.time < time && other.time + 1 + this.sizeMs >= time) starts.add(other.time + 1)
    }
    if (isNew && instants.some((other) => other.time > time && other.time <= time + 1 + this.sizeMs))
      starts.add(time + 1)
    return [...starts].sort((a, b) => a - b)
  }

  /** Closes the windows of a key that end at `end` or before it. */
  private close(end: number, key: unknown): void {
    const { instants, closed } = this.slides.get(key) ?? EMPTY
    if (closed !== null && end <= closed) return
    // Drop the records before this window's start, which no later window can contain.
    const open = instants.filter(({ time }) => time >= end - this.sizeMs)
    this.slides.set(key, { instants: open, closed: end }, end)
    if (this.step.emit === 'onChange') return
    const starts = new Set<number>()
    for (const { time } of instants)
      for (const start of [time - this.sizeMs, time + 1])
        if (start + this.sizeMs <= end && start + this.sizeMs > (closed ?? -Infinity)) starts.add(start)
    const sorted = [...starts].sort((a, b) => a - b)
    for (const [from, states] of windowStates(instants, sorted, this.sizeMs, this.step.combined))
      this.emitResult(key, from, states, { timestamp: from + this.sizeMs, headers: NO_HEADERS })
  }

  /** Cleans up the windows that end at or before `end`, once the watermark rules out more records for them. */
  private forget(end: number, key: unknown): void {
    if (this.step.emit === 'onChange') this.close(end, key)
    const { instants, closed } = this.slides.get(key) ?? EMPTY
    if (instants.length === 0 && (closed ?? end) <= end) this.slides.delete(key, end)
  }

  private emitResult(key: unknown, start: number, states: Merged, from: Pick<Row, 'timestamp' | 'headers'>): void {
    try {
      if (states instanceof FailedMerge) throw states.error
      this.emit(new Row(key, { key, start, end: start + this.sizeMs, ...this.step.combined.result(states) }, from))
    } catch (error) {
      this.context.failed(error, timerRow(key, from.timestamp))
    }
  }
}

/** Stands in for the result of a merge that threw, so that only the windows that need this result fail. */
class FailedMerge {
  readonly error: unknown

  constructor(error: unknown) {
    this.error = error
  }
}

type Merged = States | FailedMerge

/**
 * Yields the aggregate of each non-empty window. `starts` must be sorted.
 *
 * To avoid merging every window from scratch, the per-timestamp aggregates (`instants`) are divided at a split point.
 * `back` holds the combined aggregate from each instant up to the split point, and `front` holds the running aggregate
 * of the instants after it. A window's result is one entry of `back` merged with `front`. Each instant is thus merged
 * at most twice.
 */
function* windowStates(
  instants: readonly Instant[],
  starts: readonly number[],
  sizeMs: number,
  combined: CombinedAggregate<unknown>,
): Generator<readonly [start: number, states: Merged]> {
  const merge = (a: Merged | undefined, b: Merged | undefined): Merged | undefined => {
    if (a === undefined || b instanceof FailedMerge) return b
    if (b === undefined || a instanceof FailedMerge) return a
    try {
      return combined.merge(a, b)
    } catch (error) {
      return new FailedMerge(error)
    }
  }
  let from = 0
  let to = 0
  let blockEnd = 0
  let back: (Merged | undefined)[] = []
  let front: Merged | undefined
  for (const start of starts) {
    for (; to < instants.length && (instants[to] as Instant).time <= start + sizeMs; to++)
      front = merge(front, (instants[to] as Instant).states)
    while (from < to && (instants[from] as Instant).time < start) from++
    if (from >= blockEnd) {
      back = []
      for (let at = to - 1; at >= from; at--) back[at] = merge((instants[at] as Instant).states, back[at + 1])
      blockEnd = to
      front = undefined
    }
    const states = from < to ? merge(back[from], front) : undefined
    if (states !== undefined) yield [start, states]
  }
}
