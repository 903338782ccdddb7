import type { Type } from 'avsc'
import type { Decoder, Encoder } from './schema-format.ts'
import { PREFIX_BYTES } from './wire-format.ts'

/** From this size on, the length takes at least two bytes, the first above 0x7f. Text never starts that way, and other values only with a chance of 1 in 65,000. */
const MIN_UNAMBIGUOUS_LENGTH = 64

/** Whether the schema itself is `bytes`, also as a decimal. */
export function isBytes(type: Type): boolean {
  const { underlyingType = type } = type as Type & { readonly underlyingType?: Type }
  return underlyingType.typeName === 'bytes'
}

/** Confluent's serializers omit Avro's length prefix for such a value, because the record has a length. */
export function withoutLength<T>(encode: Encoder<T>): Encoder<T> {
  return (value) => {
    const bytes = encode(value) as Buffer
    const { end } = lengthAt(bytes, PREFIX_BYTES)
    return Buffer.concat([bytes.subarray(0, PREFIX_BYTES), bytes.subarray(end)])
  }
}

/**
 * Reads a value without a length prefix. Earlier releases wrote one, and it is stripped where that is unambiguous: in longer values, and where the
 * schema's decimal cannot have that many digits.
 */
export function withOptionalLength<T>(decode: Decoder<T>, type: Type): Decoder<T> {
  const { precision = Infinity } = type as Type & { readonly precision?: number }
  return (bytes) => {
    const { length, end } = lengthAt(bytes, PREFIX_BYTES)
    const isWhole = length === bytes.length - end
    if (isWhole && (length >= MIN_UNAMBIGUOUS_LENGTH || digitsOf(bytes.subarray(PREFIX_BYTES)) > precision))
      return decode(bytes)
    const value = bytes.subarray(PREFIX_BYTES)
    return decode(Buffer.concat([bytes.subarray(0, PREFIX_BYTES), writeLong(value.length), value]))
  }
}

/** The digits of a number in two's complement. */
function digitsOf(bytes: Buffer): number {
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

/** Encodes a number or a length as Avro does. */
export function writeLong(value: number | bigint): Buffer {
  const bytes: number[] = []
  const long = BigInt(value)
  let rest = BigInt.asUintN(64, (long << 1n) ^ (long >> 63n))
  for (; rest > 0x7fn; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80)
  bytes.push(Number(rest))
  return Buffer.from(bytes)
}

/** Converts a `Uint8Array` to a `Buffer`, the only type that avsc accepts for bytes. Other values are unchanged. */
export function withBuffer(value: unknown): unknown {
  if (!(value instanceof Uint8Array) || Buffer.isBuffer(value)) return value
  return Buffer.from(value.buffer, value.byteOffset, value.byteLength)
}
