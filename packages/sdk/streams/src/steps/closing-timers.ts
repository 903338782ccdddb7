import type { StepContext } from '../task/step-context.ts'

export interface Closing {
  readonly timers: string
  readonly lateMs: number
  /** It is over, because event time or the clock says so. `isPast` tells whether `onPast` is called next. */
  readonly onEnd: (end: number, key: unknown, isPast: boolean) => void
  /** No record can belong to it any more, because records say so. */
  readonly onPast: (end: number, key: unknown) => void
}

/**
 * Timers for what ends at a time and then still waits for late records: they fire `lateMs` after it, with the time of the end. Returns the function that sets them.
 *
 * On a quiet topic, the clock ends what has records. What is needed to recognise or join the records that may still come stays until `onPast`.
 *
 * A new version of a program can choose another `late`. So each timer in the state has the number of the one with which it was set; otherwise nobody would know which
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
