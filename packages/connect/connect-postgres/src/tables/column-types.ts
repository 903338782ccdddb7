import {
  binaryType,
  dateType,
  decimalType,
  logical,
  timestampType,
  timeType,
  type ValueType,
  zeroValue,
} from '@millrace/cdc'
import {
  isDecimal,
  LEADING_ZERO_BITS,
  OPTIONAL_STRING,
  parseArray,
  parseClock,
  parseHstore,
  type Schema,
  STRING,
  unscaledText,
} from '@millrace/connect'
import type { PostgresConfig } from '../config.ts'
import { GEOMETRY } from './geometry.ts'
import * as values from './text-values.ts'
import type { Reader } from './text-values.ts'

/** A type from the `pg_type` catalog. */
export interface PostgresType {
  readonly name: string
  /** The labels of an enum, in order. */
  readonly labels?: readonly string[]
  /** The type of the elements of an array. */
  readonly element?: PostgresType
  /** The delimiter between array elements: a semicolon for the `box` type, otherwise a comma. */
  readonly delimiter?: string
}

export interface ColumnType {
  /** The schema of a NOT NULL column. */
  readonly schema: Schema
  readonly read: Reader
  readonly length?: number
  readonly scale?: number
}

/**
 * Maps a PostgreSQL type to its schema and reader. `modifier` is the type modifier from `pg_attribute.atttypmod`, or -1
 * for none.
 */
export function columnType(config: PostgresConfig, type: PostgresType, modifier: number): ColumnType {
  if (type.element !== undefined) return arrayType(columnType(config, type.element, modifier), type)
  if (type.labels !== undefined)
    return { schema: text('io.debezium.data.Enum', { allowed: type.labels.join() }), read: values.readText }
  return (TYPES[type.name] ?? plainText)(config, modifier)
}

function text(name: string, parameters?: Readonly<Record<string, string>>): Schema {
  return logical('string', name, parameters)
}

function ofType(type: Schema['type'], read: Reader): () => ColumnType {
  const schema: Schema = Object.freeze({ type })
  return () => ({ schema, read })
}

/** Text with a maximum length. */
function limitedText(_: PostgresConfig, modifier: number): ColumnType {
  return { schema: STRING, read: values.readText, ...(modifier >= 0 && { length: modifier - 4 }) }
}

function plainText(): ColumnType {
  return { schema: STRING, read: values.readText }
}

function namedText(name: string): () => ColumnType {
  const schema = text(`io.debezium.data.${name}`)
  return () => ({ schema, read: values.readText })
}

/** A type whose text is parsed first, and then converted according to the configuration. */
function convertedType<Raw>({ schema, convert }: ValueType<Raw>, read: (text: string) => Raw): ColumnType {
  return { schema, read: (bytes, start, end, report) => convert(read(bytes.toString('latin1', start, end)), report) }
}

function numeric(config: PostgresConfig, modifier: number): ColumnType {
  const mode = config['decimal.handling.mode']
  if (modifier < 0) return convertedType(decimalType(mode, {}), (number) => number)
  const precision = ((modifier - 4) >> 16) & 0xffff
  // The scale has 11 bits and may be negative.
  const scale = ((modifier - 4) << 21) >> 21
  return { ...convertedType(decimalType(mode, { precision, scale }), (number) => number), length: precision, scale }
}

function money(config: PostgresConfig): ColumnType {
  const { convert, schema } = decimalType(config['decimal.handling.mode'], { scale: config['money.fraction.digits'] })
  return { schema, read: (bytes, start, end) => convert(values.readMoney(bytes, start, end)) }
}

function bits(length: number): ColumnType {
  if (length === 1) return { schema: Object.freeze({ type: 'boolean' }), read: (bytes, start) => bytes[start] === 0x31 }
  return {
    schema: logical('bytes', 'io.debezium.data.Bits', { length: String(length) }),
    read: values.readBits,
    length,
  }
}

