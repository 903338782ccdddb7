import type { StepContext } from '../task/step-context.ts'
import type { OnTimer } from '../task/timers.ts'

export interface Closing {
  readonly timers: string
  /**
   * Called, possibly more than once, when the watermark or the clock closes a window. `isPast` is true if `onPast`
   * follows immediately.
   */
  readonly onEnd: (end: number, key: unknown, isPast: boolean) => void
  /** Called when the watermark has passed the window's end, so that no more records can belong to it. */
  readonly onPast: (end: number, key: unknown) => void
}

/**
 * Returns a function that sets a timer for the end of a window. On an idle topic, the clock closes the window, but the
 * state needed to recognize or join further records is kept until `onPast`.
 *
 * Each timer's `mark` is the index of the grace period with which it was stored. A timer stored with a grace period
 * shorter than the longest fires early, and is then rescheduled.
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
