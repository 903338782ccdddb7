import { getOrInsert } from '@millrace/base'
import {
  calendarDate,
  epochDays,
  isValidDate,
  narrowInteger,
  parseUtcOffset,
  QUARTER_MS,
  zoneOffset,
} from '@millrace/connect'

/** A point in time to the nanosecond. */
export interface Instant {
  /** Milliseconds since 1970. */
  readonly ms: number
  /** The nanoseconds within that millisecond. */
  readonly nanos: number
}

const DAY_MS = 86_400_000
/**
 * Times at or beyond this value are infinity. Sources encode it as an extreme 64-bit value, or as Java's equivalent.
 */
const INFINITY_MS = 9.223372e18
const INFINITY_DAYS = 2_146_033_979
/** The latest time that a `Date` can represent. */
const MAX_MS = 8.64e15
const MAX_INT64 = 2n ** 63n - 1n
/** The infinities of PostgreSQL's Java driver, which Debezium may write unchanged for any unit. */
const JAVA_INFINITIES: readonly bigint[] = [9_223_372_036_825_200_000n, -9_223_372_036_832_400_000n]

/** Converts a count of units since the epoch to an instant. `perMs` is the number of units per millisecond. */
export function fromEpochUnits(units: number | bigint, perMs: 1 | 1_000 | 1_000_000): Instant {
  if (typeof units === 'number' && perMs === 1) return { ms: Math.floor(units), nanos: 0 }
  if (typeof units === 'number' && Number.isSafeInteger(units)) {
    const ms = Math.floor(units / perMs)
    return { ms, nanos: (units - ms * perMs) * (1_000_000 / perMs) }
  }
  const [all, per] = [BigInt(units), BigInt(perMs)]
  if (all >= MAX_INT64 || all <= -MAX_INT64 || JAVA_INFINITIES.includes(all)) return { ms: Number(all), nanos: 0 }
  const rest = ((all % per) + per) % per
  return { ms: Number((all - rest) / per), nanos: Number(rest) * (1_000_000 / perMs) }
}

/** Converts an instant to whole units since the epoch. `perMs` is the number of units per millisecond. */
export function toEpochUnits({ ms, nanos }: Instant, perMs: 1 | 1_000 | 1_000_000): number | bigint {
  if (perMs === 1 && Number.isSafeInteger(ms)) return ms
  return narrowInteger(BigInt(ms) * BigInt(perMs) + BigInt(Math.floor(nanos / (1_000_000 / perMs))))
}

/** Whether an instant is so far away that a `number` has rounded its milliseconds, but is not infinity. */
export function isRounded({ ms }: Instant): boolean {
  return Math.abs(ms) > Number.MAX_SAFE_INTEGER && Math.abs(ms) < INFINITY_MS
}

/** Caches the most recently formatted date. Most times in a batch are from the same day, and `toISOString` is slow. */
const lastDay = { days: Number.NaN, date: '', era: '' }

/** Formats an instant as a local time in `zone`, such as `2024-02-12 10:11:12.123456`. */
export function dateTimeText({ ms, nanos }: Instant, zone = 'UTC'): string {
  if (Math.abs(ms) >= INFINITY_MS) return ms > 0 ? 'infinity' : '-infinity'
  const local = ms + offsetMs(zone, ms)
  const days = Math.floor(local / DAY_MS)
  if (days !== lastDay.days) {
    const [date, era = ''] = dateText(days).split(' ')
    Object.assign(lastDay, { days, date, era })
  }
  const { date, era } = lastDay
  return `${date} ${clockText(local - days * DAY_MS, nanos)}${era && ` ${era}`}`
}

function clockText(ms: number, nanos: number): string {
  const seconds = Math.floor(ms / 1_000)
  const two = (value: number): string => (value < 10 ? `0${value}` : String(value))
  const clock = `${two(Math.floor(seconds / 3_600))}:${two(Math.floor(seconds / 60) % 60)}:${two(seconds % 60)}`
  const more = nanos === 0 ? '' : String(nanos).padStart(6, '0').replace(/0+$/, '')
  return `${clock}.${String((ms % 1_000) + 1_000).slice(1)}${more}`
}

