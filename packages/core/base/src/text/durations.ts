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

/** A duration with its two largest units: `120 ms`, `2.5 s`, `33 min 29 s`, `1 day 2 h`. */
export function durationText(ms: number): string {
  if (ms > 0 && ms < SECOND - 0.5) return `${Math.max(1, Math.round(ms))} ms`
  if (ms < 10 * SECOND) return `${Number((ms / SECOND).toFixed(1))} s`
  const at = UNITS.findIndex(([unit]) => ms >= unit)
  const parts = UNITS.slice(at, at + 2).map(([unit, name], index) => {
    const whole = Math.floor((index === 0 ? ms : ms % (UNITS[at]?.[0] ?? 1)) / unit)
    return whole === 0 ? '' : `${whole} ${whole === 1 && unit === DAY ? 'day' : name}`
  })
  return parts.filter((part) => part !== '').join(' ')
}

/**
 * Like `durationText`, but rounded to one unit: `48 s`, `33 min`, `5 h`, `3 days`. Use it for messages that should not
 * change every second.
 */
export function roundedDurationText(ms: number): string {
  const unit = ms < 90 * SECOND ? SECOND : ms < 90 * MINUTE ? MINUTE : ms < 2 * DAY ? HOUR : DAY
  return durationText(Math.round(ms / unit) * unit)
}

/** Elapsed time as a stopwatch shows it: `1:02:03`, or `2:03` within the first hour. */
export function stopwatchText(ms: number): string {
  const two = (unit: number): string => String(Math.floor(ms / unit) % 60).padStart(2, '0')
  return `${ms < HOUR ? Math.floor(ms / MINUTE) : `${Math.floor(ms / HOUR)}:${two(MINUTE)}`}:${two(SECOND)}`
}

const LITERAL_UNITS: Readonly<Record<string, number>> = { ms: 1, s: SECOND, m: MINUTE, h: HOUR, d: DAY }

/**
 * Formats a duration as the shortest exact literal: 90000 becomes `90s`. The format must not change, because streams
 * applications store it in their topology descriptions.
 */
export function durationLiteral(ms: number): string {
  if (ms === 0) return '0s'
  const [unit, size] = Object.entries(LITERAL_UNITS).findLast(([, size]) => ms % size === 0) ?? ['ms', 1]
  return `${ms / size}${unit}`
}

/**
 * Parses one number with its unit, such as `500ms` or `1.5h`, into milliseconds, without rounding. Returns NaN for any
 * other text.
 */
export function parseDurationLiteral(text: string): number {
  const [, count, unit = ''] = /^(\d+(?:\.\d+)?)([a-z]+)$/.exec(text) ?? []
  return Number(count) * (LITERAL_UNITS[unit] ?? Number.NaN)
}

const DURATION = /^P(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$/

/** Parses a duration such as P1DT2H30M into milliseconds. Returns NaN for any other text. */
export function isoDuration(text: string): number {
  const match = DURATION.exec(text.toUpperCase())
  const given = match?.slice(1).some((part) => part !== undefined) === true
  if (!given || /T$/i.test(text)) return Number.NaN
  const [days = 0, hours = 0, minutes = 0, seconds = 0] = (match as readonly (string | undefined)[])
    .slice(1)
    .map((part) => Number(part ?? 0))
  return Math.round((((days * 24 + hours) * 60 + minutes) * 60 + seconds) * 1_000)
}

const UNIT_MS = [
  [/^(ms|millis(econds?)?)$/, 1],
  [/^(s|secs?|seconds?)$/, SECOND],
  [/^(m|mins?|minutes?)$/, MINUTE],
  [/^(h|hours?)$/, HOUR],
  [/^(d|days?)$/, DAY],
  [/^(w|weeks?)$/, 7 * DAY],
] as const

/**
 * Whether a duration uses the unit `M` ambiguously: many tools read `M` as months rather than minutes. An `M` that
 * follows a number of hours, as in `1H30M`, clearly means minutes.
 */
export function mayMeanMonths(text: string): boolean {
  return /^\s*\d[^hH]*?(?<![a-zA-Z])M(?![a-zA-Z])/.test(text)
}

/**
 * Parses a duration such as `3d`, `90 minutes`, `1h 30m` or an ISO 8601 duration into milliseconds. Returns NaN for
 * invalid or ambiguous text.
 */
export function parseDuration(text: string): number {
  if (mayMeanMonths(text)) return Number.NaN
  const written = text.trim().toLowerCase()
  const parts = [...written.matchAll(/(\d+(?:\.\d+)?)\s*([a-z]+)\s*/gy)]
  if (parts.length === 0 || parts.map(([part]) => part).join('') !== written) return isoDuration(text)
  return Math.round(
    parts.reduce((sum, [, count, unit = '']) => {
      const ms = UNIT_MS.find(([names]) => names.test(unit))?.[1] ?? Number.NaN
      return sum + Number(count) * ms
    }, 0),
  )
}
