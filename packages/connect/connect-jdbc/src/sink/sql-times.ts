import { type ReportLoss, type Schema, TIME_TYPES, TIMESTAMP, type TimeType } from '@millrace/connect'
import { type Column, RefusedError, type SqlValue } from '../database/database.ts'
import {
  dateText,
  dateTimeText,
  fromEpochUnits,
  hasOffset,
  type Instant,
  isRounded,
  parseDateTime,
  timeText,
} from '../times.ts'

export type Convert = (value: unknown) => SqlValue

export interface ConversionOptions {
  /** The time zone that the database assumes for timestamps without a zone. */
  readonly zone: string
  /** Whether the values come from a change event. */
  readonly isChangeEvent?: boolean
  readonly report?: ReportLoss
  /** The unit of numbers without a logical type, if the settings give it. */
  readonly timeUnit?: keyof typeof PER_MS | 'seconds' | null
}

const PER_MS = { milliseconds: 1, microseconds: 1_000, nanoseconds: 1_000_000 } as const
const DAY_MS = 86_400_000
const MIDNIGHT = /(?<=\d) 00:00:00(?:\.0+)?(?![\d.])/

/** Creates the conversion for dates, times and intervals. Returns null if neither the field nor the column has them. */
export function timeConversion(schema: Schema | null, column: Column, options: ConversionOptions): Convert | null {
  const convert = conversion(schema, column, options)
  return convert !== null && column.kind === 'date' ? dayConversion(convert) : convert
}

/**
 * Wraps a conversion for a date column, and strips the time of day if it is midnight. Any other time is left in place,
 * so that the range check notices that the column would lose it.
 */
function dayConversion(convert: Convert): Convert {
  return (value) => {
    const text = convert(value)
    return typeof text === 'string' ? text.replace(MIDNIGHT, '') : text
  }
}

function conversion(schema: Schema | null, column: Column, options: ConversionOptions): Convert | null {
  const time = TIME_TYPES.get(schema?.name)
  // Only Kafka Connect's timestamp is a moment. Debezium's are local times, which are counted as if they were in UTC.
  if (time !== undefined) return logicalTime(time, column, schema?.name === TIMESTAMP ? options.zone : 'UTC')
  // Debezium writes local date-times as if they were in UTC.
  if (schema?.name?.startsWith('io.debezium.time.Iso') === true) return (value) => isoText(String(value))
  if (column.kind === 'interval')
    return (value) => (typeof value === 'string' ? value : intervalText(value as number | bigint, column))
  if (!/^(date|time|timestamp|instant)$/.test(column.kind)) return null
  return schema === null || schema.type === 'string' ? plainTime(column, options) : numberOfTime(column, options)
}

/** Converts ISO 8601 text in UTC to the database format, which differs for years before 1 and after 9999. */
function isoText(text: string): string {
  const plain = text.replace('T', ' ').replace(/Z$/, '')
  if (!/^(?:[+-]\d|0000-)/.test(text)) return plain
  const [day = '', clock] = plain.split(' ')
  const midnight = parseDateTime(day)
  if (midnight === null) return plain
  const [date, era] = dateText(Math.round(midnight.ms / DAY_MS)).split(' ')
  return [date, clock, era].filter((part) => part !== undefined).join(' ')
}

function logicalTime({ of, perMs }: TimeType, column: Column, zone: string): Convert {
  // Numeric columns get the raw number. SQLite's JDBC driver and some existing tables store times this way.
  if (/^(integer|decimal|float)$/.test(column.kind)) return (value) => value as SqlValue
  if (of === 'date') return (value) => dateText(Number(value))
  if (of === 'time') return (value) => timeText(fromEpochUnits(value as number | bigint, perMs))
  const write = instantText(column, zone)
  return (value) => write(fromEpochUnits(value as number | bigint, perMs))
}

function instantText({ kind }: Column, zone: string): (instant: Instant) => string {
  return (instant) => {
    if (isRounded(instant))
      throw new RefusedError('A timestamp after the year 287395 would be rounded. Use text for it in the source.')
    return dateTimeText(instant, kind === 'instant' ? 'UTC' : zone)
  }
}

/**
 * Creates the conversion for time values without a logical type. A string with a UTC offset, such as
 * `2024-02-12T10:11:12Z`, is converted as an instant. Other strings are passed on for the database to parse.
 */
