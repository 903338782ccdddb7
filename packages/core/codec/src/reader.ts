import { LONG_MAX, LONG_MIN } from '@millrace/base'
import { DecodeError, TooManyElementsError } from './errors.ts'
import { decodeUtf8 } from './utf8.ts'

/** Limits for the memory that decoding needs. */
export interface DecodeLimits {
  /**
   * The maximum total number of array elements and tagged fields in a message, at any depth. A 2-byte element decodes
   * to a 100-byte object, so without a limit a valid frame could take 50 times its size in memory.
   */
  readonly maxElements: number
}

/** The default limits, which suffice for any request or record. Responses from a very large cluster can need more. */
export const DEFAULT_LIMITS: DecodeLimits = { maxElements: 1_000_000 }

/**
 * Reads bytes in Kafka's encoding, big endian. Every read checks the remaining length and throws {@link DecodeError}
 * before it allocates memory. Byte fields are views of the given bytes. Copy them if they are kept longer than the
 * frame.
 */
export class Reader {
  readonly bytes: Uint8Array
  at = 0
  private end: number
  private readonly limits: DecodeLimits
  private elementsLeft: number

  constructor(bytes: Uint8Array, limits: DecodeLimits = DEFAULT_LIMITS) {
    this.bytes = bytes
    this.end = bytes.length
    this.limits = limits
    this.elementsLeft = limits.maxElements
  }

  get remaining(): number {
    return this.end - this.at
  }

  int8(): number {
    return (this.uint8() << 24) >> 24
  }

  uint8(): number {
    return this.bytes[this.advance(1)] as number
  }

  int16(): number {
    return (this.uint16() << 16) >> 16
  }

  uint16(): number {
    const at = this.advance(2)
    return ((this.bytes[at] as number) << 8) | (this.bytes[at + 1] as number)
  }

  int32(): number {
    return int32At(this.bytes, this.advance(4))
  }

  uint32(): number {
    return this.int32() >>> 0
  }

  /** A safe integer, LONG_MIN or LONG_MAX; any other value is an error. */
  int64(): number {
    const at = this.advance(8)
    const high = int32At(this.bytes, at)
    const low = int32At(this.bytes, at + 4) >>> 0
    const value = high * 0x1_0000_0000 + low
    if (Number.isSafeInteger(value)) return value
    if (high === 0x7fff_ffff && low === 0xffff_ffff) return LONG_MAX
    if (high === -0x8000_0000 && low === 0) return LONG_MIN
    throw new DecodeError('an int64 is outside of the supported range of ±2^53')
  }

  float64(): number {
    return new DataView(this.bytes.buffer, this.bytes.byteOffset + this.advance(8), 8).getFloat64(0)
  }

  /** An unsigned varint of at most 32 bits. */
  uvarint(): number {
    const first = this.uint8()
    if (first < 0x80) return first
    let value = first & 0x7f
    for (let shift = 7; shift < 28; shift += 7) {
      const next = this.uint8()
      value |= (next & 0x7f) << shift
      if (next < 0x80) return value
    }
    const last = this.uint8()
    if (last > 0x0f) throw new DecodeError('a varint has more than 32 bits')
    return (value | (last << 28)) >>> 0
  }

  /** The next `length` bytes as a view. */
  slice(length: number): Uint8Array {
    const at = this.advance(length)
    return new Uint8Array(this.bytes.buffer, this.bytes.byteOffset + at, length)
  }

  /** The next `length` bytes as UTF-8 text. */
  text(length: number): string {
    const at = this.advance(length)
    return decodeUtf8(this.bytes, at, at + length)
  }

  skip(length: number): void {
    this.advance(length)
  }

  /**
   * Checks an array length before memory is allocated: `count` elements of at least `minBytes` must fit into the
   * remaining bytes.
   */
  expectElements(count: number, minBytes: number): void {
    if (count > this.remaining / minBytes)
      throw new DecodeError(`an array of ${count} elements does not fit into the remaining ${this.remaining} bytes`)
    this.elementsLeft -= count
    if (this.elementsLeft < 0)
      throw new TooManyElementsError(
        `the message has too many array elements: more than ${this.limits.maxElements} elements in all its lists`,
      )
  }

  /**
   * Limits the reader to the next `length` bytes. Returns the previous end, which must be passed to {@link popLimit}.
   */
  pushLimit(length: number): number {
    if (length > this.remaining) throw this.pastEnd(length)
    const outer = this.end
    this.end = this.at + length
    return outer
  }

  /** Removes the limit. All bytes within it must have been read. */
  popLimit(outer: number): void {
    this.expectEnd()
    this.end = outer
  }

  /** Throws if there are more bytes. */
  expectEnd(): void {
    if (this.at !== this.end) throw new DecodeError(`${this.remaining} unexpected bytes at the end`)
  }

  private advance(length: number): number {
    const at = this.at
    if (length > this.end - at) throw this.pastEnd(length)
    this.at = at + length
    return at
  }

  private pastEnd(length: number): DecodeError {
    return new DecodeError(`${length} bytes expected, but only ${this.remaining} left`)
  }
}

/** Reads an int32 without a DataView, because creating one costs as much as decoding a small request. */
function int32At(bytes: Uint8Array, at: number): number {
  const b = bytes as readonly number[] & Uint8Array
  return (b[at]! << 24) | (b[at + 1]! << 16) | (b[at + 2]! << 8) | b[at + 3]!
}
