import { asBuffer } from '@millrace/base'
import type { Data } from '../record.ts'
import { OPTIONAL_STRING, type Schema } from '../schema.ts'
import { toText } from '../transforms/cast.ts'
import type { Converter } from './converter.ts'
import { DataError } from './data-error.ts'
import { anyJson } from './json-values.ts'

const OPTIONAL_BYTES: Schema = Object.freeze({ type: 'bytes', optional: true })

/** Kafka's `StringConverter`, which writes values as UTF-8 text. Structs and lists are written as JSON. */
export const stringConverter: Converter = {
  encode(_topic, { schema, value }) {
    if (value === null || value === undefined) return null
    const isPlain = typeof value !== 'object' || value instanceof Uint8Array
    return isPlain ? toText(value, schema) : anyJson(value)
  },
  decode(_topic, bytes) {
    return { schema: OPTIONAL_STRING, value: bytes === null ? null : asBuffer(bytes).toString() }
  },
}

/** `ByteArrayConverter`: bytes as they are. */
export const bytesConverter: Converter = {
  encode(_topic, { schema, value }) {
    if (value === null || value === undefined) return null
    if (value instanceof Uint8Array) return value
    throw new DataError(`ByteArrayConverter writes only bytes, but got the type ${schema?.type ?? typeof value}`)
  },
  // Copy the bytes, so that they do not keep the large fetch buffer in memory.
  decode: (_topic, bytes) => ({ schema: OPTIONAL_BYTES, value: bytes === null ? null : Buffer.from(bytes) }),
}

interface NumberFormat {
  readonly type: Schema['type']
  readonly size: number
  readonly write: (into: Buffer, value: number | bigint) => void
  readonly read: (from: Buffer) => unknown
}

const NUMBERS: Readonly<Record<string, NumberFormat>> = {
  ShortConverter: {
    type: 'int16',
    size: 2,
    write: (into, value) => void into.writeInt16BE(Number(value)),
    read: (from) => from.readInt16BE(),
  },
  IntegerConverter: {
    type: 'int32',
    size: 4,
    write: (into, value) => void into.writeInt32BE(Number(value)),
    read: (from) => from.readInt32BE(),
  },
  LongConverter: {
    type: 'int64',
    size: 8,
    write: (into, value) => void into.writeBigInt64BE(BigInt(value)),
    read(from) {
      const value = from.readBigInt64BE()
      return Number.isSafeInteger(Number(value)) ? Number(value) : value
    },
  },
  FloatConverter: {
    type: 'float32',
    size: 4,
    write: (into, value) => void into.writeFloatBE(Number(value)),
    read: (from) => from.readFloatBE(),
  },
  DoubleConverter: {
    type: 'float64',
    size: 8,
    write: (into, value) => void into.writeDoubleBE(Number(value)),
    read: (from) => from.readDoubleBE(),
  },
}

/**
 * Returns a converter such as `LongConverter`, which is byte-compatible with Kafka's serializers. Null for an unknown
 * name.
 */
export function numberConverter(name: string): Converter | null {
  if (name === 'BooleanConverter') return booleanConverter
  const format = NUMBERS[name]
  if (format === undefined) return null
  const schema: Schema = Object.freeze({ type: format.type, optional: true })
  return {
    encode(_topic, { value }) {
      if (value === null || value === undefined) return null
      if (typeof value !== 'number' && typeof value !== 'bigint')
        throw new DataError(`${name} cannot write a ${typeof value}`)
      const bytes = Buffer.alloc(format.size)
      format.write(bytes, value)
      const isExact = format.type.startsWith('int')
        ? Number.isInteger(Number(value))
        : typeof value === 'number' || Number.isSafeInteger(Number(value))
      if (!isExact)
        throw new DataError(`${name} cannot write ${value} exactly. Convert it with the Cast transformation first.`)
      return bytes
    },
    decode(_topic, bytes) {
      if (bytes === null) return { schema, value: null }
      if (bytes.length !== format.size) throw new DataError(`Size of data received by ${name} is not ${format.size}`)
      return { schema, value: format.read(asBuffer(bytes)) }
    },
  }
}

const OPTIONAL_BOOLEAN: Schema = Object.freeze({ type: 'boolean', optional: true })

const booleanConverter: Converter = {
  encode(_topic, { value }: Data) {
    if (value === null || value === undefined) return null
    if (typeof value !== 'boolean') throw new DataError(`BooleanConverter cannot write a ${typeof value}`)
    return Buffer.of(value ? 1 : 0)
  },
  decode(_topic, bytes) {
    if (bytes === null) return { schema: OPTIONAL_BOOLEAN, value: null }
    if (bytes.length !== 1) throw new DataError('Size of data received by BooleanConverter is not 1')
    return { schema: OPTIONAL_BOOLEAN, value: bytes[0] !== 0 }
  },
}
