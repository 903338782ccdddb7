import type { StepContext } from '../task/step-context.ts'
import type { OnTimer } from '../task/timers.ts'

export interface Closing {
  readonly timers: string
  /**
   * Called when a window closes, either because the watermark has reached its end or because enough real time has
   * passed on idle inputs. It may be called more than once. `isPast` is true if `onPast` will be called right
   * afterwards.
   */
  readonly onEnd: (end: number, key: unknown, isPast: boolean) => void
  /** Called when the watermark has passed the window's end, so that no more records can belong to it. */
  readonly onPast: (end: number, key: unknown) => void
}

/**
 * Returns a function that sets a timer for the end of a window. If the inputs are idle, real time can close the window
 * (`onEnd`) before the watermark passes it (`onPast`). The window's state is kept until `onPast`, because more records
 * for the window may still arrive.
 *
 * The grace period can change between application versions. A timer's `mark` is an index into `gracePeriods`, and
 * identifies the period that was used to set the timer. If a longer period now applies, the timer fires too early and
 * is postponed by the difference.
 */
export function closingTimers(
  context: StepContext,
  { timers: store, onEnd, onPast }: Closing,
): (end: number, key: unknown) => void {
  const longestMs = Math.max(...context.gracePeriods)
  const longest = context.gracePeriods.indexOf(longestMs)
  const close: OnTimer = (time, key, mark) => {
    const end = time + (longestMs - (context.gracePeriods[mark] ?? longestMs))
    if (end > time) return ending.set(end, key, longest)
    const isPast = context.safeWatermark() >= end
    try {
      onEnd(end, key, isPast)
    } finally {
      if (isPast) onPast(end, key)
      else past.set(end, key, longest)
    }
  }
  const ending = context.timers(store, close)
  const past = context.timers(store, close, 'records')
  return (end, key) => ending.set(end, key, longest)
}
