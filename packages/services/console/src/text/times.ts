import { durationIn } from '@millrace/base'

const SECOND = 1_000
const MINUTE = 60 * SECOND
const HOUR = 60 * MINUTE
const DAY = 24 * HOUR
const UNITS = [
  [DAY, 'days'],
  [HOUR, 'h'],
  [MINUTE, 'min'],
  [SECOND, 's'],
] as const

/** The time of a day in UTC: `14:32:10`. */
export function timeText(ms: number): string {
  return isTime(ms) ? new Date(ms).toISOString().slice(11, 19) : 'unknown'
}

/** A moment in UTC to the millisecond, as records have it: `14:32:10.118`. */
export function preciseTimeText(ms: number): string {
  return isTime(ms) ? new Date(ms).toISOString().slice(11, 23) : 'unknown'
}

/** A moment in UTC as short as `nowMs` allows: the time today, the weekday within six days, and else the date. */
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

/** A date and time in UTC that can be typed into a form: `2026-12-23 14:00`. */
export function typedTime(ms: number): string {
  if (!isTime(ms)) return 'unknown'
  const text = new Date(ms).toISOString().slice(0, 19).replace('T', ' ')
  return text.endsWith(':00') ? text.slice(0, -3) : text
}

/** Reads what `typedTime` writes, with or without seconds and a zone; UTC without one. NaN for any other text. */
export function timeIn(text: string): number {
  const [, date = '', time = '00:00', zone = 'Z'] =
    /^\s*(\d{4}-\d{2}-\d{2})(?:[T ](\d{2}:\d{2}(?::\d{2}(?:\.\d+)?)?))?\s*(Z|[+-]\d{2}:?\d{2}|UTC)?\s*$/.exec(text) ??
    []
  const ms = Date.parse(`${date}T${time}${zone === 'UTC' ? 'Z' : zone}`)
  // 30 February would be read as 2 March.
  return new Date(Date.parse(`${date}T00:00Z`)).getUTCDate() === Number(date.slice(8)) ? ms : Number.NaN
}

const MAX_CHARACTERS = 100
const TIME_OF_DAY = /^\s*\d{1,2}:\d{2}(?::\d{2}(?:\.\d+)?)?\s*$/

/** Reads a time as people type it: like `timeIn`, a time of today such as `14:00`, or a distance such as `2 h ago`. NaN for any other text. */
export function momentIn(text: string, nowMs: number): number {
  // Nobody types more, and to look for a distance in a long text takes long.
  if (text.length > MAX_CHARACTERS) return Number.NaN
  const distance = durationIn(text.replace(/\s+ago\s*$/i, ''))
  if (!Number.isNaN(distance)) return isTime(nowMs - distance) ? nowMs - distance : Number.NaN
  if (!TIME_OF_DAY.test(text)) return timeIn(text)
  const today = new Date(nowMs).toISOString().slice(0, 10)
  return timeIn(`${today} ${text.trim().replace(/^(\d):/, '0$1:')}`)
}

/** A duration with its two largest units: `33 min 29 s`, `4 min`, `0.7 s`. */
export function durationText(ms: number): string {
  if (ms < 10 * SECOND) return `${Number((ms / SECOND).toFixed(1))} s`
  const at = UNITS.findIndex(([unit]) => ms >= unit)
  const parts = UNITS.slice(at, at + 2).map(([unit, name], index) => {
    const whole = index === 0 ? Math.floor(ms / unit) : Math.floor((ms % (UNITS[at]?.[0] ?? 1)) / unit)
    return whole === 0 ? '' : `${whole} ${whole === 1 && unit === DAY ? 'day' : name}`
  })
  return parts.filter((part) => part !== '').join(' ')
}

/** A moment as programs write it; null for one that no calendar has, which a record can have all the same. */
export function isoTime(ms: number): string | null {
  return ms >= 0 && isTime(ms) ? new Date(ms).toISOString() : null
}

function isTime(ms: number): boolean {
  return !Number.isNaN(new Date(ms).getTime())
}
