import { DATE, decimalText, isUnavailable, type Schema, TIME, TIMESTAMP } from '@millrace/connect'
import { type Column, RefusedError, type SqlValue } from '../database/database.ts'
import { boxArray, geometryConversion, isGeometry } from './geometry.ts'
import { dateText, dateTimeText, hasOffset, type Instant, fromEpochUnits, parseDateTime, timeText } from '../times.ts'

/**
 * Converts a value for a column. Returns undefined to leave the column unchanged, and throws if the value does not fit.
 */
export type ToSql = (value: unknown) => SqlValue | undefined

/**
 * Creates the conversion for a field's values. `zone` is the time zone that the database assumes for timestamps without
 * a zone.
 */
export function toSql(schema: Schema | null, column: Column, { zone }: { readonly zone: string }): ToSql {
  const whole = conversion(schema, column, zone)
  const convert = column.kind === 'date' ? dayConversion(whole) : whole
  return (value) => {
    if (value === null || value === undefined) return null
    if (column.kind === 'boolean') checkBoolean(value)
    return isUnavailable(value) ? undefined : convert(value)
  }
}

type Convert = (value: unknown) => SqlValue

const DAY_MS = 86_400_000
const MIDNIGHT = /(?<=\d) 00:00:00(?:\.0+)?(?![\d.])/