export function dateText(days: number): string {
  if (Math.abs(days) >= INFINITY_DAYS) return days > 0 ? 'infinity' : '-infinity'
  const { year, rest } = calendarDate(days)
  const text = String(year > 0 ? year : 1 - year).padStart(4, '0') + rest
  return year > 0 ? text : `${text} BC`
}

/** Formats a time since midnight, such as `10:11:12.123456`. As in MySQL, it may be negative or exceed one day. */
export function timeText({ ms, nanos }: Instant): string {
  if (ms >= 0) return clockText(ms, nanos)
  return `-${nanos === 0 ? clockText(-ms, 0) : clockText(-ms - 1, 1_000_000 - nanos)}`
}

const DATE_TIME =
  /^([+-]?\d{4,})-(\d\d)-(\d\d)(?:[T ](\d\d):(\d\d)(?::(\d\d)(?:\.(\d{1,9})\d*)?)?)?\s*(Z|[+-]\d\d(?::?\d\d){0,2})?( BC)?$/i

/**
 * Parses a date with an optional time, in database or ISO 8601 format. ISO 8601 has a year 0 and negative years. Text
 * without a UTC offset is a local time in `zone`. Returns null for other text and for dates that do not exist.
 */
export function parseDateTime(text: string, zone = 'UTC'): Instant | null {
  if (text === 'infinity') return { ms: 9223372036825200000, nanos: 0 }
  if (text === '-infinity') return { ms: -9223372036832400000, nanos: 0 }
  const found = DATE_TIME.exec(text)
  if (found === null) return null
  const [, year, month, day, hour = 0, minute = 0, second = 0, fraction = '', offset, era] = found
  const ofEra = era === undefined ? Number(year) : 1 - Number(year)
  if (!isValidDate(ofEra, Number(month), Number(day))) return null
  const digits = fraction.padEnd(9, '0')
  const dayMs = epochDays(ofEra, Number(month), Number(day)) * DAY_MS
  const clock = dayMs + Number(hour) * 3_600_000 + Number(minute) * 60_000 + Number(second) * 1_000
  const local = clock + Number(digits.slice(0, 3))
  const ahead = offset === undefined ? localOffsetMs(zone, local) : parseUtcOffset(offset)
  return { ms: local - ahead, nanos: Number(digits.slice(3)) }
}

/** Whether a date-time string includes a UTC offset, and so denotes an instant. */
export function hasOffset(text: string): boolean {
  return /\d\d:\d\d.*(?:Z|[+-]\d\d(?::?\d\d)*)$/i.test(text)
}

/**
 * Returns the zone's UTC offset at a local time. If that time occurs twice because daylight saving time ends, the first
 * occurrence is used.
 */
function localOffsetMs(zone: string, localMs: number): number {
  if (zone === 'UTC') return 0
  const before = offsetMs(zone, localMs - DAY_MS)
  return offsetMs(zone, localMs - before) === before
    ? before
    : offsetMs(zone, localMs - offsetMs(zone, localMs + DAY_MS))
}

/**
 * Returns the earliest local time that a new row can still get as its timestamp. This is normally `now`. During the
 * last hour of daylight saving time it is the start of that hour, because the clocks will go back and the hour will
 * repeat.
 */
export function settledUntil(now: Instant, zone: string): Instant {
  const offset = offsetMs(zone, now.ms)
  const repeatedMs = offset - offsetMs(zone, now.ms + DAY_MS)
  for (let ms = Math.ceil(now.ms / QUARTER_MS) * QUARTER_MS; ms <= now.ms + repeatedMs; ms += QUARTER_MS)
    if (offsetMs(zone, ms) !== offset) return { ms: ms - repeatedMs, nanos: 0 }
  return now
}

const zones = new Map<string, (utcMs: number) => number>()

/** The UTC offset of a zone. Throws `RangeError` if there is no such zone. */
export function offsetMs(zone: string, ms: number): number {
  if (zone === 'UTC') return 0
  return getOrInsert(zones, zone, () => zoneOffset(zone))(Math.min(Math.max(ms, -MAX_MS), MAX_MS))
}
