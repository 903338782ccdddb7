const LAST_MS = Date.UTC(9999, 11, 31, 23, 59, 59, 999)
/** The length of a timestamp such as `2026-01-31 12:00:00.000`. */
const MS_LENGTH = 23

/** Formats a timestamp for the `time` column, in UTC: 2026-01-31 12:00:00.000. Returns null if it is invalid. */
export function sqlTime(ms: number): string | null {
  if (!(ms >= 0 && ms <= LAST_MS)) return null
  return new Date(ms).toISOString().slice(0, MS_LENGTH).replace('T', ' ')
}

const TIME =
  /^(\d{4}-(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01]))(?:[ Tt]([01]\d|2[0-3])(?::([0-5]\d)(?::([0-5]\d)(?:\.(\d{1,12}))?)?)? ?(?:[Zz]|UTC|([+-])([01]\d)(?::?([0-5]\d))?)?)?$/

/**
 * Converts an SQLite or ISO 8601 time to a key that sorts chronologically. The key has the `sqlTime` format, followed
 * by any sub-millisecond digits. The zone defaults to UTC, and the time of day to midnight. Returns null for other
 * text, and for invalid dates such as 2026-02-30.
 */
export function timeKey(text: string): string | null {
  const match = text[4] === '-' ? TIME.exec(text) : null
  if (match === null) return null
  const [, day = '', hour = '00', minute = '00', second = '00', digits = '', sign, hours = '0', minutes = '0'] = match
  const date = Number(day.slice(8))
  if (date > 28 && new Date(day).getUTCDate() !== date) return null
  const fraction = digits.length === 3 ? digits : digits.replace(/0+$/, '').padEnd(3, '0')
  const aheadMs = (sign === '-' ? -60_000 : 60_000) * (60 * Number(hours) + Number(minutes))
  if (aheadMs === 0) return `${day} ${hour}:${minute}:${second}.${fraction}`
  const utc = new Date(Date.parse(`${day}T${hour}:${minute}:${second}Z`) - aheadMs).toISOString()
  return utc[4] === '-' ? `${utc.slice(0, 10)} ${utc.slice(11, 19)}.${fraction}` : null
}

/**
 * Converts a time in any format that `timeKey` accepts to epoch milliseconds, or returns NaN. Sub-millisecond digits
 * add 0.5, which places the time between the two adjacent milliseconds.
 */
export function parseTime(text: string): number {
  const key = timeKey(text)
  if (key === null) return Number.NaN
  return Date.parse(`${key.slice(0, MS_LENGTH).replace(' ', 'T')}Z`) + (key.length > MS_LENGTH ? 0.5 : 0)
}
