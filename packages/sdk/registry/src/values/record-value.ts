import { isUnsafeInteger, parseJsonNumbers } from '@millrace/base'
import { Decimal } from './decimal.ts'
import { Instant } from './instant.ts'

/**
 * A lossless, format-independent representation of a record's key or value, or of a field inside it. An integer is a
 * bigint only if it is too large for a number.
 */
export type RecordValue =
  | null
  | boolean
  | number
  | bigint
  | string
  | Decimal
  | Instant
  | Uint8Array
  | readonly RecordValue[]
  | RecordFields

/** An Avro record, a Protobuf message, a map, or a JSON object. */
export interface RecordFields {
  readonly [name: string]: RecordValue
}

/** Whether a value is an object with fields, as opposed to a primitive, decimal, instant, byte array or list. */
export function hasFields(value: unknown): value is RecordFields {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false
  return !(value instanceof Decimal || value instanceof Instant || value instanceof Uint8Array)
}

/**
 * Parses JSON losslessly. A number whose digits would change, such as `10.50`, becomes a `Decimal`, and a large integer
 * becomes a bigint. Throws like `JSON.parse`.
 */
export function parseValue(text: string): RecordValue {
  return parseJsonNumbers(text, 'changed', exactNumber) as RecordValue
}

function exactNumber(source: string, value: number): RecordValue {
  if (isUnsafeInteger(source, value)) return BigInt(source)
  return String(value) === source ? value : new Decimal(source)
}

interface ValueTextOptions {
  /**
   * How decimals are written. `shown`, the default, quotes a decimal if its `isQuoted` is set. `number` never quotes
   * decimals, so that they can be compared as numbers.
   */
  readonly decimals?: 'shown' | 'number'
}

/**
 * The JSON for display, on one line. Bytes are `{"base64":"…"}`; NaN and the infinities, which JSON lacks, are strings.
 */
export function valueText(value: RecordValue, options: ValueTextOptions = {}): string {
  if (typeof value === 'string') return JSON.stringify(value)
  if (typeof value === 'number' && !Number.isFinite(value)) return `"${value}"`
  if (typeof value !== 'object' || value === null) return Object.is(value, -0) ? '-0' : String(value)
  if (value instanceof Decimal) return value.isQuoted && options.decimals !== 'number' ? `"${value.text}"` : value.text
  if (value instanceof Instant) return `"${value.text}"`
  if (value instanceof Uint8Array)
    return `{"base64":"${Buffer.from(value.buffer, value.byteOffset, value.byteLength).toString('base64')}"}`
  if (!hasFields(value)) return `[${value.map((part) => valueText(part, options)).join()}]`
  let fields = ''
  for (const name of Object.keys(value))
    fields += `${fields === '' ? '' : ','}${JSON.stringify(name)}:${valueText(value[name] ?? null, options)}`
  return `{${fields}}`
}
