import { decimalText, isUnavailable, isLongNumber, type Schema } from '@millrace/connect'
import { type Column, RefusedError, type SqlValue } from '../database/database.ts'
import { geometryConversion, isGeometry } from './geometry.ts'
import { type ConversionOptions, type Convert, timeConversion } from './sql-times.ts'

/**
 * Converts a value for a column. Returns undefined to leave the column unchanged, and throws if the value does not fit.
 */
export type ToSql = (value: unknown) => SqlValue | undefined

/** Creates the conversion for a field's values. */
export function toSql(schema: Schema | null, column: Column, options: ConversionOptions): ToSql {
  const convert = timeConversion(schema, column, options) ?? conversion(schema, column, options)
  const geometry = geometryConversion(column)
  return (value) => {
    if (value === null || value === undefined) return null
    if (typeof value !== 'number' && isUnavailable(value)) return undefined
    if (typeof value !== 'object') return convert(value)
    if (isLongNumber(value))
      return /^(decimal|integer|text|json|other)$/.test(column.kind) ? value.text : convert(Number(value.text))
    return geometry !== null && isGeometry(value) ? geometry(value) : convert(value)
  }
}

function toBoolean(value: unknown): SqlValue {
  if (typeof value !== 'number' && typeof value !== 'bigint') return simple(value)
  if (Number(value) !== 0 && Number(value) !== 1)
    throw new RefusedError(
      'A boolean column holds only 0 and 1. Widen it, or convert the field to a boolean with the Cast transformation.',
    )
  return Number(value) === 1
}

function conversion(schema: Schema | null, column: Column, options: ConversionOptions): Convert {
  if (/(?:^|\.)hstore$/.test(column.type)) return hstoreText
  if (/^(?:integer|decimal|float)$/.test(column.kind) || column.type === 'money') return numberConversion(schema)
  switch (column.kind) {
    case 'bits':
      return (value) => {
        const bits = bitsText(value, schema, options)
        return bits === value && column.type === 'bit varying' ? bits : fitBits(bits, column)
      }
    case 'bytes': {
      const bytes = schema === null ? bytesOfJson : simple
      return column.type === 'vector' ? (value) => (Array.isArray(value) ? vectorBytes(value) : bytes(value)) : bytes
    }
    case 'array':
      return arrayConversion(schema, column, options)
    case 'boolean':
      return toBoolean
    case 'json':
      // Assume that a string is already JSON text, which is how databases and Debezium deliver it.
      return (value) => (typeof value === 'string' ? value : json(value))
    default:
      return schema?.name?.endsWith('VariableScaleDecimal') === true ? scaledDecimal : plainConversion(column)
  }
}

/** The default conversion. In a non-boolean column, `true` is written as text or as 1. */
function plainConversion({ kind }: Column): Convert {
  return (value) => {
    if (typeof value !== 'boolean') return simple(value)
    return kind === 'text' ? String(value) : Number(value)
  }
}

const BASE64 = /^[A-Za-z0-9+/]*={0,2}$/

function isBase64(text: string): boolean {
  return text.length % 4 === 0 && BASE64.test(text)
}

function numberConversion(schema: Schema | null): Convert {
  return (value) => {
    if (typeof value === 'object') return scaledDecimal(value)
    if (
      schema === null &&
      typeof value === 'string' &&
      isBase64(value) &&
      Number.isNaN(Number(value)) &&
      !/^\+?inf(?:inity)?$/i.test(value)
    )
      throw new RefusedError(
        "The text seems to be a decimal in Base64, whose scale is unknown without a schema. Set decimal.format=NUMERIC on the source's converter.",
      )
    return typeof value === 'boolean' ? Number(value) : (value as SqlValue)
  }
}

/** Encodes a MySQL VECTOR. */
function vectorBytes(numbers: readonly unknown[]): Uint8Array {
  const bytes = Buffer.alloc(4 * numbers.length)
  numbers.forEach((number, at) => bytes.writeFloatLE(Number(number), 4 * at))
  return bytes
}

