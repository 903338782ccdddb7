import { asBuffer, isUnsafeInteger, parseJsonNumbers, rawNumber } from '@millrace/base'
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
  return JSON.stringify(jsonForm(value, options))
}

/** Replaces the parts that `JSON.stringify` would write differently. A value without such parts is not copied. */
function jsonForm(value: RecordValue | undefined, options: ValueTextOptions): unknown {
  if (typeof value === 'number')
    return Number.isFinite(value) ? (Object.is(value, -0) ? rawNumber('-0') : value) : String(value)
  if (typeof value !== 'object' || value === null) return typeof value === 'bigint' ? rawNumber(value) : (value ?? null)
  if (value instanceof Decimal)
    return value.isQuoted && options.decimals !== 'number' ? value.text : rawNumber(value.text)
  if (value instanceof Instant) return value.text
  if (value instanceof Uint8Array) return { base64: asBuffer(value).toString('base64') }
  if (!hasFields(value)) {
    const items = value.map((item) => jsonForm(item, options))
    return items.every((item, at) => item === value[at]) ? value : items
  }
  let copy: Record<string, unknown> | undefined
  for (const name of Object.keys(value)) {
    const field = value[name]
    const form = jsonForm(field, options)
    if (form !== field) (copy ??= { ...value })[name] = form
  }
  return copy ?? value
}