const ANY_LENGTH = 2 ** 31 - 1

function varyingBits(_: PostgresConfig, modifier: number): ColumnType {
  const fixed = bits(modifier < 0 ? ANY_LENGTH : modifier)
  const read: Reader = (bytes, start, end, report) => {
    if (modifier !== 1 && start < end && bytes[start] === 0x30) report?.(LEADING_ZERO_BITS)
    return fixed.read(bytes, start, end)
  }
  return { ...fixed, read }
}

function bytea(config: PostgresConfig): ColumnType {
  const { schema, convert } = binaryType(config['binary.handling.mode'])
  return { schema, read: (bytes, start, end) => convert(values.readHex(bytes, start, end)) }
}

/** Java's values for infinity, so that consumers get the same numbers as from Debezium. */
const INFINITY_DAYS: readonly [number, number] = [2_146_033_979, -2_147_472_691]
const INFINITY_MILLIS: readonly [bigint, bigint] = [9_223_372_036_825_200_000n, -9_223_372_036_832_400_000n]
const INFINITY_INT64: readonly [bigint, bigint] = [2n ** 63n - 1n, -(2n ** 63n)]

function date(config: PostgresConfig): ColumnType {
  return convertedType(dateType(config['time.precision.mode']), (day) => {
    const parts = values.parseDateTime(day)
    return parts === null ? INFINITY_DAYS[day.startsWith('-') ? 1 : 0] : parts.days
  })
}

function fractionDigits(modifier: number): number {
  return modifier < 0 ? 6 : modifier
}

function time(config: PostgresConfig, modifier: number): ColumnType {
  const digits = fractionDigits(modifier)
  return { ...convertedType(timeType(config['time.precision.mode'], digits), parseClock), length: digits }
}

function timestamp(config: PostgresConfig, modifier: number): ColumnType {
  const { schema, convert } = timestampType(config['time.precision.mode'], fractionDigits(modifier))
  const isInMillis = schema.name?.endsWith('.Timestamp') === true
  const read: Reader = (bytes, start, end, report) => {
    const written = bytes.toString('latin1', start, end)
    const micros = values.parseEpochMicros(written)
    if (micros !== null) return convert(micros, report)
    const infinity = (isInMillis ? INFINITY_MILLIS : INFINITY_INT64)[written.startsWith('-') ? 1 : 0]
    return schema.type === 'string' ? written : infinity
  }
  return { schema, read, length: fractionDigits(modifier) }
}

const ZONED_TIMESTAMP = text('io.debezium.time.ZonedTimestamp')
const ZONED_TIME = text('io.debezium.time.ZonedTime')

function zonedTimestamp(_: PostgresConfig, modifier: number): ColumnType {
  const digits = fractionDigits(modifier)
  const read: Reader = (bytes, start, end) => values.zonedTimestamp(bytes.toString('latin1', start, end), digits)
  return { schema: ZONED_TIMESTAMP, read, length: digits }
}

function interval(config: PostgresConfig): ColumnType {
  if (config['interval.handling.mode'] === 'string')
    return convertedType({ schema: text('io.debezium.time.Interval'), convert: values.intervalText }, (raw) => raw)
  const schema = logical('int64', 'io.debezium.time.MicroDuration')
  return convertedType({ schema, convert: values.intervalMicros }, (raw) => raw)
}

const JSON_TEXT = text('io.debezium.data.Json')
const PAIRS: Schema = Object.freeze({ type: 'map', keys: STRING, values: OPTIONAL_STRING })

function hstore(config: PostgresConfig): ColumnType {
  const pairs = (bytes: Buffer, start: number, end: number): ReadonlyMap<string, string | null> =>
    parseHstore(values.readText(bytes, start, end))
  if (config['hstore.handling.mode'] === 'map') return { schema: PAIRS, read: pairs }
  return {
    schema: JSON_TEXT,
    read: (bytes, start, end) => JSON.stringify(Object.fromEntries(pairs(bytes, start, end))),
  }
}

