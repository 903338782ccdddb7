import type { StepContext } from '../task/step-context.ts'

export interface Closing {
  readonly timers: string
  readonly lateMs: number
  /** It has closed, by the watermark or by the clock. `isPast` indicates whether `onPast` is called next. */
  readonly onEnd: (end: number, key: unknown, isPast: boolean) => void
  /** The watermark has passed it, so no record can belong to it any more. */
  readonly onPast: (end: number, key: unknown) => void
}

/**
 * Timers for anything that has an end time and a grace period: they fire `lateMs` after the end, with the end time. Returns the function that sets them.
 *
 * On an idle topic, the clock closes what has records. The state that is needed to recognise or join further records is kept until `onPast`.
 *
 * A new application version can change `late`. So each stored timer has the index of the value with which it was set; otherwise it would be unknown which
 * window it belongs to.
 */
export function closingTimers(
  context: StepContext,
  { timers: store, lateMs, onEnd, onPast }: Closing,
): (end: number, key: unknown) => void {
  const { lates } = context
  const present = Math.max(0, lates.indexOf(lateMs))
  const endOf = (time: number, late: number): number => time - (lates[late] ?? lateMs)
  const past = context.timers(
    store,
    (time, key, late) => {
      const end = endOf(time, late)
      if (end + lateMs > time) past.set(end + lateMs, key, present)
      else onPast(end, key)
    },
    'records',
  )
  const ending = context.timers(store, (time, key, late) => {
    const end = endOf(time, late)
    if (end + lateMs > time) return ending.set(end + lateMs, key, present)
    const isPast = context.settledTime() >= end + lateMs
    try {
      onEnd(end, key, isPast)
    } finally {
      if (isPast) onPast(end, key)
      else past.set(end + lateMs, key, present)
    }
  })
  return (end, key) => ending.set(end + lateMs, key, present)
}
