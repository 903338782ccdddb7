const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const NUMBERS = new Intl.NumberFormat('en-US')
const DAYS = ['Sunday', 'Monday', 'Tuesday', 'Wednesday', 'Thursday', 'Friday', 'Saturday']

/** `1 group`, `9,012 topics`. The plural ends in "s". */
export function countOf(count: number, what: string): string {
  return `${NUMBERS.format(count)} ${what}${count === 1 ? '' : 's'}`
}

/** `48 s`, `33 min`, `5 h`, `3 days`. */
export function durationText(ms: number): string {
  if (ms < 90_000) return `${Math.round(ms / 1_000)} s`
  if (ms < 90 * 60_000) return `${Math.round(ms / 60_000)} min`
  return ms < 2 * DAY_MS ? `${Math.round(ms / HOUR_MS)} h` : `${Math.round(ms / DAY_MS)} days`
}

/** When something will happen, by UTC: `today at about 17:00`, `tomorrow at about 03:00`, `on Thursday`, `on 2027-01-16`. */
export function futureText(atMs: number, nowMs: number): string {
  // A forecast to the minute would promise too much.
  const at = new Date(Math.round(atMs / HOUR_MS) * HOUR_MS)
  const days = Math.floor(at.getTime() / DAY_MS) - Math.floor(nowMs / DAY_MS)
  if (days <= 1) return `${days === 1 ? 'tomorrow' : 'today'} at about ${at.toISOString().slice(11, 16)}`
  return `on ${days < 7 ? DAYS[at.getUTCDay()] : dayText(at.getTime())}`
}

/** `2027-01-16`, by UTC. */
export function dayText(ms: number): string {
  return new Date(ms).toISOString().slice(0, 10)
}

/** `1`, `1 and 2`, `1, 2 and 3`. */
export function listText(items: readonly (string | number)[]): string {
  return items.length < 2 ? items.join('') : `${items.slice(0, -1).join(', ')} and ${items.at(-1)}`
}

const MAX_NAMES = 5

/** The first names, and `…` if there are more. */
export function someOf(names: readonly string[]): string {
  return `${names.slice(0, MAX_NAMES).join(', ')}${names.length > MAX_NAMES ? ', …' : ''}`
}