/** A pgvector vector. */
function vector(name: string, type: 'float32' | 'float64'): () => ColumnType {
  const schema: Schema = Object.freeze({ ...logical('array', `io.debezium.data.${name}`), values: { type } })
  return () => ({ schema, read: (bytes, start, end) => JSON.parse(bytes.toString('latin1', start, end)) as number[] })
}

const TYPES: Readonly<Record<string, (config: PostgresConfig, modifier: number) => ColumnType>> = {
  int2: ofType('int16', values.readInteger),
  int4: ofType('int32', values.readInteger),
  int8: ofType('int64', values.readInteger),
  oid: ofType('int64', values.readInteger),
  float4: ofType('float32', values.readFloat),
  float8: ofType('float64', values.readFloat),
  bool: ofType('boolean', values.readBoolean),
  numeric,
  money,
  varchar: limitedText,
  bpchar: limitedText,
  json: namedText('Json'),
  jsonb: namedText('Json'),
  uuid: namedText('Uuid'),
  xml: namedText('Xml'),
  ltree: namedText('Ltree'),
  tsvector: namedText('Tsvector'),
  bit: (_, modifier) => bits(modifier),
  varbit: varyingBits,
  bytea,
  date,
  time,
  timetz: () => convertedType({ schema: ZONED_TIME, convert: values.zonedTime }, (raw) => raw),
  timestamp,
  timestamptz: zonedTimestamp,
  interval,
  hstore,
  vector: vector('DoubleVector', 'float64'),
  halfvec: vector('FloatVector', 'float32'),
  ...Object.fromEntries(Object.entries(GEOMETRY).map(([name, type]) => [name, () => convertedType(type, String)])),
}

function arrayType({ schema, read }: ColumnType, { delimiter }: PostgresType): ColumnType {
  return {
    schema: Object.freeze({ type: 'array', values: Object.freeze({ ...schema, optional: true }) }),
    read: (bytes, start, end, report) =>
      parseArray(values.readText(bytes, start, end), delimiter, report).map((element) => {
        if (element === null) return null
        const own = Buffer.from(element)
        return read(own, 0, own.length, report)
      }),
  }
}

/**
 * The placeholder for an unchanged TOAST value, which the WAL omits. Returns undefined for types that cannot represent
 * the placeholder.
 */
export function unavailableValue({ type, values: element, name, fields = [] }: Schema, placeholder: string): unknown {
  if (type === 'string') return placeholder
  if (type === 'map') return new Map([[placeholder, placeholder]])
  if (type === 'bytes' && name === undefined) return Buffer.from(placeholder)
  if (type === 'struct')
    return Object.fromEntries(
      fields.map((field) => [field.name, unavailableValue(field.schema, placeholder) ?? zeroValue(field.schema)]),
    )
  return type === 'array' && element !== undefined ? unavailableList(element, placeholder) : undefined
}

/**
 * Encodes the "unavailable" placeholder for an array column. A numeric array gets one element per byte of the
 * placeholder, and a boolean array gets one per bit.
 */
function unavailableList(element: Schema, placeholder: string): readonly unknown[] | undefined {
  const bytes = [...Buffer.from(placeholder)]
  if (/^(int|float)/.test(element.type)) return bytes
  if (isDecimal(element)) {
    const scale = Number(element.parameters?.['scale'] ?? 0)
    return bytes.map((byte) => unscaledText(BigInt(byte) * 10n ** BigInt(Math.max(0, scale)), scale))
  }
  if (element.type === 'boolean')
    return bytes.flatMap((byte) => Array.from({ length: 8 }, (_, bit) => ((byte >> (7 - bit)) & 1) === 1))
  const one = element.type === 'bytes' ? Buffer.from(placeholder) : unavailableValue(element, placeholder)
  return one === undefined ? undefined : [one]
}
