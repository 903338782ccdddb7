import { rawNumber } from '@millrace/base'
import {
  base64,
  type Data,
  DECIMAL,
  decimalText,
  isLongNumber,
  type Schema,
  TIME_TYPES,
  unscaledText,
  withAllDigits,
} from '@millrace/connect'
import type { FieldMapping, Properties } from './mapping.ts'

/** A document, ready for `JSON.stringify`. */
export type Document = Readonly<Record<string, unknown>>

/** A record that cannot become a document. */
export class InvalidRecordError extends Error {
  override readonly name = 'InvalidRecordError'
}

/** The maximum ID length that the servers accept. */
const MAX_ID_BYTES = 512

/** Derives a document ID from a record key: the key as text, or its fields joined with `+`. */
export function documentId(key: unknown): string {
  const id = idText(key as KeyPart)
  if (id === '')
    throw new InvalidRecordError(
      'The record has no key, which is the id of its document. Set key.ignore=true for topics without keys.',
    )
  if (Buffer.byteLength(id) > MAX_ID_BYTES)
    throw new InvalidRecordError(`The key has more than ${MAX_ID_BYTES} bytes, which is the limit for an id.`)
  return id
}

type KeyPart = string | number | bigint | boolean | object | null | undefined

function idText(key: KeyPart): string {
  if (key === null || key === undefined) return ''
  if (typeof key !== 'object') return String(key)
  if (key instanceof Uint8Array || Array.isArray(key))
    throw new InvalidRecordError('The key is not a string or a number, and has no fields.')
  const parts: readonly KeyPart[] = key instanceof Map ? [...key.values()] : Object.values(key)
  if (parts.length === 1) return idText(parts[0])
  // Escape `+` and `%` in the fields, so that different keys always get different IDs.
  return parts.map((part) => idText(part).replaceAll(/[%+]/g, encodeURIComponent)).join('+')
}

/** Turns values of records into documents. */
export class DocumentFormat {
  /** Whether maps with string keys are written as objects. */
  private readonly compactMaps: boolean

  constructor(compactMaps: boolean) {
    this.compactMaps = compactMaps
  }

  /**
   * Converts a record value to a document. `properties` is the index mapping, which determines which time fields are
   * written as dates. Throws `InvalidRecordError` if the value has no fields.
   */
  toDocument({ schema, value }: Data, properties: Properties | null): Document {
    const json = this.json(schema, withAllDigits(value), properties === null ? undefined : { properties })
    if (typeof json === 'object' && json !== null && !Array.isArray(json)) return json as Document
    throw new InvalidRecordError(
      `The value has no fields, which a document needs: ${JSON.stringify(json).slice(0, 100)}`,
    )
  }

  private json(schema: Schema | null, value: unknown, field: FieldMapping | undefined): unknown {
    if (value === null || value === undefined) return null
    const logical = schema?.name === undefined ? undefined : logicalJson(schema.name, value, field)
    if (logical !== undefined) return logical
    if (typeof value === 'bigint') return rawNumber(String(value))
    if (typeof value === 'number' && !Number.isFinite(value)) return String(value)
    if (typeof value !== 'object') return value
    if (isLongNumber(value)) return rawNumber(value.text)
    if (value instanceof Uint8Array) return base64(value)
    if (Array.isArray(value)) return value.map((element) => this.json(schema?.values ?? null, element, field))
    if (value instanceof Map) return this.mapJson(schema, [...value], field)
    if (schema?.type === 'map') return this.mapJson(schema, Object.entries(value), field)
    const names = schema?.fields ?? Object.keys(value).map((name) => ({ name, schema: null }))
    const fields = value as Readonly<Record<string, unknown>>
    return Object.fromEntries(
      names.map(({ name, schema: own }) => [name, this.json(own, fields[name], field?.properties?.[name])]),
    )
  }

  private mapJson(
    schema: Schema | null,
    entries: readonly [unknown, unknown][],
    field: FieldMapping | undefined,
  ): unknown {
    const { keys = null, values = null } = schema ?? {}
    const isObject = this.compactMaps && (keys === null || keys.type === 'string')
    const own = field?.properties
    if (isObject)
      return Object.fromEntries(entries.map(([key, value]) => [key, this.json(values, value, own?.[String(key)])]))
    return entries.map(([key, value]) => ({
      key: this.json(keys, key, own?.['key']),
      value: this.json(values, value, own?.['value']),
    }))
  }
}

/** Infinity is about the largest 64-bit value in any unit. Servers reject the smallest, so that one is converted. */
const INFINITY = 9.223372e18

/** Converts a value of a logical type to JSON. Returns undefined if the plain value should be written. */
function logicalJson(name: string, value: unknown, field: FieldMapping | undefined): unknown {
  const time = TIME_TYPES.get(name)
  if (time !== undefined && time.of !== 'time' && (typeof value === 'number' || typeof value === 'bigint'))
    return field?.type?.startsWith('date') === true && value < INFINITY
      ? dateJson(BigInt(value) * time.nanos, name)
      : undefined
  if (name === DECIMAL && typeof value === 'string') return /^-?\d/.test(value) ? rawNumber(value) : value
  if (name !== 'io.debezium.data.VariableScaleDecimal') return undefined
  const { scale, value: bytes } = value as { readonly scale: number; readonly value: Uint8Array }
  return rawNumber(decimalText(bytes, scale))
}

/** Formats a time as a date string. A year that does not have four digits needs milliseconds since the epoch. */
function dateJson(nanos: bigint, name: string): unknown {
  const second = 1_000_000_000n
  const fraction = ((nanos % second) + second) % second
  const date = new Date(Number((nanos - fraction) / 1_000_000n))
  const year = date.getUTCFullYear()
  if (!(year >= 0 && year <= 9999)) return rawNumber(unscaledText(nanos, 6).replace(/\.?0+$/, ''))
  const text = date.toISOString()
  if (name.endsWith('.Date')) return text.slice(0, 10)
  const digits = String(fraction)
    .padStart(9, '0')
    .replace(/(000){1,2}$/, '')
  return `${text.slice(0, 19)}.${digits}Z`
}
