/** A point in time to the nanosecond. */
export interface Instant {
  /** Milliseconds since 1970. */
  readonly ms: number
  /** The nanoseconds after this millisecond. */
  readonly nanos: number
}

const DAY_MS = 86_400_000
/** Sources write the extreme 64-bit values for infinity, in their unit, or what Java makes of it. Databases have no later times of their own. */
const INFINITY_MS = 9_223_372_036_854_776
const INFINITY_DAYS = 2_146_033_979
/** What `Date` can hold. */
const MAX_MS = 8.64e15

/** The moment so many units after 1970, where `perMs` units are a millisecond. */
export function fromEpochUnits(units: number | bigint, perMs: 1 | 1_000 | 1_000_000): Instant {
  if (typeof units === 'number' && perMs === 1) return { ms: Math.floor(units), nanos: 0 }
  if (typeof units === 'number' && Number.isSafeInteger(units)) {
    const ms = Math.floor(units / perMs)
    return { ms, nanos: (units - ms * perMs) * (1_000_000 / perMs) }
  }
  const [all, per] = [BigInt(units), BigInt(perMs)]
  const rest = ((all % per) + per) % per
  return { ms: Number((all - rest) / per), nanos: Number(rest) * (1_000_000 / perMs) }
}

/** The number of complete units since 1970. */
export function toEpochUnits({ ms, nanos }: Instant, perMs: 1 | 1_000 | 1_000_000): number | bigint {
  if (perMs === 1 && Number.isSafeInteger(ms)) return ms
  const units = BigInt(ms) * BigInt(perMs) + BigInt(Math.floor(nanos / (1_000_000 / perMs)))
  return Number.isSafeInteger(Number(units)) ? Number(units) : units
}

/** Caches the day of the last text. Most times of a batch are from the same day, and `toISOString` is slow. */
const lastDay = { days: Number.NaN, text: '' }

/** `2024-02-12 10:11:12.123456`: the moment as a local time in the zone. */
export function dateTimeText({ ms, nanos }: Instant, zone = 'UTC'): string {
  if (Math.abs(ms) >= INFINITY_MS) return ms > 0 ? 'infinity' : '-infinity'
  const local = ms + offsetMs(zone, ms)
  const days = Math.floor(local / DAY_MS)
  if (days !== lastDay.days) Object.assign(lastDay, { days, text: dateText(days) })
  const [date, era = ''] = lastDay.text.split(' ')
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
  // The calendar repeats after an era of 400 years. `Date` ends before the dates of some databases do.
  const eras = Math.floor(days / ERA_DAYS)
  const date = new Date((days - eras * ERA_DAYS) * DAY_MS)
  const year = date.getUTCFullYear() + eras * 400
  const text = `${String(year > 0 ? year : 1 - year).padStart(4, '0')}${date.toISOString().slice(4, 10)}`
  return year > 0 ? text : `${text} BC`
}

const ERA_DAYS = 146_097

/** More than MySQL's longest time, 838:59:59. */
const LONG_TIME_MS = 839 * 3_600_000

/** `10:11:12.123456` for the time since midnight. As MySQL has them, it may be negative or longer than a day. */
export function timeText(time: Instant): string {
  const { ms, nanos } = time
  // Some applications write a full timestamp, of which only the time of day is used.
  if (Math.abs(ms) >= LONG_TIME_MS) return dateTimeText(time).slice(11)
  if (ms >= 0) return clockText(ms, nanos)
  return `-${nanos === 0 ? clockText(-ms, 0) : clockText(-ms - 1, 1_000_000 - nanos)}`
}

const DATE_TIME =
  /^([+-]?\d{4,})-(\d\d)-(\d\d)(?:[T ](\d\d):(\d\d)(?::(\d\d)(?:\.(\d{1,9})\d*)?)?)?\s*(Z|[+-]\d\d(?::?\d\d){0,2})?( BC)?$/i

/**
 * Reads a date with or without a time, as databases and ISO 8601 write it: the latter has a year 0, and negative ones before it. Text without an offset is a local time in `zone`. Null if it is something
 * else, or a day that does not exist.
 */
