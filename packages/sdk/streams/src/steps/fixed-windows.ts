import type { CombinedAggregate, States } from '../api/aggregates.ts'
import type { OperatorFactory } from '../graph/node.ts'
import { NO_HEADERS, Row } from '../row.ts'
import type { WindowKey } from '../task/keys.ts'
import { isEmpty } from '../task/step-context.ts'
import { PARTLY_EMITTED } from '../task/step-error.ts'
import type { OwnStore } from '../task/store.ts'
import { RefusedError } from '../task/topic-limits.ts'
import { closingTimers } from './closing-timers.ts'
import type { WindowBounds } from './window-bounds.ts'

/** When a window's result is emitted: at each change, or once, when no record can change it any more. */
export type Emit = 'onChange' | 'onClose'

/** What the operators of all kinds of windows need. */
export interface WindowStep {
  readonly store: string
  readonly timers: string
  readonly combined: CombinedAggregate<unknown>
  readonly lateMs: number
  readonly emit: Emit
}

/**
 * The state field that marks a window as closed ahead of the watermark, because its inputs were idle. Further records
 * for that window count as late. The name `end` cannot collide with an aggregate's name, because it is reserved in
 * window results.
 */
const CLOSED = 'end'

/** Returns a function that converts a window's state to a query result. Closed windows are hidden. */
export function windowQueryResult({ result }: CombinedAggregate<unknown>): (state: States) => unknown {
  return (state) => (CLOSED in state ? undefined : result(state))
}

/**
 * Tumbling and hopping windows [start, end). A window accepts records until the step's watermark reaches its end, or
 * its final result is emitted. A record whose windows are all closed goes to the output `late`.
 */
export function fixedWindows(step: WindowStep, bounds: WindowBounds): OperatorFactory {
  const { combined } = step
  return (context) => {
    const states = context.store(step.store) as OwnStore<WindowKey, States>
    const emit = context.output()
    const emitResult = ({ key, start }: WindowKey, state: States, from: Pick<Row, 'timestamp' | 'headers'>): void =>
      emit(new Row(key, { key, start, end: bounds.endOf(start), ...combined.result(state) }, from))
    const close = (end: number, key: unknown, isPast: boolean): void => {
      const at = { key, start: bounds.startOf(end) }
      const { value: state } = states.entry(at)
      if (step.emit === 'onChange' || state === undefined || CLOSED in state) return
      const timestamp = end - 1
      try {
        if (!isPast) states.set(at, { ...state, [CLOSED]: end }, timestamp)
      } catch (error) {
        if (!(error instanceof RefusedError)) throw error
        // Adding the closed flag would make the state too large to store. Store only the flag, because a closed window
        // no longer needs its aggregates.
        states.set(at, { [CLOSED]: end }, timestamp)
      }
      emitResult(at, state, { timestamp, headers: NO_HEADERS })
    }
    const setTimer = closingTimers(context, {
      ...step,
      onEnd: close,
      onPast: (end, key) => states.delete({ key, start: bounds.startOf(end) }, end - 1),
    })
    return (row) => {
      if (isEmpty(row, context)) return
      const closed = context.watermark()
      let isLate = true
      let hasStored = false
      let failure: { readonly error: unknown } | null = null
      for (let start = bounds.lastStart(row.timestamp); ; start = bounds.startBefore(start)) {
        const end = bounds.endOf(start)
        if (end <= row.timestamp || end <= closed) break
        // With a huge timestamp, floating-point rounding can keep `start` from decreasing, and the loop would never
        // end.
        if (start > Number.MAX_SAFE_INTEGER && bounds.startBefore(start) === start)
          throw new RangeError(`the timestamp ${row.timestamp} is too large for windows: it must be in milliseconds`)
        const at = { key: row.key, start }
        const entry = states.entry(at)
        const before = entry.value
        if (before !== undefined && CLOSED in before) continue
        isLate = false
        try {
          const after = combined.add(before, row.value)
          const timestamp = context.resultTime(row.timestamp, entry.timestamp)
          if (before === undefined) setTimer(end, row.key)
          states.replace(entry, after, timestamp)
          hasStored = true
          if (step.emit === 'onChange') emitResult(at, after, { timestamp, headers: row.headers })
        } catch (error) {
          // Defer the error, so that the record is still added to its other windows.
          failure ??= { error }
        }
      }
      if (failure !== null && hasStored) PARTLY_EMITTED.add(row)
      if (failure !== null) throw failure.error
      if (isLate) context.late(row)
    }
  }
}
