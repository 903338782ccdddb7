import { getOrInsert } from '@millrace/base'
import { doubleJson, floatJson, numberJson, textJson } from '@millrace/schema-model'
import { type NullOptions, orDefault, type Schema } from '../schema.ts'
import { base64, isFields, mapEntries } from '../values/forms.ts'
import { DataError, withFieldName } from './data-error.ts'
import { decimalBytes, decimalText, isDecimal, decimalScale, parseInteger } from './decimal.ts'
import { fitsDouble, isLongNumber, LongNumber, roundNumbers, withAllDigits } from './long-numbers.ts'

export interface ValueOptions extends NullOptions {
  /** Whether decimals are written as numbers instead of Base64 bytes. */
  readonly numericDecimals: boolean
}

const DEFAULT_OPTIONS: ValueOptions = { numericDecimals: false, nullIsDefault: true }

type Encoder = (value: unknown) => string
type Decoder = (json: unknown) => unknown

/** The cached encoders, by options and schema. */
const encoders = new WeakMap<ValueOptions, WeakMap<Schema, Encoder>>()
const decoders = new WeakMap<ValueOptions, WeakMap<Schema, Decoder>>()

/** Serializes a value as JSON. Throws `DataError` if it does not fit the schema. */
export function encodeValue(schema: Schema | null, value: unknown, options = DEFAULT_OPTIONS): string {
  return schema === null ? anyJson(value) : getEncoder(schema, options)(value)
}

/** Converts parsed JSON to a Connect value. Throws `DataError` if it does not fit the schema. */
export function decodeValue(schema: Schema | null, json: unknown, options = DEFAULT_OPTIONS): unknown {
  return schema === null ? anyValue(json) : getDecoder(schema, options)(json)
}

function memoize<T>(
  cache: WeakMap<ValueOptions, WeakMap<Schema, T>>,
  options: ValueOptions,
  schema: Schema,
  make: () => T,
): T {
  const bySchema = getOrInsert(cache, options, () => new WeakMap<Schema, T>())
  return getOrInsert(bySchema, schema, make)
}

function getEncoder(schema: Schema, options: ValueOptions): Encoder {
  return memoize(encoders, options, schema, () => {
    const encode = encoderWithoutNull(schema, options)
    return (value) => {
      if (value !== null && value !== undefined) return encode(value)
      const given = orDefault(schema, value, options)
      if (given !== null) return encode(given)
      if (schema.optional !== true) throw new DataError('null, but its schema is not optional')
      return 'null'
    }
  })
}

function encoderWithoutNull(schema: Schema, options: ValueOptions): Encoder {
  if (isDecimal(schema)) return decimalEncoder(schema, options)
  switch (schema.type) {
    case 'array': {
      const item = getEncoder(schema.values as Schema, options)
      return (value) => `[${asArray(value).map(item).join()}]`
    }
    case 'map':
      return mapEncoder(schema, options)
    case 'struct':
      return structEncoder(schema, options)
    default:
      return SIMPLE[schema.type]
  }
}

const INTEGERS = { int8: 8, int16: 16, int32: 32, int64: 64 } as const

function integerEncoder(type: keyof typeof INTEGERS): Encoder {
  const bits = INTEGERS[type]
  return (value) => {
    const isWhole = typeof value === 'bigint' || Number.isSafeInteger(value)
    if (!isWhole || BigInt.asIntN(bits, BigInt(value as number)) !== BigInt(value as number))
      throw mismatch(value, type)
    return String(value)
  }
}

/**
 * Encodes integers of up to 32 bits. The range check uses plain numbers, because `bigint` would dominate the encoding
 * time.
 */
function smallIntegerEncoder(type: 'int8' | 'int16' | 'int32'): Encoder {
  const limit = 2 ** (INTEGERS[type] - 1)
  return (value) => {
    const number = typeof value === 'bigint' ? Number(value) : value
    if (typeof number !== 'number' || !Number.isInteger(number) || number < -limit || number >= limit)
      throw mismatch(value, type)
    return String(number)
  }
}

