import { getOrInsert } from '@millrace/base'
import { type Data, DATE, DECIMAL, type Schema, type SchemaType, TIME, TIMESTAMP } from '@millrace/connect'
import type { Column, ReadValue } from '../database/database.ts'
import { dateTimeText, type Instant, parseDateTime, toEpochUnits } from '../times.ts'
import type { SourceConfig } from './source-config.ts'

/** Converts the rows of a table or query to record values. */
export type RowSchema = (row: readonly ReadValue[]) => Data

/**
 * Creates the row converter for a table. `name` is the table name, and becomes the struct name. A row whose values do
 * not fit the usual schema gets a wider schema.
 */
export function rowSchema(name: string | null, columns: readonly Column[], config: SourceConfig): RowSchema {
  const conversions = columns.map((column) => conversion(column, config))
  const usual = buildStruct(name, columns, conversions)
  const limited = conversions.flatMap(({ larger }, at) => (larger === undefined ? [] : [{ at, ...larger }]))
  const others = new Map<string, RowSchema>()
  return (row) => {
    const large = limited.filter(({ at, isNeeded }) => isNeeded(String(row[at] ?? '')))
    if (large.length === 0) return usual(row)
    const key = large.map(({ at }) => at).join()
    const own = large.reduce((all, wide) => all.with(wide.at, wide.conversion), conversions)
    const other = getOrInsert(others, key, () => buildStruct(name, columns, own))
    return other(row)
  }
}

function buildStruct(name: string | null, columns: readonly Column[], conversions: readonly Conversion[]): RowSchema {
  const schema: Schema = Object.freeze({
    type: 'struct',
    ...(name !== null && { name }),
    fields: columns.map((column, at) => ({
      name: column.name,
      schema: columnSchema(column, conversions[at] as Conversion),
    })),
  })
  const fields = columns.map((column, at) => ({ name: column.name, decode: (conversions[at] as Conversion).decode }))
  return (row) => ({
    schema,
    value: Object.fromEntries(
      fields.map((field, at) => {
        const value = row[at] ?? null
        return [field.name, value === null ? null : field.decode(value)]
      }),
    ),
  })
}

function columnSchema({ isOptional }: Column, given: Conversion): Schema {
  const { decode: _, larger: __, ...schema } = given
  return Object.freeze({ ...schema, ...(isOptional && { optional: true }) })
}

type Conversion = Pick<Schema, 'name' | 'version' | 'parameters' | 'values'> & {
  readonly type: SchemaType
  readonly decode: (value: NonNullable<ReadValue>) => unknown
  /** The fallback conversion for values that do not fit the type. */
  readonly larger?: Larger
}

interface Larger {
  readonly isNeeded: (value: string) => boolean
  readonly conversion: Conversion
}

const TEXT: Conversion = { type: 'string', decode: String }
const FLOAT64: Conversion = { type: 'float64', decode: Number }

function conversion(column: Column, config: SourceConfig): Conversion {
  const { kind, size = 64 } = column
  switch (kind) {
    case 'boolean':
      return { type: 'boolean', decode: (value) => /^(t|true|1)$/i.test(String(value)) }
    case 'integer':
      return { type: `int${size}` as 'int8', decode: integer, ...(size === 64 && { larger: UNSIGNED }) }
    case 'float':
      return size === 32 ? { type: 'float32', decode: Number } : FLOAT64
    case 'decimal':
      return decimalConversion(column, config)
    case 'bytes':
      return { type: 'bytes', decode: (value) => value }
    case 'bits':
      return bitsConversion(column)
    case 'date':
      return {
        type: 'int32',
        name: DATE,
        version: 1,
        decode: (value) => toEpochDays(toInstant(value, 'UTC')),
      }
    case 'time':
      return { type: 'int32', name: TIME, version: 1, decode: timeOfDay, larger: LONG_TIME }
    case 'timestamp':
    case 'instant':
      return timestampConversion(kind === 'instant' ? 'UTC' : config['db.timezone'], config)
    case 'array':
      return arrayConversion(column.element as Column, config)
    default:
      return TEXT
  }
}

function integer(value: ReadValue): number | bigint {
  const number = Number(value)
  return Number.isSafeInteger(number) ? number : BigInt(String(value))
}

/** The fallback for MySQL BIGINT UNSIGNED values that exceed the range of int64. */
const UNSIGNED: Larger = {
  isNeeded: (value) => value.length > MAX_DIGITS && BigInt(value) >= 2n ** 63n,
  conversion: {
    type: 'bytes',
    name: DECIMAL,
    version: 1,
    parameters: { scale: '0', 'connect.decimal.precision': '20' },
    decode: String,
  },
}

/** The number of decimal digits that always fit in 64 bits. */
const MAX_DIGITS = 18

