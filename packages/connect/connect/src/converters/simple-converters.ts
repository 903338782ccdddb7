import { asBuffer } from '@millrace/base'
import type { Data } from '../record.ts'
import { OPTIONAL_BYTES, OPTIONAL_STRING, type Schema } from '../schema.ts'
import { toText } from '../transforms/cast.ts'
import { narrowInteger } from '../values/forms.ts'
import type { Converter } from './converter.ts'
import { DataError } from './data-error.ts'
import { anyJson } from './json-values.ts'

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

const NUMBERS = {
  ShortConverter: { type: 'int16', size: 2, write: 'writeInt16BE', read: 'readInt16BE' },
  IntegerConverter: { type: 'int32', size: 4, write: 'writeInt32BE', read: 'readInt32BE' },
  LongConverter: { type: 'int64', size: 8, write: 'writeBigInt64BE', read: 'readBigInt64BE' },
  FloatConverter: { type: 'float32', size: 4, write: 'writeFloatBE', read: 'readFloatBE' },
  DoubleConverter: { type: 'float64', size: 8, write: 'writeDoubleBE', read: 'readDoubleBE' },
} as const

/** Returns a converter such as `LongConverter`, which is byte-compatible with Kafka's serializers. */
export function numberConverter(name: keyof typeof NUMBERS): Converter {
  const format = NUMBERS[name]
  const schema: Schema = Object.freeze({ type: format.type, optional: true })
  return {
    encode(_topic, { value }) {
      if (value === null || value === undefined) return null
      if (typeof value !== 'number' && typeof value !== 'bigint')
        throw new DataError(`${name} cannot write a ${typeof value}`)
      const bytes = Buffer.alloc(format.size)
      if (format.type === 'int64') bytes[format.write](BigInt(value))
      else bytes[format.write](Number(value))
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
      const value = asBuffer(bytes)[format.read]()
      return { schema, value: typeof value === 'bigint' ? narrowInteger(value) : value }
    },
  }
}

const OPTIONAL_BOOLEAN: Schema = Object.freeze({ type: 'boolean', optional: true })

export const booleanConverter: Converter = {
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
