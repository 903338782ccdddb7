import { Decimal } from './decimal.ts'
import { Instant } from './instant.ts'

/** A key or value, or a part of one, represented losslessly, whatever its format was. Integers are bigints only where a number is not exact. */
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

/** Whether a value has fields. Decimals, instants, bytes and lists are objects too, and have none. */
export function hasFields(value: unknown): value is RecordFields {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false
  return !(value instanceof Decimal || value instanceof Instant || value instanceof Uint8Array)
}

/** Finds every number that `JSON.parse` would change, and a few in strings. Reading the source of each number takes several times as long. */
const CHANGED_NUMBER = /(?:^|[:,[])\s*(?:-?(?:[\d.]{16,}|\d+\.\d*0|[\d.]+[eE][+-]?\d+|0\.0{6}\d*)|-0)\s*(?:[,}\]]|$)/

/**
 * Parses JSON. A number that would be written with other digits, such as `10.50`, becomes a `Decimal`, and a long integer a bigint. Throws like
 * `JSON.parse`.
 */
export function parseValue(text: string): RecordValue {
  return (CHANGED_NUMBER.test(text) ? JSON.parse(text, exactNumber) : JSON.parse(text)) as RecordValue
}

function exactNumber(_key: string, value: unknown, context?: { readonly source?: string }): unknown {
  const source = context?.source
  if (typeof value !== 'number' || source === undefined) return value
  if (!Number.isSafeInteger(value) && /^-?\d+$/.test(source)) return BigInt(source)
  return String(value) === source ? value : new Decimal(source)
}

export interface ValueTextOptions {
  /** `number`: no decimal has quotation marks, for a reader that compares them. Default `shown`. */
  readonly decimals?: 'shown' | 'number'
}

/** The JSON for display, on one line. Bytes are `{"base64":"…"}`; NaN and the infinities, which JSON lacks, are strings. */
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