function decimalConversion({ size, scale }: Column, config: SourceConfig): Conversion {
  const older = config['numeric.precision.mapping'] ? 'precision_only' : 'none'
  const mapping = config['numeric.mapping'] ?? older
  if (mapping === 'best_fit_eager_double' && scale !== 0) return FLOAT64
  // Use text for a column with a variable scale, which a Kafka Connect decimal cannot represent.
  if (size === undefined || scale === undefined) return TEXT
  if (mapping !== 'none' && scale === 0 && size <= MAX_DIGITS)
    return { type: size > 9 ? 'int64' : size > 4 ? 'int32' : size > 2 ? 'int16' : 'int8', decode: integer }
  if (mapping === 'best_fit' && scale > 0 && size <= MAX_DIGITS) return FLOAT64
  const parameters = { scale: String(scale), 'connect.decimal.precision': String(size) }
  return { type: 'bytes', name: DECIMAL, version: 1, parameters, decode: String }
}

function bitsConversion({ size = 0 }: Column): Conversion {
  if (size === 1) return { type: 'boolean', decode: (value) => value === '1' }
  const bytes = (value: ReadValue): Buffer => {
    const text = String(value)
    const whole = text.padStart(Math.ceil(text.length / 8) * 8, '0')
    return Buffer.from((whole.match(/.{8}/g) ?? []).map((bits) => Number.parseInt(bits, 2)))
  }
  return size > 1 && size <= 8
    ? { type: 'int8', decode: (value) => bytes(value).readInt8() }
    : { type: 'bytes', decode: bytes }
}

const MAX_INT32 = 2 ** 31 - 1

/** Returns days since the epoch. PostgreSQL's infinity becomes the maximum value, which the sink converts back. */
function toEpochDays({ ms }: Instant): number {
  return Math.min(Math.max(Math.floor(ms / 86_400_000), -MAX_INT32), MAX_INT32)
}

/** Returns milliseconds since midnight. In MySQL, the result can be negative or exceed one day. */
function timeOfDay(value: ReadValue): number {
  const [, sign, hours, minutes, seconds = 0, fraction = ''] =
    /^(-?)(\d+):(\d\d)(?::(\d\d)(?:\.(\d+))?)?/.exec(String(value)) ?? []
  const ms = (Number(hours) * 3_600 + Number(minutes) * 60 + Number(seconds)) * 1_000
  return (sign === '-' ? -1 : 1) * (ms + Number(fraction.padEnd(3, '0').slice(0, 3)))
}

/**
 * The fallback for long MySQL TIME values. TIME reaches 838 hours, but milliseconds in an int32 reach only 596 hours.
 */
const LONG_TIME: Larger = {
  isNeeded: (value) => /^-?\d{3}:/.test(value) && Math.abs(timeOfDay(value)) > MAX_INT32,
  conversion: {
    type: 'int64',
    name: 'io.debezium.time.MicroTime',
    version: 1,
    decode: (value) => timeOfDay(value) * 1_000,
  },
}

/**
 * Parses a timestamp, which SQLite may also return as epoch milliseconds. Invalid MySQL dates, such as 0000-00-00,
 * become 1970-01-01.
 */
export function toInstant(value: ReadValue, zone: string): Instant {
  const text = String(value)
  return /^-?\d+$/.test(text) ? { ms: Number(text), nanos: 0 } : (parseDateTime(text, zone) ?? { ms: 0, nanos: 0 })
}

function timestampConversion(zone: string, config: SourceConfig): Conversion {
  const granularity = config['timestamp.granularity']
  if (granularity === 'connect_logical')
    return { type: 'int64', name: TIMESTAMP, version: 1, decode: (value) => toEpochUnits(toInstant(value, zone), 1) }
  const [perMs, digits] = granularity.startsWith('micros') ? ([1_000, 6] as const) : ([1_000_000, 9] as const)
  if (granularity.endsWith('_long'))
    return { type: 'int64', decode: (value) => toEpochUnits(toInstant(value, zone), perMs) }
  if (!granularity.endsWith('_iso_datetime_string'))
    return { type: 'string', decode: (value) => String(toEpochUnits(toInstant(value, zone), perMs)) }
  return {
    type: 'string',
    decode: (value) =>
      dateTimeText(toInstant(value, zone), config['db.timezone'])
        .replace(' ', 'T')
        .padEnd(20 + digits, '0'),
  }
}

function arrayConversion(element: Column, config: SourceConfig): Conversion {
  const own = conversion(element, config)
  const decodeAll = (values: ReadValue): unknown =>
    (values as readonly ReadValue[]).map((value) => (value === null ? null : own.decode(value)))
  return { type: 'array', values: columnSchema(element, own), decode: decodeAll }
}
