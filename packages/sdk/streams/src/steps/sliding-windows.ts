import { NO_HEADERS, Row, timerRow } from '../row.ts'
import type { WindowKey } from '../task/keys.ts'
import { type StepContext, isEmpty } from '../task/step-context.ts'
import { closingTimers } from './closing-timers.ts'
import type { WindowStep } from './fixed-windows.ts'
import { Instants, type InstantsDeps } from './instants.ts'

/** The name of the store that has the further parts of busy keys. */
export function partsStore({ store }: WindowStep): string {
  return `${store}-parts`
}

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
  private readonly state: InstantsDeps
  /** Sets a timer to close a window. `end` is exclusive here: the window's last millisecond plus 1. */
  private readonly setTimer: (end: number, key: unknown) => void
  private readonly emit: (row: Row) => void

  constructor(context: StepContext, step: WindowStep, sizeMs: number) {
    this.context = context
    this.step = step
    this.sizeMs = sizeMs
    this.state = { roots: context.store(step.store), parts: context.store(partsStore(step)), combined: step.combined }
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
    const { sizeMs } = this
    if (isEmpty(row, this.context)) return
    const closed = this.context.watermark()
    if (time + sizeMs < closed) return this.context.late(row)
    // This record is behind the watermark. Close the windows that are already due before adding it, so that it counts
    // only in windows that are still open. A closed window cannot be updated, because the data of its other records has
    // been dropped.
    if (time < closed && this.step.emit === 'onClose') {
      this.close(closed - 1, key)
      this.setTimer(closed, key)
    }
    const instants = new Instants(this.state, key)
    const firstOpenEnd = Math.max(closed, instants.closed + 1)
    const firstEnd = Math.max(time, firstOpenEnd)
    // If the record's own window has closed, only an open window of another record can account for it.
    if (time < firstOpenEnd && this.starts(instants, firstEnd, time + sizeMs, 1).length === 0)
      return this.context.late(row)
    const isNew = instants.add(time, value)
    if (isNew) {
      this.setTimer(time + 1, key)
      this.setTimer(time + 1 + sizeMs + 1, key)
    }
    if (this.step.emit === 'onClose') return
    // A new time also creates the window that starts just after it.
    for (const start of this.starts(instants, firstEnd, time + sizeMs + (isNew ? 1 : 0)))
      this.emitResult(instants, { key, start }, row)
  }

  /**
   * Returns the sorted starts of the windows that end from `from` to `to`. `limit` applies to each of the two windows
   * that a record defines.
   */
  private starts(instants: Instants, from: number, to: number, limit?: number): number[] {
    const { sizeMs } = this
    const ending = instants.times(from, to, limit).map((time) => time - sizeMs)
    const following = instants.times(from - sizeMs - 1, to - sizeMs - 1, limit).map((time) => time + 1)
    if (ending.length === 0 || following.length === 0) return ending.length === 0 ? following : ending
    return [...new Set([...ending, ...following])].sort((a, b) => a - b)
  }

  /** Closes the windows of a key that end at `end` or before it. */
  private close(end: number, key: unknown): void {
    const instants = new Instants(this.state, key)
    if (end <= instants.closed) return
    if (this.step.emit === 'onClose')
      for (const start of this.starts(instants, instants.closed + 1, end))
        this.emitResult(instants, { key, start }, { timestamp: start + this.sizeMs, headers: NO_HEADERS })
    // No later window can contain the records before this window's start.
    instants.close(end - this.sizeMs, end)
  }

  /** Cleans up the windows that end at or before `end`, once the watermark rules out more records for them. */
  private forget(end: number, key: unknown): void {
    if (this.step.emit === 'onChange') this.close(end, key)
    const { isEmpty: hasNone, closed } = new Instants(this.state, key)
    if (hasNone && closed <= end) this.state.roots.delete(key, end)
  }

  /** Emits the result of a window, unless it is empty. */
  private emitResult(instants: Instants, { key, start }: WindowKey, from: Pick<Row, 'timestamp' | 'headers'>): void {
    const end = start + this.sizeMs
    try {
      const states = instants.merge(start, end)
      if (states !== undefined) this.emit(new Row(key, { key, start, end, ...this.step.combined.result(states) }, from))
    } catch (error) {
      this.context.failed(error, timerRow(key, from.timestamp))
    }
  }
}
