import {
  binaryType,
  type Column,
  dateType,
  decimalType,
  isoTimestamp,
  logical,
  timestampType,
  timeType,
  type ValueType,
  zeroValue,
} from '@millrace/cdc'
import { type ReportLoss, type Schema, STRING } from '@millrace/connect'
import { INVALID_DATE } from '../binlog/timestamps.ts'
import type { MySqlConfig } from '../config.ts'
import { hasBinaryDefault, normalizeDefault } from './defaults.ts'
import { geometryType, vectorType } from './geometry.ts'
import type { ColumnShape } from './shape.ts'
import { isGeometry, parseType, type SqlType } from './sql-type.ts'
import { textParser } from './text-values.ts'

/** How a column maps to a record field. */
export interface ColumnValues {
  readonly column: Column
  /** Parses a value from a query result into the same form that a `ValueReader` returns for the binlog. */
  readonly parse: (text: Buffer) => unknown
  /** Builds the record value from what `parse` or a `ValueReader` returns. */
  readonly convert: (raw: unknown, report?: ReportLoss) => unknown
}

/** Marks a value that is in neither the before image nor the after image of a change. */
export const UNAVAILABLE = Symbol('unavailable')

function placeholder({ type, name }: Schema, config: MySqlConfig): unknown {
  const text = config['unavailable.value.placeholder']
  if (type === 'string') return text
  return type === 'bytes' && name === undefined ? Buffer.from(text) : undefined
}

export function columnValues(shape: ColumnShape, config: MySqlConfig): ColumnValues {
  const type = parseType(shape.type)
  const { schema: plain, convert } = valueType(type, config) as ValueType<unknown>
  const parse = textParser(type)
  const typed: Schema = Object.freeze({ ...plain, ...(shape.isOptional && { optional: true }) })
  const toValue = (raw: unknown, report?: ReportLoss): unknown => {
    if (raw !== INVALID_DATE) return raw === null ? null : convert(raw, report)
    report?.('An invalid date, such as 0000-00-00, becomes null or the default. Replace it with NULL or a valid date.')
    return null
  }
  const byDefault = defaultValue(type, shape.default, (text) => toValue(parse(text)))
  const hasDefault = byDefault !== undefined && (byDefault !== null || !shape.isOptional)
  const schema = hasDefault ? Object.freeze({ ...typed, default: byDefault ?? zeroValue(typed) }) : typed
  // NOT NULL columns need a fallback value, because zero dates such as 0000-00-00 are read as null.
  const missing = zeroValue(schema)
  return {
    column: { name: shape.name, schema, type: describeType(type) },
    parse,
    convert: (raw, report) => {
      if (raw === UNAVAILABLE) return placeholder(schema, config)
      return raw === undefined ? undefined : (toValue(raw, report) ?? missing)
    },
  }
}

/**
 * Parses a column's default. Returns null for `CURRENT_TIMESTAMP` and zero dates. Returns undefined if there is no
 * default, or it cannot be parsed.
 */
function defaultValue(type: SqlType, written: string | null, parse: (text: Buffer) => unknown): unknown {
  if (written === null) return undefined
  if (/^(?:date|time)/.test(type.name) && /^current_timestamp/i.test(written)) return null
  const text = normalizeDefault(type, written)
  try {
    return text === null ? undefined : parse(Buffer.from(text, hasBinaryDefault(type) ? 'latin1' : 'utf8'))
  } catch {
    // An unparsable default must not stop the capture, because rows carry their own values.
    return undefined
  }
}

function describeType({ name, sizes, isUnsigned }: SqlType): Column['type'] {
  const [length, scale] = sizes
  const whole = `${name}${isUnsigned ? ' unsigned' : ''}`
  return { name: whole, ...(length !== undefined && { length }), ...(scale !== undefined && { scale }) }
}

const same = <T>(raw: T): T => raw
const plain = (type: Schema['type']): ValueType<unknown> => ({ schema: Object.freeze({ type }), convert: same })

const INTEGERS: Readonly<Record<string, readonly [signed: Schema['type'], unsigned: Schema['type']]>> = {
  tinyint: ['int8', 'int16'],
  smallint: ['int16', 'int32'],
  mediumint: ['int32', 'int32'],
  int: ['int32', 'int64'],
}

function valueType(type: SqlType, config: MySqlConfig): ValueType<never> {
  const { name, sizes, isUnsigned, labels } = type
  const whole = INTEGERS[name]
  if (whole !== undefined) return plain(whole[isUnsigned ? 1 : 0])
  if (isGeometry(type)) return geometryType(name)
  const allowed = { allowed: labels.map((label) => label.replaceAll(',', String.raw`\,`)).join() }
  switch (name) {
    case 'bigint':
      return isUnsigned ? unsignedBigint(config) : plain('int64')
    case 'decimal':
      return decimalType(config['decimal.handling.mode'], { precision: sizes[0] ?? 10, scale: sizes[1] ?? 0 })
    case 'float':
      return plain(sizes.length > 1 ? 'float64' : 'float32')
    case 'double':
      return plain('float64')
    case 'bit':
      return bitType(sizes[0] ?? 1)
    case 'binary':
      return fixedBinary(sizes[0] ?? 1, config)
    case 'varbinary':
    case 'tinyblob':
    case 'blob':
    case 'mediumblob':
    case 'longblob':
      return binaryType(config['binary.handling.mode'])
    case 'enum':
      return { schema: logical('string', 'io.debezium.data.Enum', allowed), convert: same }
    case 'set':
      return { schema: logical('string', 'io.debezium.data.EnumSet', allowed), convert: same }
    case 'json':
      return { schema: logical('string', 'io.debezium.data.Json'), convert: same }
    case 'uuid':
      return { schema: logical('string', 'io.debezium.data.Uuid'), convert: same }
    case 'vector':
      return vectorType()
    default:
      return timeValueType(type, config) ?? { schema: STRING, convert: same }
  }
}