/** Formats an `hstore`. Change events have it as a map or as JSON, and the JDBC source in the database's own format. */
function hstoreText(value: unknown): SqlValue {
  const pairs: unknown = typeof value === 'string' && /^\{\s*["}]/.test(value) ? JSON.parse(value) : value
  if (typeof pairs !== 'object' || pairs === null) return simple(value)
  const quote = (part: unknown): string =>
    part === null ? 'NULL' : `"${String(simple(part)).replaceAll(/["\\]/g, '\\$&')}"`
  return (pairs instanceof Map ? [...pairs] : Object.entries(pairs)).map((pair) => pair.map(quote).join('=>')).join()
}

function simple(value: unknown): SqlValue {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value as SqlValue
  return json(value)
}

/** Decodes bytes from JSON, where they are Base64 text. */
function bytesOfJson(value: unknown): SqlValue {
  if (typeof value !== 'string') return simple(value)
  if (isBase64(value)) return Buffer.from(value, 'base64')
  throw new RefusedError('Text without a schema for a column of bytes must be Base64.')
}

function arrayConversion(schema: Schema | null, column: Column, options: ConversionOptions): Convert {
  const element = toSql(schema?.values ?? null, { ...(column.element as Column), name: column.name }, options)
  const convert = (value: unknown): SqlValue => (Array.isArray(value) ? value.map(convert) : (element(value) ?? null))
  // Pass strings through: Debezium delivers some array types in PostgreSQL's text format.
  return (value) => (typeof value === 'string' ? value : convert(value))
}

/**
 * Formats a bit string. Debezium's `Bits` are little-endian, while the JDBC source writes big-endian bytes, or a signed
 * byte for up to 8 bits.
 */
function bitsText(given: unknown, schema: Schema | null, options: ConversionOptions): string {
  const value = schema === null && typeof given === 'string' ? bitsOfJson(given, options) : given
  if (typeof value === 'boolean') return value ? '1' : '0'
  if (typeof value === 'string') return value
  if (value instanceof Uint8Array) {
    const bytes =
      options.isChangeEvent === true || schema?.name === 'io.debezium.data.Bits' ? value.toReversed() : value
    return Array.from(bytes, (byte) => byte.toString(2).padStart(8, '0')).join('')
  }
  const number = BigInt(value as number)
  if (number >= 0) return number.toString(2)
  if (number >= -128 && (schema?.type ?? 'int8') === 'int8') return BigInt.asUintN(8, number).toString(2)
  throw new RefusedError('A column of bits cannot hold a negative number, except one of the type int8.')
}

/** Decodes the Base64 of a change event. Other JSON must spell out the bits, because its byte order is unknown. */
function bitsOfJson(text: string, { isChangeEvent }: ConversionOptions): string | Uint8Array {
  if (isChangeEvent === true && isBase64(text)) return Buffer.from(text, 'base64')
  if (/^(?:b?[01]*|x[\da-f]+)$/i.test(text)) return text
  throw new RefusedError('Text for a column of bits must consist of 0 and 1. Use a converter with schemas.')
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

/** Converts Debezium's `VariableScaleDecimal`. */
function scaledDecimal(value: unknown): SqlValue {
  const { scale, value: bytes } = value as { readonly scale?: unknown; readonly value?: unknown }
  if (typeof scale !== 'number' || (typeof bytes !== 'string' && !(bytes instanceof Uint8Array))) return simple(value)
  return decimalText(bytesOfJson(bytes) as Uint8Array, scale)
}

/** Serializes a value as JSON, keeping all digits of large numbers and encoding bytes as Base64. */
function json(value: unknown): string {
  if (typeof value === 'bigint' || isLongNumber(value)) return String(value)
  if (typeof value === 'number' && !Number.isFinite(value)) return `"${value}"`
  if (value instanceof Uint8Array) return `"${Buffer.from(value).toString('base64')}"`
  if (Array.isArray(value)) return `[${value.map(json).join()}]`
  if (typeof value !== 'object' || value === null) return JSON.stringify(value) ?? 'null'
  const entries = value instanceof Map ? [...value] : Object.entries(value)
  return `{${entries.map(([name, one]) => `${JSON.stringify(String(name))}:${json(one)}`).join()}}`
}