const SIMPLE: Readonly<Record<Exclude<Schema['type'], 'array' | 'map' | 'struct'>, Encoder>> = {
  int8: smallIntegerEncoder('int8'),
  int16: smallIntegerEncoder('int16'),
  int32: smallIntegerEncoder('int32'),
  int64: integerEncoder('int64'),
  float32: (value) => (typeof value === 'number' ? floatJson(value) : fail(value, 'float32')),
  float64: (value) => (typeof value === 'number' ? doubleJson(value) : fail(value, 'float64')),
  boolean: (value) => (typeof value === 'boolean' ? String(value) : fail(value, 'boolean')),
  string: (value) => (typeof value === 'string' ? textJson(value) : fail(value, 'string')),
  bytes: (value) => (value instanceof Uint8Array ? `"${base64(value)}"` : fail(value, 'bytes')),
}

function decimalEncoder(schema: Schema, { numericDecimals }: ValueOptions): Encoder {
  const scale = decimalScale(schema)
  return (value) => {
    if (typeof value !== 'string') throw mismatch(value, 'decimal')
    const bytes = decimalBytes(value, scale)
    return numericDecimals ? decimalText(bytes, scale) : `"${base64(bytes)}"`
  }
}

function structEncoder({ fields = [] }: Schema, options: ValueOptions): Encoder {
  const parts = fields.map(({ name, schema }, at) => ({
    name,
    start: `${at === 0 ? '{' : ','}${textJson(name)}:`,
    encode: getEncoder(schema, options),
  }))
  if (parts.length === 0) return () => '{}'
  return (value) => {
    if (typeof value !== 'object' || value === null || value instanceof Uint8Array) throw mismatch(value, 'struct')
    let json = ''
    let field = ''
    try {
      for (const { name, start, encode } of parts) {
        field = name
        json += start + encode((value as Record<string, unknown>)[name])
      }
    } catch (error) {
      throw withFieldName(field, error)
    }
    return `${json}}`
  }
}

/** Encodes a map with string keys as an object, and any other map as a list of pairs. */
function mapEncoder({ keys, values }: Schema, options: ValueOptions): Encoder {
  const [key, item] = [getEncoder(keys as Schema, options), getEncoder(values as Schema, options)]
  const isObject = hasTextKeys(keys)
  return (value) => {
    const entries = value instanceof Map ? [...value] : isObject && isFields(value) ? Object.entries(value) : null
    if (entries === null) throw mismatch(value, 'map')
    if (isObject && value instanceof Map && value.has(null))
      throw new DataError('JSON cannot hold a map with the key null')
    if (isObject) return `{${entries.map(([name, one]) => `${key(name)}:${item(one)}`).join()}}`
    return `[${entries.map(([name, one]) => `[${key(name)},${item(one)}]`).join()}]`
  }
}

function hasTextKeys(keys: Schema | undefined): boolean {
  return keys?.type === 'string'
}

/** Serializes a schemaless value as JSON. */
export function anyJson(value: unknown): string {
  return partJson(withAllDigits(value))
}

function partJson(value: unknown): string {
  switch (typeof value) {
    case 'string':
      return textJson(value)
    case 'number':
      return numberJson(value)
    case 'boolean':
    case 'bigint':
      return String(value)
    case 'undefined':
      return 'null'
    case 'object':
      if (value === null) return 'null'
      if (value instanceof Uint8Array) return `"${base64(value)}"`
      if (Array.isArray(value)) return `[${value.map(partJson).join()}]`
      if (isLongNumber(value)) return value.text
      return `{${mapEntries(value)
        .map(([name, one]) => `${textJson(String(name))}:${partJson(one)}`)
        .join()}}`
    default:
      throw new DataError(`a ${typeof value} cannot be written as JSON`)
  }
}

function getDecoder(schema: Schema, options: ValueOptions): Decoder {
  return memoize(decoders, options, schema, () => {
    const decode = decoderWithoutNull(schema, options)
    const ofNull = options.nullIsDefault && schema.default !== undefined ? schema.default : null
    return (json) => {
      if (json !== null && json !== undefined) return decode(json)
      if (ofNull === null && schema.optional !== true) throw new DataError('null, but its schema is not optional')
      return ofNull
    }
  })
}