export function parseDateTime(text: string, zone = 'UTC'): Instant | null {
  if (text === 'infinity') return { ms: 9223372036825200000, nanos: 0 }
  if (text === '-infinity') return { ms: -9223372036832400000, nanos: 0 }
  const found = DATE_TIME.exec(text)
  if (found === null) return null
  const [, year, month, day, hour = 0, minute = 0, second = 0, fraction = '', offset, era] = found
  const ofEra = era === undefined ? Number(year) : 1 - Number(year)
  const eras = Math.floor(ofEra / 400)
  const date = new Date(0)
  date.setUTCFullYear(ofEra - eras * 400, Number(month) - 1, Number(day))
  if (date.getUTCDate() !== Number(day)) return null
  const digits = fraction.padEnd(9, '0')
  const dayMs = date.getTime() + eras * ERA_DAYS * DAY_MS
  const clock = dayMs + Number(hour) * 3_600_000 + Number(minute) * 60_000 + Number(second) * 1_000
  const local = clock + Number(digits.slice(0, 3))
  return { ms: local - resolveOffset(offset, local, zone), nanos: Number(digits.slice(3)) }
}

/** Whether text that `parseDateTime` can read names an offset from UTC, so that it is the same moment everywhere. */
export function hasOffset(text: string): boolean {
  return /\d\d:\d\d.*(?:Z|[+-]\d\d(?::?\d\d)*)$/i.test(text)
}

function resolveOffset(offset: string | undefined, localMs: number, zone: string): number {
  if (offset === undefined) return localOffsetMs(zone, localMs)
  if (offset.toUpperCase() === 'Z') return 0
  const [hours = '0', minutes = '0', seconds = '0'] = offset.slice(1).match(/\d\d/g) ?? []
  const ms = (Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds)) * 1_000
  return offset.startsWith('-') ? -ms : ms
}

/** The offset that applies at this local time. An ambiguous time at the end of daylight saving time resolves to the earlier one. */
function localOffsetMs(zone: string, localMs: number): number {
  if (zone === 'UTC') return 0
  const before = offsetMs(zone, localMs - DAY_MS)
  return offsetMs(zone, localMs - before) === before
    ? before
    : offsetMs(zone, localMs - offsetMs(zone, localMs + DAY_MS))
}

/**
 * Returns the instant before which no local time will occur again. That is `now`, except in the hour that the end of
 * daylight saving time is about to repeat, where it is the start of that hour.
 */
export function settledUntil(now: Instant, zone: string): Instant {
  const offset = offsetMs(zone, now.ms)
  const repeatedMs = offset - offsetMs(zone, now.ms + DAY_MS)
  for (let ms = Math.ceil(now.ms / QUARTER_MS) * QUARTER_MS; ms <= now.ms + repeatedMs; ms += QUARTER_MS)
    if (offsetMs(zone, ms) !== offset) return { ms: ms - repeatedMs, nanos: 0 }
  return now
}

interface Clock {
  readonly format: Intl.DateTimeFormat
  /** Caches the last result: most records of a batch are from the same quarter of an hour, in which offsets do not change. */
  quarter: number
  offsetMs: number
}

const QUARTER_MS = 900_000
const clocks = new Map<string, Clock>()

/** The UTC offset of a zone. Throws `RangeError` if there is no such zone. */
export function offsetMs(zone: string, ms: number): number {
  if (zone === 'UTC') return 0
  const known = clocks.get(zone)
  const clock = known ?? {
    format: new Intl.DateTimeFormat('en', { timeZone: zone, timeZoneName: 'longOffset' }),
    quarter: Number.NaN,
    offsetMs: 0,
  }
  if (known === undefined) clocks.set(zone, clock)
  const quarter = Math.floor(Math.min(Math.max(ms, -MAX_MS), MAX_MS) / QUARTER_MS)
  if (quarter !== clock.quarter) {
    // The text ends with the offset, such as GMT-05:00. For UTC it is only GMT.
    clock.offsetMs = resolveOffset(/GMT(.+)$/.exec(clock.format.format(quarter * QUARTER_MS))?.[1] ?? 'Z', 0, zone)
    clock.quarter = quarter
  }
  return clock.offsetMs
}
