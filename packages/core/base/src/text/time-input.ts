// Parses the times that users enter in commands and in the console.
import { parseDuration } from './durations.ts'
import { dateText, isTime } from './times.ts'

/** The input length limit. Valid times are never longer, and matching a long string is slow. */
const MAX_CHARACTERS = 100
const MONTHS = ['jan', 'feb', 'mar', 'apr', 'may', 'jun', 'jul', 'aug', 'sep', 'oct', 'nov', 'dec']

const YEAR = String.raw`(?<year>\d{4})`
const MONTH = `(?<month>${MONTHS.join('|')})`
const DAY = String.raw`(?<day>\d\d?)`
const WEEKDAY = '(?:(?:mon|tue|wed|thu|fri|sat|sun),? )?'
const CLOCK = String.raw`(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d)(?:[.,](?<fraction>\d+))?)?`
const OFFSET = String.raw`(?<offsetHours>[+-]\d\d)(?::?(?<offsetMinutes>\d\d))?`
/**
 * Matches an optional time zone. Abbreviations such as CST are ambiguous, so they are accepted only after a numeric
 * offset.
 */
const ZONE = String.raw`(?<zone> ?(?:z|utc|gmt|(?:utc|gmt)?${OFFSET}(?: [a-z]{3,5}| \(.+\)|\[.+\])?))?`

const SPELLINGS = [
  // ISO 8601, databases and Log4j. The lookahead keeps the `-12` in 2026-01-31-12 from being read as a UTC offset.
  String.raw`${YEAR}[-/](?<month>\d\d)[-/](?<day>\d\d)(?!-\d\d$)(?:[t ]${CLOCK})?${ZONE}`,
  // 20260131120000 and 20260131T120000Z
  String.raw`(?=19|20)${YEAR}(?<month>\d\d)(?<day>\d\d)[t_ -]?(?<hour>\d\d)(?<minute>\d\d)(?<second>\d\d)?${ZONE}`,
  // HTTP headers and access logs
  `${WEEKDAY}${DAY}[ /-]${MONTH}[ /-]${YEAR}(?:[ :]${CLOCK}${ZONE})?`,
  // JavaScript and Kibana
  `${WEEKDAY}${MONTH} ${DAY},? ${YEAR}(?: (?:@ )?${CLOCK}${ZONE})?`,
  // date(1) and Java
  `${WEEKDAY}${MONTH} ${DAY} ${CLOCK}${ZONE} ${YEAR}`,
].map((pattern) => new RegExp(`^${pattern}$`))

/**
 * The range of numbers that are accepted as epoch milliseconds. A number outside it is more likely a record offset, a
 * date without separators, or a time in another unit.
 */
const PLAUSIBLE_MS = { min: Date.UTC(1990, 0), max: 1e13 }

type DefaultZone = 'UTC' | 'local'

/**
 * Parses a point in time, and returns it as epoch milliseconds. The text may be a date with an optional time, a number
 * of epoch milliseconds, or `@` followed by epoch seconds. `defaultZone` applies if the text has no zone. Returns NaN
 * for other or ambiguous text, and for days that do not exist.
 */
export function parseDateTime(text: string, defaultZone: DefaultZone = 'UTC'): number {
  if (text.length > MAX_CHARACTERS) return Number.NaN
  const plain = text
    .trim()
    .toLowerCase()
    .replaceAll(/\s+/g, ' ')
    .replace(/^\[(.*)\]$/, '$1')
  for (const spelling of SPELLINGS) {
    const parts = spelling.exec(plain)?.groups
    if (parts !== undefined) return fromParts(parts, defaultZone)
  }
  if (!/^(?:\d+|@\d+(?:\.\d+)?)$/.test(plain)) return Number.NaN
  const ms = plain.startsWith('@') ? Math.floor(Number(`${plain.slice(1)}e3`)) : Number(plain)
  return ms === 0 || (ms >= PLAUSIBLE_MS.min && ms < PLAUSIBLE_MS.max) ? ms : Number.NaN
}

function fromParts(parts: Readonly<Record<string, string | undefined>>, defaultZone: DefaultZone): number {
  const {
    year,
    month = '',
    day,
    hour,
    minute,
    second,
    fraction = '0',
    zone,
    offsetHours = '+00',
    offsetMinutes,
  } = parts
  const two = (part: string | number = 0): string => String(part).padStart(2, '0')
  const date = `${year}-${two(MONTHS.indexOf(month) + 1 || month)}-${two(day)}`
  // Reject days that do not exist, since `Date.parse` rolls 30 February over into March.
  if (new Date(`${date}T00:00Z`).getUTCDate() !== Number(day)) return Number.NaN
  const offset = zone === undefined && defaultZone === 'local' ? '' : `${offsetHours}:${two(offsetMinutes)}`
  return Date.parse(`${date}T${two(hour)}:${two(minute)}:${two(second)}.${fraction}${offset}`)
}

/**
 * Like `parseDateTime`, but also accepts a time of day (`14:00`, meaning today) and a relative time (`2 h ago`, `2h`).
 */
export function parseTimeInput(text: string, nowMs: number): number {
  if (text.length > MAX_CHARACTERS) return Number.NaN
  const distance = parseDuration(text.replace(/\s+ago\s*$/i, ''))
  if (!Number.isNaN(distance)) return isTime(nowMs - distance) ? nowMs - distance : Number.NaN
  return parseDateTime(/^\s*\d\d?:[\d:.]+\s*$/.test(text) ? `${dateText(nowMs)} ${text}` : text)
}