function decoderWithoutNull(schema: Schema, options: ValueOptions): Decoder {
  if (isDecimal(schema)) return decimalDecoder(schema)
  switch (schema.type) {
    case 'array': {
      const item = getDecoder(schema.values as Schema, options)
      return (json) => asArray(json).map(item)
    }
    case 'map':
      return mapDecoder(schema, options)
    case 'struct':
      return structDecoder(schema, options)
    case 'bytes':
      return (json) => (typeof json === 'string' ? Buffer.from(json, 'base64') : fail(json, 'bytes'))
    case 'string':
    case 'boolean': {
      const { type } = schema
      // oxlint-disable-next-line valid-typeof
      return (json) => (typeof json === type ? json : fail(json, type))
    }
    default: {
      const { type } = schema
      return (json) => toNumber(json, type)
    }
  }
}

function toNumber(json: unknown, type: string): number | bigint {
  if (typeof json === 'number') return type === 'float32' ? Math.fround(json) : json
  if (json instanceof LongNumber)
    return type === 'int64' && json.isWhole ? (anyValue(json) as number | bigint) : toNumber(Number(json.text), type)
  const isWord = json === 'NaN' || json === 'Infinity' || json === '-Infinity'
  return isWord && type.startsWith('float') ? Number(json) : fail(json, type)
}

function decimalDecoder(schema: Schema): Decoder {
  const scale = decimalScale(schema)
  return (json) => {
    if (typeof json === 'string') return decimalText(Buffer.from(json, 'base64'), scale)
    if (typeof json !== 'number' && !(json instanceof LongNumber)) throw mismatch(json, 'decimal')
    return decimalText(decimalBytes(json instanceof LongNumber ? json.text : String(json), scale), scale)
  }
}

function structDecoder({ fields = [] }: Schema, options: ValueOptions): Decoder {
  const parts = fields.map(({ name, schema }) => ({ name, decode: getDecoder(schema, options) }))
  return (json) => {
    if (!isFields(json)) throw mismatch(json, 'struct')
    const value: Record<string, unknown> = {}
    let field = ''
    try {
      for (const { name, decode } of parts) {
        field = name
        value[name] = decode(json[name])
      }
    } catch (error) {
      throw withFieldName(field, error)
    }
    return value
  }
}

function mapDecoder({ keys, values }: Schema, options: ValueOptions): Decoder {
  const [key, item] = [getDecoder(keys as Schema, options), getDecoder(values as Schema, options)]
  if (hasTextKeys(keys))
    return (json) => {
      if (!isFields(json)) throw mismatch(json, 'map')
      return new Map(Object.entries(json).map(([name, one]) => [name, item(one)]))
    }
  return (json) => new Map(asArray(json).map((pair) => [key(asArray(pair)[0]), item(asArray(pair)[1])]))
}

/** Converts schemaless JSON to a value. Large integers become `bigint`, and long fractions are rounded. */
function anyValue(json: unknown): unknown {
  const found = { hasLongFraction: false }
  const value = exactValue(json, found)
  return found.hasLongFraction ? roundNumbers(value) : value
}

function exactValue(json: unknown, found: { hasLongFraction: boolean }): unknown {
  if (typeof json !== 'object') return json
  if (json instanceof LongNumber) {
    if (!json.isWhole && !fitsDouble(json.text)) {
      found.hasLongFraction = true
      return json
    }
    const number = Number(json.text)
    // Use `bigint` only outside the safe integer range. The same number must always get the same JavaScript type,
    // because source partitions are compared by value.
    return json.isWhole && !Number.isSafeInteger(number) ? parseInteger(json.text) : number
  }
  if (Array.isArray(json)) return json.map((item) => exactValue(item, found))
  if (!isFields(json)) return json
  for (const name in json) {
    const field = json[name]
    if (typeof field === 'object' && field !== null) json[name] = exactValue(field, found)
  }
  return json
}

function asArray(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : fail(value, 'array')
}

function fail(value: unknown, type: string): never {
  throw mismatch(value, type)
}

function mismatch(value: unknown, type: string): DataError {
  const shown = value instanceof Uint8Array ? `${value.length} bytes` : (JSON.stringify(String(value)) ?? 'undefined')
  return new DataError(`${shown.slice(0, 100)} (${typeof value}) does not fit the type ${type} of its schema`)
}