function checkBoolean(value: unknown): void {
  if ((typeof value === 'number' || typeof value === 'bigint') && Number(value) !== 0 && Number(value) !== 1)
    throw new RefusedError(
      'A boolean column holds only 0 and 1. Widen it, or convert the field to a boolean with the Cast transformation.',
    )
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

function conversion(schema: Schema | null, column: Column, zone: string): Convert {
  const geometry = isGeometry(schema?.name) ? geometryConversion(column) : null
  if (geometry !== null) return geometry
  if (column.type === 'box[]' && isGeometry(schema?.values?.name)) return boxArray
  const time = TIMES[schema?.name ?? '']
  if (time !== undefined) return timeConversion(time, column, zone)
  // Debezium writes local date-times as if they were in UTC.
  if (schema?.name?.startsWith('io.debezium.time.Iso') === true) return (value) => isoText(String(value))
  switch (column.kind) {
    case 'date':
    case 'time':
    case 'timestamp':
    case 'instant':
      return schema === null || schema.type === 'string' ? plainTime(column, zone) : numberOfTime(column, zone)
    case 'interval':
      return (value) => (typeof value === 'string' ? value : intervalText(value as number | bigint, column))
    case 'bits':
      return (value) => fitBits(bitsText(value, schema), column)
    case 'bytes':
      return schema === null ? bytesOfJson : simple
    case 'array':
      return arrayConversion(schema, column, zone)
    case 'boolean':
      return (value) => (typeof value === 'number' || typeof value === 'bigint' ? Number(value) !== 0 : simple(value))
    case 'json':
      // Assume that a string is already JSON text, which is how databases and Debezium deliver it.
      return (value) => (typeof value === 'string' ? value : json(value))
    default:
      return schema?.name === 'io.debezium.data.VariableScaleDecimal' ? scaledDecimal : plainConversion(column)
  }
}

/** Converts ISO 8601 text to the database format, which differs for years before 1 and after 9999. */
function isoText(text: string): string {
  const instant = /^(?:[+-]\d|0000-)/.test(text) ? parseDateTime(text) : null
  if (instant === null) return text.replace('T', ' ').replace(/Z$/, '')
  return text.includes('T') ? dateTimeText(instant) : dateText(Math.floor(instant.ms / DAY_MS))
}

/** The default conversion. In a non-boolean column, `true` is written as text or as 1. */
function plainConversion({ kind }: Column): Convert {
  return (value) => {
    if (typeof value !== 'boolean') return simple(value)
    return kind === 'text' ? String(value) : Number(value)
  }
}

/** A logical type that counts time since the epoch or since midnight. */
interface TimeType {
  readonly of: 'date' | 'time' | 'timestamp'
  readonly perMs: 1 | 1_000 | 1_000_000
  /** Whether the value is an instant rather than a local date-time. */
  readonly isMoment?: boolean
}

const TIMES: Readonly<Record<string, TimeType>> = {
  [DATE]: { of: 'date', perMs: 1 },
  [TIME]: { of: 'time', perMs: 1 },
  [TIMESTAMP]: { of: 'timestamp', perMs: 1, isMoment: true },
  'io.debezium.time.Date': { of: 'date', perMs: 1 },
  'io.debezium.time.Time': { of: 'time', perMs: 1 },
  'io.debezium.time.MicroTime': { of: 'time', perMs: 1_000 },
  'io.debezium.time.NanoTime': { of: 'time', perMs: 1_000_000 },
  'io.debezium.time.Timestamp': { of: 'timestamp', perMs: 1 },
  'io.debezium.time.MicroTimestamp': { of: 'timestamp', perMs: 1_000 },
  'io.debezium.time.NanoTimestamp': { of: 'timestamp', perMs: 1_000_000 },
}

function timeConversion({ of, perMs, isMoment = false }: TimeType, column: Column, zone: string): Convert {
  // Numeric columns get the raw number. SQLite's JDBC driver and some existing tables store times this way.
  if (/^(integer|decimal|float)$/.test(column.kind)) return simple
  if (of === 'date') return (value) => dateText(Number(value))
  if (of === 'time') return (value) => timeText(fromEpochUnits(value as number | bigint, perMs))
  const write = instantText(column, isMoment ? zone : 'UTC')
  return (value) => write(fromEpochUnits(value as number | bigint, perMs))
}

function instantText({ kind }: Column, zone: string): (instant: Instant) => string {
  if (kind === 'instant') return (instant) => dateTimeText(instant)
  return (instant) => dateTimeText(instant, zone)
}

/**
 * Creates the conversion for time values without a logical type. A string with a UTC offset, such as
 * `2024-02-12T10:11:12Z`, is converted as an instant. Other strings are passed on for the database to parse.
 */
function plainTime(column: Column, zone: string): Convert {
  const write = instantText(column, zone)
  const ofNumber = numberOfTime(column, zone)
  return (value) => {
    if (typeof value === 'number' || typeof value === 'bigint') return ofNumber(value)
    const text = String(value)
    if (column.kind === 'time') return text.replace(/Z$/, '')
    const instant = parseDateTime(text)
    return instant === null || !hasOffset(text) ? text : write(instant)
  }
}

const YEAR_10000_MS = 253_402_300_800_000

/** Numbers without a logical type are treated as in Kafka Connect: days for a date, milliseconds for anything else. */
function numberOfTime(column: Column, zone: string): Convert {
  if (column.kind === 'date') return (value) => dateText(Number(value))
  if (column.kind === 'time') return (value) => timeText(fromEpochUnits(value as number, 1))
  const write = instantText(column, zone)
  return (value) => {
    if (Math.abs(Number(value)) < YEAR_10000_MS) return write(fromEpochUnits(Number(value), 1))
    throw new RefusedError(
      `${String(value)} is not a valid time in milliseconds for the column ${column.name}. Use a converter with schemas, which specify the unit.`,
    )
  }
}

function simple(value: unknown): SqlValue {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value as SqlValue
  return json(value)
}

/** Decodes bytes from JSON, where they are Base64 text. */
function bytesOfJson(value: unknown): SqlValue {
  if (typeof value !== 'string') return simple(value)
  if (value.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(value)) return Buffer.from(value, 'base64')
  throw new RefusedError('Text without a schema for a column of bytes must be Base64.')
}

function arrayConversion(schema: Schema | null, column: Column, zone: string): Convert {
  const element = toSql(schema?.values ?? null, column.element as Column, { zone })
  const convert = (value: unknown): SqlValue => (Array.isArray(value) ? value.map(convert) : (element(value) ?? null))
  // Pass strings through: Debezium delivers some array types in PostgreSQL's text format.
  return (value) => (typeof value === 'string' ? value : convert(value))
}

/**
 * Formats a bit string. Debezium's `Bits` are little-endian, while the JDBC source writes big-endian bytes, or a signed
 * byte for up to 8 bits.
 */
function bitsText(value: unknown, schema: Schema | null): string {
  if (typeof value === 'boolean') return value ? '1' : '0'
  if (typeof value === 'string') return value
  if (value instanceof Uint8Array) {
    const bytes = schema?.name === 'io.debezium.data.Bits' ? value.toReversed() : value
    return Array.from(bytes, (byte) => byte.toString(2).padStart(8, '0')).join('')
  }
  const number = BigInt(value as number)
  if (number >= 0) return number.toString(2)
  if (number >= -128 && (schema?.type ?? 'int8') === 'int8') return BigInt.asUintN(8, number).toString(2)
  throw new RefusedError('A column of bits cannot hold a negative number, except one of the type int8.')
}

/**
 * Fits a bit string to its column. A variable-length string loses its leading zeros, because its byte encoding does not
 * preserve them.
 */
function fitBits(bits: string, { size, type }: Column): string {
  if (type === 'bit varying') return bits.replace(/^0+/, '')
  if (size === undefined) return bits
  if (bits.slice(0, -size).includes('1'))
    throw new RefusedError(`The value has more bits than the column, which has ${size}.`)
  return bits.padStart(size, '0').slice(-size)
}

/** Formats an interval. Sources encode infinity as the minimum or maximum 64-bit value. */
function intervalText(micros: number | bigint, { hasInfinity }: Column): string {
  const isInfinite = hasInfinity === true && (BigInt(micros) === 2n ** 63n - 1n || BigInt(micros) === -(2n ** 63n))
  return isInfinite ? `${micros < 0 ? '-' : ''}infinity` : `${String(micros)} microseconds`
}

/** Converts Debezium's `VariableScaleDecimal`. */
function scaledDecimal(value: unknown): SqlValue {
  if (typeof value !== 'object') return simple(value)
  const { scale, value: bytes } = value as { readonly scale: number; readonly value: Uint8Array }
  return decimalText(bytes, scale)
}

/** Serializes a value as JSON, keeping all digits of large numbers and encoding bytes as Base64. */
function json(value: unknown): string {
  if (typeof value === 'bigint') return String(value)
  if (value instanceof Uint8Array) return `"${Buffer.from(value).toString('base64')}"`
  if (Array.isArray(value)) return `[${value.map(json).join()}]`
  if (typeof value !== 'object' || value === null) return JSON.stringify(value) ?? 'null'
  const entries = value instanceof Map ? [...value] : Object.entries(value)
  return `{${entries.map(([name, one]) => `${JSON.stringify(String(name))}:${json(one)}`).join()}}`
}