function timeValueType({ name, sizes }: SqlType, config: MySqlConfig): ValueType<never> | null {
  const mode = config['time.precision.mode']
  const digits = sizes[0] ?? 0
  const isAdjusted = config['enable.time.adjuster']
  switch (name) {
    case 'year':
      return { schema: logical('int32', 'io.debezium.time.Year'), convert: isAdjusted ? adjustYear : same }
    case 'date': {
      const { schema, convert } = dateType(mode)
      return { schema, convert: isAdjusted ? (days: number) => convert(adjustDays(days)) : convert }
    }
    case 'datetime': {
      const { schema, convert } = timestampType(mode, digits)
      return {
        schema,
        convert: isAdjusted ? (micros: number | bigint, report) => convert(adjustMicros(micros), report) : convert,
      }
    }
    case 'time': {
      const { schema, convert } = timeType(mode, digits)
      const isOfDay = mode === 'connect' || mode === 'isostring'
      const ofDay = (micros: number, report?: ReportLoss): unknown => {
        if (isWithinDay(micros)) return convert(micros, report)
        report?.('A time outside of one day becomes null or the default. Set time.precision.mode=microseconds.')
        return null
      }
      return { schema, convert: isOfDay ? ofDay : convert }
    }
    case 'timestamp':
      return {
        schema: logical('string', 'io.debezium.time.ZonedTimestamp'),
        convert: (micros: number) => formatZoned(micros, digits),
      }
    default:
      return null
  }
}

const DAY_MICROS = 86_400_000_000

/**
 * Whether a TIME is a valid time of day. MySQL allows ±838 hours, which the `connect` and `isostring` modes cannot
 * represent.
 */
function isWithinDay(micros: number): boolean {
  return micros >= 0 && micros < DAY_MICROS
}

function formatZoned(micros: number, digits: number): string {
  const fraction = micros % 1_000_000
  const text = isoTimestamp(micros - fraction)
  return `${text}${digits > 0 ? `.${String(fraction).padStart(6, '0').slice(0, digits)}` : ''}Z`
}

function unsignedBigint(config: MySqlConfig): ValueType<number | bigint> {
  if (config['bigint.unsigned.handling.mode'] === 'precise') {
    const { schema, convert } = decimalType('precise', { precision: 20, scale: 0 })
    return { schema, convert: (raw) => convert(String(raw)) }
  }
  return {
    schema: Object.freeze({ type: 'int64' }),
    convert: (raw, report) => {
      if (typeof raw !== 'bigint' || raw < 2n ** 63n) return raw
      report?.(
        'A number from 2^63 up becomes negative. Set bigint.unsigned.handling.mode=precise.',
        'bigint.unsigned.handling.mode',
      )
      return BigInt.asIntN(64, raw)
    },
  }
}

/** Converts BIT values to little-endian bytes. BIT(1) becomes a boolean. */
function bitType(length: number): ValueType<Buffer> {
  if (length === 1) return { schema: Object.freeze({ type: 'boolean' }), convert: (bits) => bits.at(-1) === 1 }
  return {
    schema: logical('bytes', 'io.debezium.data.Bits', { length: String(length) }),
    convert: (bits) => Buffer.concat([Buffer.from(bits).reverse()], Math.ceil(length / 8)),
  }
}

/** Converts fixed-length BINARY values, restoring the trailing zero bytes that the binlog omits. */
function fixedBinary(length: number, config: MySqlConfig): ValueType<Buffer> {
  const { schema, convert } = binaryType(config['binary.handling.mode'])
  return {
    schema,
    convert: (bytes) => convert(bytes.length >= length ? bytes : Buffer.concat([bytes], length)),
  }
}

const DAY_MS = 86_400_000
const FIRST_DAY_OF_YEAR_100 = -683_003

/**
 * Implements `enable.time.adjuster`: maps two-digit years, which applications write by mistake, to the range 1970–2069.
 */
function adjustYear(year: number): number {
  if (year >= 100) return year
  return year < 70 ? year + 2000 : year + 1900
}

function adjustDays(days: number): number {
  if (days >= FIRST_DAY_OF_YEAR_100) return days
  const date = new Date(days * DAY_MS)
  return date.setUTCFullYear(adjustYear(date.getUTCFullYear())) / DAY_MS
}

function adjustMicros(micros: number | bigint): number | bigint {
  const days = Math.floor(Number(micros) / DAY_MICROS)
  if (days >= FIRST_DAY_OF_YEAR_100) return micros
  const added = BigInt(adjustDays(days) - days) * BigInt(DAY_MICROS)
  return Number(BigInt(micros) + added)
}
