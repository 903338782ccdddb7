import type { StepContext } from '../task/step-context.ts'
import type { OnTimer } from '../task/timers.ts'

export interface Closing {
  readonly timers: string
  /** It has closed, by the watermark or by the clock. It can be called again. `isPast` indicates whether `onPast` is called next. */
  readonly onEnd: (end: number, key: unknown, isPast: boolean) => void
  /** The watermark has passed it, so no record can belong to it any more. */
  readonly onPast: (end: number, key: unknown) => void
}

/**
 * Timers for anything that has an end time. Returns the function that sets them. On an idle topic, the clock closes what has records. The state that is
 * needed to recognise or join further records is kept until `onPast`.
 *
 * The mark of a timer is the index of the grace period with which it was stored. If that is not the longest one, it fires early, and is set again.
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
