import {
  calendarDate,
  DATE,
  DECIMAL,
  decimalBytes,
  isoYear,
  narrowInteger,
  type ReportLoss,
  type Schema,
  STRING,
  TIME,
  TIMESTAMP,
} from '@millrace/connect'
import type { EventConfig } from './config.ts'

/** How the values of a database type convert to record values. The schema is that of a NOT NULL column. */
export interface ValueType<Raw> {
  readonly schema: Schema
  readonly convert: (raw: Raw, report?: ReportLoss) => unknown
}

/** Returns the schema of a logical type, in its first version. */
export function logical(type: Schema['type'], name: string, parameters?: Readonly<Record<string, string>>): Schema {
  return Object.freeze({ type, name, version: 1, ...(parameters !== undefined && { parameters }) })
}

const FLOAT64: Schema = Object.freeze({ type: 'float64' })

const VARIABLE_SCALE: Schema = Object.freeze({
  type: 'struct',
  name: 'io.debezium.data.VariableScaleDecimal',
  version: 1,
  doc: 'Variable scaled decimal',
  fields: [
    { name: 'scale', schema: { type: 'int32' } },
    { name: 'value', schema: { type: 'bytes' } },
  ],
} satisfies Schema)

/**
 * Converts decimals that are given as text. If the column has no fixed scale, each value carries its own. In `precise`
 * mode, `NaN` and infinity cannot be represented and throw.
 */
export function decimalType(
  mode: EventConfig['decimal.handling.mode'],
  column: { readonly precision?: number; readonly scale?: number },
): ValueType<string> {
  const { precision, scale } = column
  if (mode === 'string') return { schema: STRING, convert: (text) => text }
  if (mode === 'double') return { schema: FLOAT64, convert: Number }
  if (scale === undefined) return { schema: VARIABLE_SCALE, convert: (text) => toVariableScale(requireFinite(text)) }
  const parameters = {
    scale: String(scale),
    ...(precision !== undefined && { 'connect.decimal.precision': String(precision) }),
  }
  return { schema: logical('bytes', DECIMAL, parameters), convert: requireFinite }
}

function requireFinite(text: string): string {
  const last = text.charCodeAt(text.length - 1)
  if (last >= 0x30 && last <= 0x39) return text
  throw new Error(`${text} does not fit into a Decimal. Set decimal.handling.mode to string or double.`)
}

function toVariableScale(text: string): { readonly scale: number; readonly value: Uint8Array } {
  const point = text.indexOf('.')
  // Debezium writes zero with scale 0, even if the database shows fractional digits.
  const scale = point < 0 || !/[1-9]/.test(text) ? 0 : text.length - point - 1
  return { scale, value: decimalBytes(text, scale) }
}

/** Converts binary values according to `binary.handling.mode`. */
export function binaryType(mode: EventConfig['binary.handling.mode']): ValueType<Uint8Array> {
  if (mode === 'bytes') return { schema: Object.freeze({ type: 'bytes' }), convert: (bytes) => bytes }
  const encoding = mode === 'base64-url-safe' ? 'base64url' : mode
  const padded = (text: string): string => (mode === 'hex' ? text : text.padEnd(Math.ceil(text.length / 4) * 4, '='))
  return {
    schema: STRING,
    convert: (bytes) => padded(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString(encoding)),
  }
}

type TimeMode = EventConfig['time.precision.mode']

const DEBEZIUM = 'io.debezium.time'
const DAY_MICROS = 86_400_000_000
const MODE = 'time.precision.mode'
const LOST_MICROS = 'A time loses its microseconds. Set time.precision.mode=microseconds.'

/** Converts dates that are given as days since the epoch. */
export function dateType(mode: TimeMode): ValueType<number> {
  if (mode === 'connect') return { schema: logical('int32', DATE), convert: (days) => days }
  if (mode !== 'isostring') return { schema: logical('int32', `${DEBEZIUM}.Date`), convert: (days) => days }
  return { schema: logical('string', `${DEBEZIUM}.IsoDate`), convert: (days) => `${isoDate(days)}Z` }
}

