import { getOrInsert } from '@millrace/base'
import {
  columnError,
  type Data,
  DATE,
  DECIMAL,
  fitsDouble,
  LEADING_ZERO_BITS,
  lossReporter,
  type Properties,
  parseClock,
  parseInt64,
  type ReportLoss,
  type Schema,
  type SchemaType,
  TIME,
  TIMESTAMP,
} from '@millrace/connect'
import type { Column, ReadArray, ReadValue } from '../database/database.ts'
import { dateTimeText, type Instant, isRounded, parseDateTime, toEpochUnits } from '../times.ts'
import type { OptionalColumns } from './optional-columns.ts'
import type { SourceConfig } from './source-config.ts'

/** Converts the rows of a table or query to record values. */
export type RowSchema = (row: readonly ReadValue[]) => Data

/**
 * Creates the row converter for a table. `name` is the table name, and becomes the struct name. A row whose values do
 * not fit the usual schema gets a wider schema.
 */
export function rowSchema(name: string | null, declared: readonly Column[], deps: RowSchemaDeps): RowSchema {
  const { optional } = deps
  const widen = (): readonly Column[] =>
    declared.map((column) => (optional.has(column.name) ? { ...column, isOptional: true } : column))
  let columns = widen()
  let convert = withVariants(name, columns, deps)
  return (row) => {
    const nulls = columns.filter(({ isOptional }, at) => !isOptional && row[at] === null)
    if (nulls.length > 0) {
      for (const column of nulls) optional.add(column.name)
      columns = widen()
      convert = withVariants(name, columns, deps)
    }
    return convert(row)
  }
}

function withVariants(
  name: string | null,
  columns: readonly Column[],
  { config, properties }: RowSchemaDeps,
): RowSchema {
  const fields = columns.map((column): ReadField => {
    const qualifiedName = name === null ? column.name : `${name}.${column.name}`
    return {
      column,
      qualifiedName,
      conversion: conversion(column, config),
      report: lossReporter(properties, qualifiedName),
    }
  })
  const usual = buildStruct(name, fields)
  const variants = fields.flatMap(widerVariants)
  const others = new Map<string, RowSchema>()
  return (row) => {
    const needed = variants.filter(({ at, isNeeded }) => isNeeded(row[at] ?? null))
    if (needed.length === 0) return usual(row)
    const key = needed.map((variant) => variants.indexOf(variant)).join()
    const own = needed.reduce((all, { at, field }) => all.with(at, field), fields)
    return getOrInsert(others, key, () => buildStruct(name, own))(row)
  }
}

interface RowSchemaDeps {
  readonly config: SourceConfig
  readonly properties: Properties
  readonly optional: OptionalColumns
}

interface ReadField {
  readonly column: Column
  readonly qualifiedName: string
  readonly conversion: Conversion
  readonly report: ReportLoss
}

/** The replacement for a field in the rows whose value does not fit it. */
interface Variant {
  readonly at: number
  readonly isNeeded: (value: ReadValue) => boolean
  readonly field: ReadField
}

function widerVariants(field: ReadField, at: number): readonly Variant[] {
  const { larger } = field.conversion
  if (larger === undefined) return []
  const isNeeded = (value: ReadValue): boolean => value !== null && larger.isNeeded(String(value))
  return [{ at, isNeeded, field: { ...field, conversion: larger.conversion } }]
}

function buildStruct(name: string | null, fields: readonly ReadField[]): RowSchema {
  const schema: Schema = Object.freeze({
    type: 'struct',
    ...(name !== null && { name }),
    fields: fields.map((field) => ({ name: field.column.name, schema: columnSchema(field.column, field.conversion) })),
  })
  return (row) => ({
    schema,
    value: Object.fromEntries(fields.map((field, at) => [field.column.name, decodeField(field, row[at] ?? null)])),
  })
}

function decodeField(field: ReadField, value: ReadValue): unknown {
  try {
    return value === null ? null : field.conversion.decode(value, field.report)
  } catch (error) {
    throw columnError(field.qualifiedName, error)
  }
}

function columnSchema({ isOptional }: Column, given: Conversion): Schema {
  const { decode: _, larger: __, ...schema } = given
  return Object.freeze({ ...schema, ...(isOptional && { optional: true }) })
}

