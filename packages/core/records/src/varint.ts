import { ErrorCode } from '@millrace/base'
import { InvalidBatch } from './errors.ts'

/**
 * The multiplier for a varlong's tenth byte. That byte starts at bit 63, but the lowest 28 bits are accumulated
 * separately, which leaves 35.
 */
const TENTH_BYTE = 2 ** 35
const TRUNCATED = 'the data ends inside a number'

/**
 * Reads zig-zag varints from a buffer, one after another. Throws {@link InvalidBatch} if a read goes past `end`, or if
 * a number is too long.
 */
export class VarintReader {
  readonly bytes: Uint8Array
  readonly end: number
  at: number

  constructor(bytes: Uint8Array, at = 0, end: number = bytes.length) {
    this.bytes = bytes
    this.at = at
    this.end = end
  }

  /** A 32-bit zig-zag varint of at most five bytes. */
  varint(): number {
    // The fast path for the common one-byte case. It is kept small so that V8 can inline it for every record field.
    const first = this.at < this.end ? (this.bytes[this.at] as number) : 0x80
    if (first >= 0x80) return this.longVarint()
    this.at++
    return (first >> 1) ^ ((first << 31) >> 31)
  }

  private longVarint(): number {
    const { bytes, end } = this
    let result = 0
    for (let { at } = this, shift = 0; at < end; shift += 7) {
      const byte = bytes[at++] as number
      if (shift === 28 && byte > 0x0f) throw corrupt('a varint is longer than 32 bits')
      result |= (byte & 0x7f) << shift
      if (byte >= 0x80) continue
      this.at = at
      return (result >>> 1) ^ ((result << 31) >> 31)
    }
    throw corrupt(TRUNCATED)
  }

  /**
   * A 64-bit zig-zag varint of at most ten bytes. Throws if a double cannot represent it exactly. Only the lowest bit
   * of the tenth byte is used, as in Kafka's clients.
   */
  varlong(): number {
    const value = this.roundedVarlong()
    if (!Number.isSafeInteger(value)) throw corrupt('a varlong is not an exact integer')
    return value
  }

  /** Like `varlong`, but rounds a value that needs more than 53 bits. */
  roundedVarlong(): number {
    let low = 0
    for (let shift = 0; shift < 28; shift += 7) {
      const byte = this.byte()
      low |= (byte & 0x7f) << shift
      if (byte < 0x80) return (low >>> 1) ^ ((low << 31) >> 31)
    }
    // Accumulate the bits above the lowest 28 in a separate number. The zig-zag value has an extra bit for the sign, so
    // it may not fit into a double's 53 bits even if the decoded value does.
    let high = 0
    for (let scale = 1; scale <= TENTH_BYTE; scale *= 128) {
      const byte = this.byte()
      high += (byte & (scale === TENTH_BYTE ? 1 : 0x7f)) * scale
      if (byte < 0x80) return unzigzag(low, high)
    }
    throw corrupt('a varlong is longer than 64 bits')
  }

  /** Skips `length` bytes, and returns their position. */
  skip(length: number): number {
    const from = this.at
    if (length < 0 || length > this.end - from) throw tooLong(length, this.end - from)
    this.at = from + length
    return from
  }

  private byte(): number {
    if (this.at >= this.end) throw corrupt(TRUNCATED)
    return this.bytes[this.at++] as number
  }
}

function unzigzag(low: number, high: number): number {
  const magnitude = high * 2 ** 27 + (low >>> 1)
  return (low & 1) === 0 ? magnitude : -magnitude - 1
}

function tooLong(length: number, left: number): InvalidBatch {
  return corrupt(`a field has a length of ${length} bytes, but only ${left} are left`)
}

function corrupt(message: string): InvalidBatch {
  return new InvalidBatch(ErrorCode.INVALID_RECORD, message)
}

/** The size of a 32-bit zig-zag varint in bytes. */
export function varintBytes(value: number): number {
  const zigzag = ((value << 1) ^ (value >> 31)) >>> 0
  if (zigzag < 0x80) return 1
  if (zigzag < 0x4000) return 2
  if (zigzag < 0x200000) return 3
  return zigzag < 0x10000000 ? 4 : 5
}

/** The size of a 64-bit zig-zag varint in bytes; `value` is a safe integer. */
export function varlongBytes(value: number): number {
  let bytes = 1
  for (let rest = Math.floor(zigzagMagnitude(value) / 64); rest > 0; rest = Math.floor(rest / 128)) bytes++
  return bytes
}

/** Writes a 32-bit zig-zag varint and returns the position after it. */
export function writeVarint(into: Uint8Array, at: number, value: number): number {
  let zigzag = ((value << 1) ^ (value >> 31)) >>> 0
  for (; zigzag >= 0x80; zigzag >>>= 7) into[at++] = (zigzag & 0x7f) | 0x80
  into[at++] = zigzag
  return at
}

/** Writes a 64-bit zig-zag varint and returns the position after it; `value` is a safe integer. */
export function writeVarlong(into: Uint8Array, at: number, value: number): number {
  // Write the sign and the lowest six bits first, so that no intermediate value exceeds the precision of a double.
  const magnitude = zigzagMagnitude(value)
  let rest = Math.floor(magnitude / 64)
  into[at++] = ((magnitude & 63) << 1) | (value < 0 ? 1 : 0) | (rest > 0 ? 0x80 : 0)
  for (; rest > 0; rest = Math.floor(rest / 128)) into[at++] = (rest & 127) | (rest >= 128 ? 0x80 : 0)
  return at
}

/** Returns a number's zig-zag encoding shifted right by one bit, which drops the sign bit. */
function zigzagMagnitude(value: number): number {
  return value < 0 ? -value - 1 : value
}