function plainTime(column: Column, options: ConversionOptions): Convert {
  const write = instantText(column, options.zone)
  const ofNumber = numberOfTime(column, options)
  const isUtc = column.kind === 'instant' || options.zone === 'UTC'
  return (value) => {
    if (typeof value === 'number' || typeof value === 'bigint') return ofNumber(value)
    const text = String(value)
    if (column.kind === 'time') return text.replace(/Z$/, '')
    const instant = parseDateTime(text)
    if (instant === null) return text
    if (hasOffset(text)) return isUtc && isRounded(instant) && text.endsWith('Z') ? isoText(text) : write(instant)
    if (text.endsWith('Z')) return isoText(text)
    if (column.kind === 'instant' && options.zone !== 'UTC' && text.includes(':'))
      options.report?.(
        'A timestamp without a UTC offset would be read as UTC, not in db.timezone. Use text with an offset.',
      )
    return text
  }
}

const WITH_UNIT =
  'Set time.unit, use Avro or JSON with schemas, which specify the unit, or send times as text, such as with time.precision.mode=isostring.'
const UNKNOWN_UNIT = `A number without a unit may not be milliseconds. ${WITH_UNIT}`

/** Just above MySQL's maximum TIME value, 838:59:59. */
const LONG_TIME_MS = 839 * 3_600_000
const YEAR_1973_MS = 1e11
const YEAR_2001_MS = 1e12
const YEAR_2200_MS = 7_258_118_400_000
const YEAR_10000_MS = 253_402_300_800_000

/**
 * Numbers without a logical type are treated as in Kafka Connect: days for a date, milliseconds for anything else. A
 * number is rejected if it cannot be milliseconds, and reported if it may as well be seconds or microseconds.
 */
function numberOfTime(column: Column, options: ConversionOptions): Convert {
  if (column.kind === 'date') return (value) => dateText(Number(value))
  const write = column.kind === 'time' ? timeText : instantText(column, options.zone)
  const { timeUnit = null } = options
  if (timeUnit === 'seconds') return (value) => write(fromEpochUnits(Math.round(Number(value) * 1000), 1))
  if (timeUnit !== null) return (value) => write(fromEpochUnits(value as number | bigint, PER_MS[timeUnit]))
  if (column.kind === 'time') return numberOfClock(column, options)
  // By default, change events have microseconds for columns that can hold them.
  const expectsMicros = options.isChangeEvent === true && (column.scale ?? 6) > 3
  return (value) => {
    const size = Math.abs(Number(value))
    if (!(size < YEAR_10000_MS)) throw notMilliseconds(value, column)
    if (size !== 0 && (expectsMicros || size < YEAR_1973_MS || size >= YEAR_2200_MS)) options.report?.(UNKNOWN_UNIT)
    return write(fromEpochUnits(Number(value), 1))
  }
}

function numberOfClock(column: Column, { isChangeEvent = false, report }: ConversionOptions): Convert {
  return (value) => {
    const ms = Number(value)
    // Some applications write a full timestamp, of which only the time of day is used.
    const isTimestamp = ms >= YEAR_2001_MS && ms < YEAR_2200_MS
    const isValid = isChangeEvent ? ms >= 0 && ms <= DAY_MS : isTimestamp || Math.abs(ms) < LONG_TIME_MS
    if (!isValid) throw notMilliseconds(value, column)
    if (ms !== 0) report?.(UNKNOWN_UNIT)
    return timeText(fromEpochUnits(isTimestamp ? ms % DAY_MS : ms, 1))
  }
}

function notMilliseconds(value: unknown, { name }: Column): RefusedError {
  return new RefusedError(`${String(value)} is not a valid time in milliseconds for the column ${name}. ${WITH_UNIT}`)
}

const HOUR_MICROS = 3_600_000_000n
const MAX_FIELD = 2n ** 31n - 1n

/**
 * Formats an interval with fields of 32 bits, as PostgreSQL 14 requires. Sources encode infinity as the minimum or
 * maximum 64-bit value.
 */
function intervalText(value: number | bigint, { hasInfinity }: Column): string {
  const micros = typeof value === 'number' ? BigInt(Math.round(value)) : value
  if (hasInfinity === true && (micros === 2n ** 63n - 1n || micros === -(2n ** 63n)))
    return micros < 0 ? '-infinity' : 'infinity'
  const [hours, rest] = [micros / HOUR_MICROS, Number(micros % HOUR_MICROS)]
  // Hours are preferred, because adding a day to a timestamp depends on daylight saving time.
  const days = hours > MAX_FIELD || hours < -MAX_FIELD ? hours / 24n : 0n
  return `${days} days ${hours - days * 24n} hours ${Math.trunc(rest / 60_000_000)} minutes ${rest % 60_000_000} microseconds`
}
