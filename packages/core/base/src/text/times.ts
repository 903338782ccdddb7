const DAY = 86_400_000

/** Formats the time of day in UTC: `14:32:10`. */
export function timeText(ms: number): string {
  return isTime(ms) ? new Date(ms).toISOString().slice(11, 19) : 'unknown'
}

/** Formats the time of day in UTC with milliseconds, for record timestamps: `14:32:10.118`. */
export function preciseTimeText(ms: number): string {
  return isTime(ms) ? new Date(ms).toISOString().slice(11, 23) : 'unknown'
}

/**
 * Formats a timestamp briefly, in UTC. A timestamp from today shows only the time, one within six days shows the
 * weekday and time, and any other shows the date.
 */
export function momentText(ms: number, nowMs: number): string {
  if (!isTime(ms)) return 'unknown'
  const date = new Date(ms)
  const time = date.toISOString().slice(11, 16)
  if (Math.floor(ms / DAY) === Math.floor(nowMs / DAY)) return time
  const part = (options: Intl.DateTimeFormatOptions): string =>
    date.toLocaleString('en-GB', { ...options, timeZone: 'UTC' })
  if (Math.abs(nowMs - ms) < 6 * DAY) return `${part({ weekday: 'short' })} ${time}`
  const isThisYear = date.getUTCFullYear() === new Date(nowMs).getUTCFullYear()
  return part({ day: 'numeric', month: 'short', ...(isThisYear ? {} : { year: 'numeric' }) })
}

/** A day in UTC: `Wednesday, 23 December 2026`. */
export function dayText(ms: number): string {
  if (!isTime(ms)) return 'Unknown time'
  return new Date(ms).toLocaleDateString('en-GB', { dateStyle: 'full', timeZone: 'UTC' }).replace(/^(\w+) /, '$1, ')
}

/** A date in UTC: `2027-01-16`. */
export function dateText(ms: number): string {
  return isTime(ms) ? new Date(ms).toISOString().slice(0, 10) : 'unknown'
}

/** A date and time in UTC that can be typed into a form: `2026-12-23 14:00`. */
export function formatTimeInput(ms: number): string {
  if (!isTime(ms)) return 'unknown'
  const text = new Date(ms).toISOString().slice(0, 19).replace('T', ' ')
  return text.endsWith(':00') ? text.slice(0, -3) : text
}

/** Formats a timestamp in the local time zone, with its offset: 2026-01-31T12:00:00+01:00. */
export function localText(time: number): string {
  const minutes = -new Date(time).getTimezoneOffset()
  const two = (value: number): string => String(Math.trunc(Math.abs(value))).padStart(2, '0')
  const zone = minutes === 0 ? 'Z' : `${minutes < 0 ? '-' : '+'}${two(minutes / 60)}:${two(minutes % 60)}`
  return `${new Date(time + minutes * 60_000).toISOString().replace(/(\.000)?Z$/, '')}${zone}`
}

/**
 * Formats a timestamp as ISO 8601. Returns null if the timestamp is out of range, which can happen with record
 * timestamps.
 */
export function isoTime(ms: number): string | null {
  return ms >= 0 && isTime(ms) ? new Date(ms).toISOString() : null
}

/** Whether a `Date` can hold this timestamp. */
export function isTime(ms: number): boolean {
  return !Number.isNaN(new Date(ms).getTime())
}
