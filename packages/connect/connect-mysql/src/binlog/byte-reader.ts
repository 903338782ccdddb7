import { narrowInteger } from '@millrace/connect'

/**
 * Reads numbers and strings in MySQL's binary formats sequentially. Throws a `RangeError` if the input is truncated.
 */
export class ByteReader {
  readonly bytes: Buffer
  offset: number
  readonly end: number

  constructor(bytes: Buffer, offset = 0, end = bytes.length) {
    this.bytes = bytes
    this.offset = offset
    this.end = end
  }

  get remaining(): number {
    return this.end - this.offset
  }

  u8(): number {
    return this.bytes.readUInt8(this.advance(1))
  }

  u16(): number {
    return this.bytes.readUInt16LE(this.advance(2))
  }

  u32(): number {
    return this.bytes.readUInt32LE(this.advance(4))
  }

  /** Reads an unsigned little-endian integer of 1 to 6 bytes. */
  uint(size: number): number {
    return this.bytes.readUIntLE(this.advance(size), size)
  }

  /** An unsigned big-endian integer of 1 to 6 bytes. */
  uintBe(size: number): number {
    return this.bytes.readUIntBE(this.advance(size), size)
  }

  int(size: number): number {
    return this.bytes.readIntLE(this.advance(size), size)
  }

  u64(): number | bigint {
    return narrowInteger(this.bytes.readBigUInt64LE(this.advance(8)))
  }

  i64(): number | bigint {
    return narrowInteger(this.bytes.readBigInt64LE(this.advance(8)))
  }

  f32(): number {
    return this.bytes.readFloatLE(this.advance(4))
  }

  f64(): number {
    return this.bytes.readDoubleLE(this.advance(8))
  }

  /** A length-encoded integer, of 1, 3, 4 or 9 bytes. */
  lengthEncoded(): number {
    const first = this.u8()
    if (first < 0xfb) return first
    if (first === 0xfc) return this.u16()
    if (first === 0xfd) return this.uint(3)
    return Number(this.u64())
  }

  /** Returns the next bytes as a view, without copying them. */
  slice(size: number): Buffer {
    const start = this.advance(size)
    return this.bytes.subarray(start, start + size)
  }

  text(size: number): string {
    const start = this.advance(size)
    return this.bytes.toString('utf8', start, start + size)
  }

  skip(size: number): void {
    this.advance(size)
  }

  private advance(size: number): number {
    const start = this.offset
    if (size < 0 || start + size > this.end) throw new RangeError(`${size} bytes are missing at byte ${start}`)
    this.offset = start + size
    return start
  }
}