type Conversion = Pick<Schema, 'name' | 'version' | 'parameters' | 'values'> & {
  readonly type: SchemaType
  readonly decode: (value: NonNullable<ReadValue>, report: ReportLoss) => unknown
  /** The fallback conversion for values that do not fit the type. */
  readonly larger?: Larger
}

interface Larger {
  readonly isNeeded: (value: string) => boolean
  readonly conversion: Conversion
}

const AS_TEXT = 'Select the column as text in a query.'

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
        decode: (value, report) => toEpochDays(toInstant(value, 'UTC', report)),
      }
    case 'time':
      if (hasMicros(column, config)) return LONG_TIME.conversion
      return { type: 'int32', name: TIME, version: 1, decode: timeOfDay(config), larger: LONG_TIME }
    case 'timestamp':
    case 'instant':
      if (hasMicros(column, config)) return MICRO_TIMESTAMP
      return timestampConversion(kind === 'instant' ? 'UTC' : config['db.timezone'], config)
    case 'array':
      return arrayConversion(column.element as Column, config)
    default:
      return TEXT
  }
}

function integer(value: ReadValue): number | bigint {
  return parseInt64(finite(value))
}

function finite(value: ReadValue): string {
  if (value === 'NaN') throw new Error(`NaN does not fit into a Decimal or an integer. ${AS_TEXT}`)
  return String(value)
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

const DECIMAL_AS_DOUBLE: Conversion = {
  type: 'float64',
  decode: (value, report) => {
    if (!fitsDouble(String(value)))
      report('A decimal with more digits than a double is rounded. Set numeric.mapping=none.', 'numeric.mapping')
    return Number(value)
  },
}

function decimalConversion({ size, scale }: Column, config: SourceConfig): Conversion {
  const older = config['numeric.precision.mapping'] ? 'precision_only' : 'none'
  const mapping = config['numeric.mapping'] ?? older
  if (mapping === 'best_fit_eager_double' && scale !== 0) return FLOAT64
  // Use text for a column with a variable scale, which a Kafka Connect decimal cannot represent.
  if (size === undefined || scale === undefined) return TEXT
  if (mapping !== 'none' && scale === 0 && size <= MAX_DIGITS)
    return { type: size > 9 ? 'int64' : size > 4 ? 'int32' : size > 2 ? 'int16' : 'int8', decode: integer }
  if (mapping === 'best_fit' && scale > 0 && size <= MAX_DIGITS) return DECIMAL_AS_DOUBLE
  const parameters = { scale: String(scale), 'connect.decimal.precision': String(size) }
  return { type: 'bytes', name: DECIMAL, version: 1, parameters, decode: finite }
}

function bitsConversion({ size = 0, type }: Column): Conversion {
  if (size === 1) return { type: 'boolean', decode: (value) => value === '1' }
  const bytes = (value: ReadValue, report: ReportLoss): Buffer => {
    const text = String(value)
    if (type === 'bit varying' && text.startsWith('0')) report(LEADING_ZERO_BITS)
    const whole = text.padStart(Math.ceil(text.length / 8) * 8, '0')
    return Buffer.from((whole.match(/.{8}/g) ?? []).map((bits) => Number.parseInt(bits, 2)))
  }
  return size > 1 && size <= 8
    ? { type: 'int8', decode: (value, report) => (value === '' ? 0 : bytes(value, report).readInt8()) }
    : { type: 'bytes', decode: bytes }
}

const MAX_INT32 = 2 ** 31 - 1

/** Returns days since the epoch. PostgreSQL's infinity becomes the maximum value, which the sink converts back. */
function toEpochDays({ ms }: Instant): number {
  return Math.min(Math.max(Math.floor(ms / 86_400_000), -MAX_INT32), MAX_INT32)
}

/** Returns milliseconds since midnight. In MySQL, the result can be negative or exceed one day. */
function timeOfDay(config: SourceConfig): Conversion['decode'] {
  // The other granularities ask for more digits, although they apply only to timestamps.
  const chosenBy = config[GRANULARITY] === 'connect_logical' ? GRANULARITY : undefined
  return (value, report) => {
    const micros = parseClock(String(value))
    if (micros % 1_000 !== 0) report(`A time loses its microseconds. ${AS_EXACT}`, chosenBy)
    return Math.trunc(micros / 1_000)
  }
}

/**
 * The fallback for long MySQL TIME values. TIME reaches 838 hours, but milliseconds in an int32 reach only 596 hours.
 */
const LONG_TIME: Larger = {
  isNeeded: (value) => /^-?\d{3}:/.test(value) && Math.abs(parseClock(value)) > MAX_INT32 * 1_000,
  conversion: {
    type: 'int64',
    name: 'io.debezium.time.MicroTime',
    version: 1,
    decode: (value) => parseClock(String(value)),
  },
}

/**
 * Parses a timestamp, which SQLite may also return as epoch milliseconds. Invalid MySQL dates, such as 0000-00-00,
 * become 1970-01-01.
 */
export function toInstant(value: ReadValue, zone: string, report?: ReportLoss): Instant {
  const text = String(value)
  const instant = /^-?\d+$/.test(text) ? { ms: Number(text), nanos: 0 } : parseDateTime(text, zone)
  if (instant === null) report?.(`An invalid date, such as 0000-00-00, becomes 1970-01-01. ${AS_TEXT}`)
  return instant ?? { ms: 0, nanos: 0 }
}

const GRANULARITY = 'timestamp.granularity'
const AS_EXACT = `Set ${GRANULARITY}=adaptive.`

/** Whether a column can have more digits than Kafka Connect's types, and the settings ask for Debezium's type then. */
function hasMicros({ scale = 0, keepsDigits }: Column, config: SourceConfig): boolean {
  return (scale > 3 || keepsDigits === true) && config[GRANULARITY] === 'adaptive'
}

/** As in Debezium, a timestamp without a zone is counted as if it were in UTC. Infinity is the largest 64-bit value. */
const MICRO_TIMESTAMP: Conversion = {
  type: 'int64',
  name: 'io.debezium.time.MicroTimestamp',
  version: 1,
  decode(value, report) {
    if (value === 'infinity' || value === '-infinity') return value === 'infinity' ? 2n ** 63n - 1n : -(2n ** 63n)
    const instant = toInstant(value, 'UTC', report)
    if (isRounded(instant)) report(`A timestamp after the year 287395 is rounded. ${AS_TEXT}`)
    return int64(toEpochUnits(instant, 1_000))
  },
}

const AS_ISO = 'Set timestamp.granularity=micros_iso_datetime_string.'

function timestampConversion(zone: string, config: SourceConfig): Conversion {
  const granularity = config[GRANULARITY] ?? 'connect_logical'
  const perMs = granularity.startsWith('micros') ? 1_000 : granularity.startsWith('nanos') ? 1_000_000 : 1
  const parse = (value: ReadValue, report: ReportLoss): Instant => {
    const instant = toInstant(value, zone, report)
    if (isRounded(instant)) report(`A timestamp after the year 287395 is rounded. ${AS_TEXT}`)
    if (perMs === 1 && instant.nanos !== 0) report(`A timestamp loses its microseconds. ${AS_EXACT}`, GRANULARITY)
    return instant
  }
  const units: Conversion['decode'] = (value, report) => toEpochUnits(parse(value, report), perMs)
  if (perMs === 1) return { type: 'int64', name: TIMESTAMP, version: 1, decode: units }
  if (granularity.endsWith('_long')) return { type: 'int64', decode: (value, report) => int64(units(value, report)) }
  if (!granularity.endsWith('_iso_datetime_string'))
    return { type: 'string', decode: (value, report) => String(units(value, report)) }
  const digits = perMs === 1_000 ? 6 : 9
  return {
    type: 'string',
    decode: (value, report) => isoText(dateTimeText(parse(value, report), config['db.timezone']), digits),
  }
}

function int64(units: unknown): unknown {
  if (typeof units !== 'bigint' || BigInt.asIntN(64, units) === units) return units
  throw new Error(`The timestamp does not fit into 64 bits. ${AS_ISO}`)
}

function isoText(text: string, digits: number): string {
  const [date, clock, era] = text.split(' ')
  if (clock === undefined) return text
  return `${date}T${clock.padEnd('00:00:00.'.length + digits, '0')}${era === undefined ? '' : ` ${era}`}`
}

function arrayConversion(element: Column, config: SourceConfig): Conversion {
  const own = conversion(element, config)
  const decodeAll = (value: ReadValue, report: ReportLoss): unknown => {
    const elements = value as ReadArray
    if (elements.loss !== undefined) report(elements.loss)
    return elements.map((item) => (item === null ? null : own.decode(item, report)))
  }
  return { type: 'array', values: columnSchema(element, own), decode: decodeAll }
}
