// Finds the times in which a member read nothing although there were records to read.
import type { Handling } from '../orders/check-orders.ts'

type Reading = Pick<Handling, 'startedMs' | 'appendedMs'>

/** A period in which a member read nothing, in wall-clock milliseconds. */
export interface Pause {
  readonly fromMs: number
  readonly toMs: number
}

/** The shortest gap that counts as a pause. Shorter gaps are normal between fetches. */
const MIN_MS = 20
/** Records read within this time after a pause are assumed to have been waiting during the pause. */
const BURST_MS = 50

/**
 * Returns the periods in which a member read nothing although records were available. A pause starts at the previous
 * read or when the first waiting record was appended, whichever is later.
 */
export function findPauses(readings: readonly Reading[]): Pause[] {
  const pauses: Pause[] = []
  for (let at = 1; at < readings.length; at++) {
    const beforeMs = (readings[at - 1] as Reading).startedMs
    const toMs = (readings[at] as Reading).startedMs
    if (toMs - beforeMs < MIN_MS) continue
    let appendedMs = Infinity
    for (let next = at; next < readings.length && (readings[next] as Reading).startedMs <= toMs + BURST_MS; next++)
      appendedMs = Math.min(appendedMs, (readings[next] as Reading).appendedMs)
    const fromMs = Math.max(beforeMs, appendedMs)
    if (toMs - fromMs >= MIN_MS) pauses.push({ fromMs, toMs })
  }
  return pauses
}
