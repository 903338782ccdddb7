import type { CombinedAggregate, States } from '../api/aggregates.ts'
import { NO_HEADERS, Row, timerRow } from '../row.ts'
import { finite } from '../task/event-time.ts'
import type { WindowKey } from '../task/keys.ts'
import { type StepContext, isEmpty } from '../task/step-context.ts'
import { type Branch, TimeTree, type TreeLayout, type TreeStores, treeStores } from '../task/time-tree.ts'
import { closingTimers } from './closing-timers.ts'
import type { WindowStep } from './fixed-windows.ts'

/** The records of a key with the same timestamp. */
interface Instant {
  readonly time: number
  readonly states: States
}

interface Leaf {
  readonly instants: readonly Instant[]
}

export type SlideNode = Leaf | Branch<States>
type Instants = TimeTree<Instant, Leaf, States>

export function slideLayout({ merge }: CombinedAggregate<unknown>): TreeLayout<Instant, Leaf, States> {
  return {
    itemsOf: ({ instants }) => instants,
    toLeaf: (instants) => ({ instants }),
    timeOf: ({ time }) => time,
    summaries: { of: ({ states }) => states, merge },
  }
}

/**
 * Returns the end time of a key's last closed window, or -Infinity. It is stored to prevent duplicate final results: a
 * window can have two timers, and records can still arrive after idle inputs have caused a window to close.
 */
function closedEnd({ root }: Instants): number {
  return (root as { readonly closed?: number | null }).closed ?? -Infinity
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
  private readonly stores: TreeStores<SlideNode>
  private readonly layout: TreeLayout<Instant, Leaf, States>
  /** Sets a timer to close a window. `end` is exclusive here: the window's last millisecond plus 1. */
  private readonly setTimer: (end: number, key: unknown) => void
  private readonly emit: (row: Row) => void

  constructor(context: StepContext, step: WindowStep, sizeMs: number) {
    this.context = context
    this.step = step
    this.sizeMs = sizeMs
    this.stores = treeStores(context, step.store)
    this.layout = slideLayout(step.combined)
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
    const instants = this.instantsOf(key)
    const lastClosed = closedEnd(instants)
    const firstOpenEnd = Math.max(closed, lastClosed + 1)
    const firstEnd = Math.max(time, firstOpenEnd)
    // If the record's own window has closed, only an open window of another record can account for it.
    if (time < firstOpenEnd && this.starts(instants, firstEnd, time + sizeMs, 1).length === 0)
      return this.context.late(row)
    let isNew = false
    instants.put(time, (same) => {
      isNew = same === undefined
      return { time, states: this.step.combined.add(same?.states, value) }
    })
    if (isNew) {
      this.setTimer(time + 1, key)
      this.setTimer(time + 1 + sizeMs + 1, key)
    }
    if (this.step.emit === 'onClose') return
    // A new time also creates the window that starts just after it.
    for (const start of this.starts(instants, firstEnd, time + sizeMs + (isNew ? 1 : 0)))
      this.emitResult(instants, { key, start }, row)
  }

  private instantsOf(key: unknown): Instants {
    const instants = new TimeTree(this.stores, this.layout, key)
    instants.fields = { closed: finite(closedEnd(instants)) }
    return instants
  }

  /**
   * Returns the sorted starts of the windows that end from `from` to `to`. `limit` applies to each of the two windows
   * that a record defines.
   */
  private starts(instants: Instants, from: number, to: number, limit?: number): number[] {
    const { sizeMs } = this
    const ending = instants.items(from, to, limit).map(({ time }) => time - sizeMs)
    const following = instants.items(from - sizeMs - 1, to - sizeMs - 1, limit).map(({ time }) => time + 1)
    if (ending.length === 0 || following.length === 0) return ending.length === 0 ? following : ending
    return [...new Set([...ending, ...following])].sort((a, b) => a - b)
  }

  /** Closes the windows of a key that end at `end` or before it. */
  private close(end: number, key: unknown): void {
    const instants = this.instantsOf(key)
    const closed = closedEnd(instants)
    if (end <= closed) return
    if (this.step.emit === 'onClose')
      for (const start of this.starts(instants, closed + 1, end))
        this.emitResult(instants, { key, start }, { timestamp: start + this.sizeMs, headers: NO_HEADERS })
    instants.fields = { closed: end }
    instants.timestamp = end
    // No later window can contain the records before this window's start.
    if (instants.firstTime < end - this.sizeMs) instants.deleteBefore(end - this.sizeMs)
    else instants.save()
  }

  /** Cleans up the windows that end at or before `end`, once the watermark rules out more records for them. */
  private forget(end: number, key: unknown): void {
    if (this.step.emit === 'onChange') this.close(end, key)
    const instants = this.instantsOf(key)
    if (instants.firstTime === Infinity && closedEnd(instants) <= end) this.stores.roots.delete(key, end)
  }

  /** Emits the result of a window, unless it is empty. */
  private emitResult(instants: Instants, { key, start }: WindowKey, from: Pick<Row, 'timestamp' | 'headers'>): void {
    const end = start + this.sizeMs
    try {
      const states = instants.summary(start, end)
      if (states !== undefined) this.emit(new Row(key, { key, start, end, ...this.step.combined.result(states) }, from))
    } catch (error) {
      this.context.failed(error, timerRow(key, from.timestamp))
    }
  }
}
