import { concatBytes, LONG_MAX, LONG_MIN } from '@millrace/base'
import { EncodeError } from './errors.ts'
import { encodeUtf8, isAsciiText } from './utf8.ts'

/**
 * Byte fields of at least this length are not copied, but become separate parts of the output. For shorter fields,
 * copying is faster.
 */
const REFERENCE_FROM = 1024
/**
 * The size of a writer's first buffer. The buffer comes from a shared pool, because allocating one would take longer
 * than encoding a typical message.
 */
const FIRST_BYTES = 256
const SLAB_BYTES = 8 * 1024

interface Memory {
  readonly bytes: Uint8Array<ArrayBuffer>
  readonly view: DataView
}

let slab = allocate(SLAB_BYTES)
let taken = 0

function allocate(size: number): Memory {
  const bytes = new Uint8Array(size)
  return { bytes, view: new DataView(bytes.buffer) }
}

/**
 * Encodes values as parts for one vectored write. Small values are copied into buffers. Large byte fields become
 * separate parts without a copy, so the caller must not modify those bytes until the parts are sent. Call
 * {@link Writer.parts} once, at the end.
 */
export class Writer {
  private readonly done: Uint8Array[] = []
  private doneBytes = 0
  private buffer: Uint8Array<ArrayBuffer>
  private view: DataView
  /** The start of the current part in `buffer`. */
  private from: number
  private at: number
  /** The end of this writer's region of `buffer`. Other writers may use the rest of the buffer. */
  private end: number
  /**
   * The current nesting depth of tagged fields. A tagged field's size prefix is inserted only after its content has
   * been written. The whole content must therefore be copied into the buffer, even large byte fields.
   */
  private depth = 0

  constructor() {
    if (taken + FIRST_BYTES > SLAB_BYTES) {
      slab = allocate(SLAB_BYTES)
      taken = 0
    }
    this.buffer = slab.bytes
    this.view = slab.view
    this.from = this.at = taken
    this.end = taken += FIRST_BYTES
  }

  /** The number of bytes written so far. */
  get size(): number {
    return this.doneBytes + this.at - this.from
  }

  /**
   * Reserves about `length` bytes in a single allocation, because each allocation can trigger a garbage collection
   * step.
   */
  ensureCapacity(length: number): void {
    this.at = this.reserve(length)
  }

  int8(value: number): void {
    if ((value << 24) >> 24 !== value) throw outOfRange(value, 'int8')
    const at = this.reserve(1)
    this.view.setInt8(at, value)
  }

  uint8(value: number): void {
    if ((value & 0xff) !== value) throw outOfRange(value, 'uint8')
    const at = this.reserve(1)
    this.view.setUint8(at, value)
  }

  int16(value: number): void {
    if ((value << 16) >> 16 !== value) throw outOfRange(value, 'int16')
    const at = this.reserve(2)
    this.view.setInt16(at, value)
  }

  uint16(value: number): void {
    if ((value & 0xffff) !== value) throw outOfRange(value, 'uint16')
    const at = this.reserve(2)
    this.view.setUint16(at, value)
  }

  int32(value: number): void {
    if ((value | 0) !== value) throw outOfRange(value, 'int32')
    const at = this.reserve(4)
    this.view.setInt32(at, value)
  }

  uint32(value: number): void {
    if (value >>> 0 !== value) throw outOfRange(value, 'uint32')
    const at = this.reserve(4)
    this.view.setUint32(at, value)
  }

  /** Writes a safe integer, LONG_MIN or LONG_MAX. */
  int64(value: number): void {
    if (!Number.isSafeInteger(value)) {
      this.int64Sentinel(value)
      return
    }
    const high = Math.floor(value / 0x1_0000_0000)
    const at = this.reserve(8)
    this.view.setInt32(at, high)
    this.view.setUint32(at + 4, value - high * 0x1_0000_0000)
  }

  float64(value: number): void {
    if (typeof value !== 'number') throw outOfRange(value, 'float64')
    const at = this.reserve(8)
    this.view.setFloat64(at, value)
  }

  uvarint(value: number): void {
    if (value >>> 0 !== value) throw outOfRange(value, 'unsigned varint')
    const at = this.reserve(5)
    this.at = at + putUvarint(this.buffer, at, value)
  }

