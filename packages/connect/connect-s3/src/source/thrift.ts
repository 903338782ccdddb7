/** A Thrift value of a type that Parquet page headers need. Other types are read as undefined. */
type Value = number | boolean | Fields | undefined
export type Fields = ReadonlyMap<number, Value>

const TRUE = 1
const FALSE = 2
const BYTE = 3
const INTEGERS = [4, 5]
const LONG = 6
const DOUBLE = 7
const BINARY = 8
const LIST = 9
const STRUCT = 12

const MAX_LONG_BYTES = 10
const MAX_DEPTH = 100

/**
 * Reads Thrift's compact protocol as hyparquet does, but without storing lists. It runs before hyparquet, and throws if
 * a list declares more elements than the file contains. hyparquet would allocate memory for the declared length.
 */
export class ThriftReader {
  private readonly bytes: Uint8Array
  at: number

  constructor(bytes: Uint8Array, at = 0) {
    this.bytes = bytes
    this.at = at
  }

  struct(depth = 0): Fields {
    if (depth > MAX_DEPTH) throw new Error('its metadata are nested too deeply')
    const fields = new Map<number, Value>()
    for (let id = 0; ;) {
      const head = this.byte()
      const type = head & 0x0f
      if (type === 0) return fields
      id = head >> 4 === 0 ? this.integer() : id + (head >> 4)
      fields.set(id, this.value(type, depth))
    }
  }

  private value(type: number, depth: number): Value {
    if (type === TRUE || type === FALSE) return type === TRUE
    if (INTEGERS.includes(type)) return this.integer()
    if (type === STRUCT) return this.struct(depth + 1)
    if (type === LIST) this.list(depth + 1)
    else if (type === LONG) this.long()
    else this.skip(type === BYTE ? 1 : type === DOUBLE ? 8 : type === BINARY ? this.varint() : -1)
    return undefined
  }

  private list(depth: number): void {
    const head = this.byte()
    const size = head >> 4 === 15 ? this.varint() : head >> 4
    const type = (head & 0x0f) === TRUE || (head & 0x0f) === FALSE ? BYTE : head & 0x0f
    if (size < 0 || size > this.bytes.length - this.at) throw corrupt()
    for (let left = size; left > 0; left--) this.value(type, depth)
  }

  private skip(length: number): void {
    if (length < 0 || length > this.bytes.length - this.at) throw corrupt()
    this.at += length
  }

  private integer(): number {
    const value = this.varint()
    return (value >>> 1) ^ -(value & 1)
  }

  private long(): void {
    const start = this.at
    while (this.byte() >= 0x80) if (this.at - start > MAX_LONG_BYTES) throw corrupt()
  }

  /** Reads a varint, limited to 32 bits as in hyparquet. */
  varint(): number {
    let value = 0
    for (let shift = 0; ; shift += 7) {
      const byte = this.byte()
      value |= (byte & 0x7f) << shift
      if (byte < 0x80) return value
      if (shift > 7 * MAX_LONG_BYTES) throw corrupt()
    }
  }

  byte(): number {
    const byte = this.bytes[this.at++]
    if (byte === undefined) throw corrupt()
    return byte
  }
}

function corrupt(): Error {
  return new Error('its metadata are corrupt')
}
