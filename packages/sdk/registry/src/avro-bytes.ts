import { writeLong } from '@millrace/schema-model'
import type { Type } from 'avsc'
import { SchemaError } from './errors.ts'
import type { Decoder, Encoder } from './schema-format.ts'
import { PREFIX_BYTES } from './wire-format.ts'

/** Whether the top-level type is `bytes`, including a decimal stored as bytes. */
export function isBytes(type: Type): boolean {
  const { underlyingType = type } = type as Type & { readonly underlyingType?: Type }
  return underlyingType.typeName === 'bytes'
}

/** Encodes a top-level `bytes` value without Avro's length prefix, as Confluent's serializers do. */
export function encodingWithoutLength<T>(encode: Encoder<T>): Encoder<T> {
  return (value) => {
    const bytes = encode(value) as Buffer
    const { end } = lengthAt(bytes, PREFIX_BYTES)
    return Buffer.concat([bytes.subarray(0, PREFIX_BYTES), bytes.subarray(end)])
  }
}

/**
 * Returns a decoder for a top-level `bytes` value that was written without Avro's length prefix. The caller must know
 * that there is no prefix. This cannot be detected, because the first bytes of the data may look like a length.
 */
export function decodingWithoutLength<T>(decode: Decoder<T>, type: Type): Decoder<T> {
  const { precision } = type as Type & { readonly precision?: number }
  return (bytes) => {
    const value = bytes.subarray(PREFIX_BYTES)
    if (precision !== undefined && startsWithLength(value) && countDigits(value) > precision)
      throw new SchemaError(
        `the decimal has more than the ${precision} digits of its schema, and seems to begin with its length`,
        'If an earlier release wrote it, read it with `bytesWithLength: true` or --bytes-with-length.',
      )
    return decode(Buffer.concat([bytes.subarray(0, PREFIX_BYTES), writeLong(value.length), value]))
  }
}

function startsWithLength(value: Buffer): boolean {
  const { length, end } = lengthAt(value, 0)
  return length === value.length - end
}

/** Counts the decimal digits of a two's complement integer. */
function countDigits(bytes: Buffer): number {
  const number = BigInt.asIntN(8 * bytes.length, BigInt(`0x0${bytes.toString('hex')}`))
  return String(number < 0n ? -number : number).length
}

/** Decodes an Avro length (a zigzag varint); -1 if there is none. */
function lengthAt(bytes: Buffer, start: number): { readonly length: number; readonly end: number } {
  let value = 0
  for (let at = start; at < Math.min(bytes.length, start + 5); at++) {
    const byte = bytes[at] as number
    value += (byte & 0x7f) * 2 ** (7 * (at - start))
    if (byte < 0x80) return { length: value % 2 === 0 ? value / 2 : -1, end: at + 1 }
  }
  return { length: -1, end: start }
}

/** Converts a `Uint8Array` to a `Buffer`, the only type that avsc accepts for bytes. Other values are unchanged. */
export function withBuffer(value: unknown): unknown {
  if (!(value instanceof Uint8Array) || Buffer.isBuffer(value)) return value
  return Buffer.from(value.buffer, value.byteOffset, value.byteLength)
}