/** Times of day, given as microseconds. `digits` is the column's fractional seconds precision. */
export function timeType(mode: TimeMode, digits: number): ValueType<number> {
  if (mode === 'isostring') return { schema: logical('string', `${DEBEZIUM}.IsoTime`), convert: isoTimeOfDay }
  if (mode === 'nanoseconds')
    return { schema: logical('int64', `${DEBEZIUM}.NanoTime`), convert: (micros) => micros * 1000 }
  const inMillis = (micros: number, report?: ReportLoss): number => {
    if (micros % 1000 !== 0) report?.(LOST_MICROS, MODE)
    return Math.floor(micros / 1000)
  }
  if (mode === 'connect') return { schema: logical('int32', TIME), convert: inMillis }
  if (mode === 'adaptive' && digits <= 3) return { schema: logical('int32', `${DEBEZIUM}.Time`), convert: inMillis }
  return { schema: logical('int64', `${DEBEZIUM}.MicroTime`), convert: (micros) => micros }
}

function isoTimeOfDay(micros: number, report?: ReportLoss): string {
  if (micros === DAY_MICROS) report?.('The time 24:00 becomes 00:00. Set time.precision.mode=microseconds.')
  return `${isoTime(micros)}Z`
}

/**
 * Converts timestamps without a time zone. The input is in microseconds since the epoch, and is a `bigint` if it
 * exceeds the safe integer range.
 */
export function timestampType(mode: TimeMode, digits: number): ValueType<number | bigint> {
  if (mode === 'isostring')
    return { schema: logical('string', `${DEBEZIUM}.IsoTimestamp`), convert: (micros) => `${isoTimestamp(micros)}Z` }
  if (mode === 'nanoseconds')
    return {
      schema: logical('int64', `${DEBEZIUM}.NanoTimestamp`),
      convert: (micros, report) => withinLong(BigInt(micros) * 1000n, report),
    }
  const inMillis = (micros: number | bigint, report?: ReportLoss): number | bigint => {
    if (digits > 3 && (typeof micros === 'number' ? micros % 1000 !== 0 : micros % 1000n !== 0n))
      report?.(LOST_MICROS, MODE)
    return typeof micros === 'number' ? Math.floor(micros / 1000) : narrowInteger(floorDiv(micros, 1000n))
  }
  if (mode === 'connect') return { schema: logical('int64', TIMESTAMP), convert: inMillis }
  if (mode.startsWith('adaptive') && digits <= 3)
    return { schema: logical('int64', `${DEBEZIUM}.Timestamp`), convert: inMillis }
  return {
    schema: logical('int64', `${DEBEZIUM}.MicroTimestamp`),
    convert: (micros, report) => (typeof micros === 'number' ? micros : withinLong(micros, report)),
  }
}

const LONG = 2n ** 63n

/** Clamps a value to 64 bits, because databases support timestamps beyond that range. */
function withinLong(value: bigint, report?: ReportLoss): bigint {
  if (value < LONG - 1n && value > -LONG) return value
  report?.('A timestamp beyond 64 bits becomes infinity. Set time.precision.mode=isostring.')
  return value > 0 ? LONG - 1n : -LONG
}

function floorDiv(value: bigint, by: bigint): bigint {
  return (value - (((value % by) + by) % by)) / by
}

function isoDate(days: number): string {
  const { year, rest } = calendarDate(days)
  return isoYear(year) + rest
}

/** Formats an ISO 8601 time of day, with only as many fractional digits as needed. */
function isoTime(micros: number): string {
  const two = (value: number): string => String(Math.floor(value)).padStart(2, '0')
  const seconds = Math.floor(micros / 1_000_000)
  const fraction = String(micros % 1_000_000)
    .padStart(6, '0')
    .replace(/0+$/, '')
  return `${two((seconds / 3600) % 24)}:${two((seconds / 60) % 60)}:${two(seconds % 60)}${fraction && `.${fraction}`}`
}

/** Formats a timestamp, without its time zone. */
export function isoTimestamp(micros: number | bigint): string {
  const day = 86_400_000_000n
  const days = floorDiv(BigInt(micros), day)
  return `${isoDate(Number(days))}T${isoTime(Number(BigInt(micros) - days * day))}`
}