  /**
   * Writes text as UTF-8 with its length before it: an int16, or length + 1 as a varint if `compact`. The maximum is
   * 32,767 bytes, as in Kafka.
   */
  text(text: string, compact: boolean): void {
    if (typeof text !== 'string') throw new EncodeError(`${describe(text)} is not a string`)
    if (!isAsciiText(text)) {
      const bytes = encodeUtf8(text)
      this.textLength(bytes.length, compact)
      this.raw(bytes)
      return
    }
    this.textLength(text.length, compact)
    const at = this.reserve(text.length)
    const buffer = this.buffer
    for (let i = 0; i < text.length; i++) buffer[at + i] = text.charCodeAt(i)
  }

  /** Copies the bytes. */
  raw(bytes: Uint8Array): void {
    const at = this.reserve(bytes.length)
    this.buffer.set(bytes, at)
  }

  /** Appends the bytes; long ones are not copied. */
  append(bytes: Uint8Array): void {
    if (bytes.length < REFERENCE_FROM || this.depth > 0) {
      this.raw(bytes)
      return
    }
    this.flush()
    this.done.push(bytes)
    this.doneBytes += bytes.length
  }

  /** Begins a section that is prefixed with its size as a varint. Pass the result to {@link endSized}. */
  beginSized(): number {
    this.depth++
    return this.reserve(1) + 1 - this.from
  }

  endSized(mark: number): void {
    this.depth--
    const start = mark + this.from
    const size = this.at - start
    const extra = uvarintLength(size) - 1
    if (extra > 0) {
      this.reserve(extra)
      const moved = mark + this.from
      this.buffer.copyWithin(moved + extra, moved, moved + size)
    }
    putUvarint(this.buffer, mark + this.from - 1, size)
  }

  /** Returns the parts. The writer must not be used afterwards. */
  parts(): Uint8Array[] {
    this.flush()
    // Return the unused rest of the shared buffer, for the next writer.
    if (this.buffer === slab.bytes && this.end === taken) this.end = taken = this.at
    return this.done
  }

  /** Returns everything as a single array. The writer must not be used afterwards. */
  bytes(): Uint8Array {
    return concatBytes(this.parts())
  }

  private textLength(length: number, compact: boolean): void {
    if (length > 0x7fff) throw new EncodeError(`a string has ${length} bytes, more than the maximum of 32767`)
    if (compact) this.uvarint(length + 1)
    else this.int16(length)
  }

  private int64Sentinel(value: number): void {
    if (value !== LONG_MAX && value !== LONG_MIN) throw outOfRange(value, 'exact int64')
    const at = this.reserve(8)
    this.view.setInt32(at, value === LONG_MAX ? 0x7fff_ffff : -0x8000_0000)
    this.view.setUint32(at + 4, value === LONG_MAX ? 0xffff_ffff : 0)
  }

  private flush(): void {
    if (this.at === this.from) return
    this.done.push(this.buffer.subarray(this.from, this.at))
    this.doneBytes += this.at - this.from
    this.from = this.at
  }

  /**
   * Reserves `length` bytes and returns their position. This may replace `buffer` and `view`, so callers must access
   * those fields only after the call.
   */
  private reserve(length: number): number {
    const at = this.at
    if (at + length <= this.end) {
      this.at = at + length
      return at
    }
    return this.grow(length)
  }

  /** Moves the unfinished part to a larger buffer; finished parts keep the old one. */
  private grow(length: number): number {
    const held = this.at - this.from
    const larger = allocate(Math.max(FIRST_BYTES, (this.end - this.from) * 2, held + length))
    larger.bytes.set(this.buffer.subarray(this.from, this.at))
    this.buffer = larger.bytes
    this.view = larger.view
    this.from = 0
    this.at = held + length
    this.end = larger.bytes.length
    return held
  }
}

function putUvarint(into: Uint8Array, at: number, value: number): number {
  let rest = value
  let to = at
  while (rest > 0x7f) {
    into[to++] = (rest & 0x7f) | 0x80
    rest >>>= 7
  }
  into[to++] = rest
  return to - at
}

function uvarintLength(value: number): number {
  let length = 1
  for (let rest = value >>> 7; rest > 0; rest >>>= 7) length++
  return length
}

function outOfRange(value: unknown, what: string): EncodeError {
  return new EncodeError(`${describe(value)} is not a valid ${what}`)
}

function describe(value: unknown): string {
  return typeof value === 'object' && value !== null ? 'an object' : String(value)
}
