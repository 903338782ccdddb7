import { assert, ErrorCode } from '@millrace/base'
import { InvalidBatch } from './errors.ts'
import {
  baseOffset,
  baseTimestamp,
  batchBytes,
  BATCH_HEADER_BYTES,
  codec,
  isLogAppendTime,
  maxTimestamp,
  recordCount,
} from './header.ts'
import { plainConstructor } from './plain-constructor.ts'
import { VarintReader } from './varint.ts'

/** The smallest record: length, attributes, two deltas, two lengths and the header count, one byte each. */
const MIN_RECORD_BYTES = 7
const MIN_HEADER_BYTES = 2
const text = new TextDecoder()
/**
 * Caches short ASCII header keys, because the records of a topic usually repeat the same keys. Index `n` holds the most
 * recently decoded key of length `n`.
 */
const lastKeys: string[] = Array.from({ length: 65 }, () => '')

function headerKey(bytes: Uint8Array, at: number, length: number): string {
  const lastKey = lastKeys[length] ?? ''
  let same = 0
  if (length === lastKey.length) while (same < length && bytes[at + same] === lastKey.charCodeAt(same)) same++
  if (same === length && length > 0) return lastKey
  const key = text.decode(bytes.subarray(at, at + length))
  // The lookup above compares characters with bytes, so cache only keys that have one character per byte. A key with
  // invalid UTF-8 may be cached too, which is harmless: it contains U+FFFD, so it never matches in a lookup.
  if (key.length === length && length < lastKeys.length) lastKeys[length] = key
  return key
}

/** A record header. Its value may be null, but its key may not. */
export interface RecordHeader {
  readonly key: string
  readonly value: Uint8Array | null
}

const Header = plainConstructor<RecordHeader, [string, Uint8Array | null]>(function (key, value) {
  this.key = key
  this.value = value
})

/** One record with views into the batch's bytes. */
export interface BatchRecord {
  readonly offset: number
  /** The timestamp in milliseconds. */
  readonly timestamp: number
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: readonly RecordHeader[]
}

/**
 * Reads the records of one batch without allocating memory per record. `next` moves to the next record, and the getters
 * return views of that record's bytes. Throws {@link InvalidBatch} for a wrong length, a wrong number of records, or
 * extra bytes after the last record.
 */
export class RecordReader {
  /** Offset of the current record minus the batch's base offset. */
  offsetDelta = 0
  /** The current record's timestamp in milliseconds. In a LogAppendTime batch, this is the append time. */
  timestamp = 0
  headerCount = 0
  /** The size of the current record, without its length prefix. */
  bodyBytes = 0
  /** Number of records that are not read yet. */
  left: number

  private readonly reader: VarintReader
  private readonly roundsTimes: boolean
  private readonly baseOffset: number
  private readonly baseTimestamp: number
  private readonly appendTime: number | null
  private keyAt = 0
  private keyLength = -1
  private valueAt = 0
  private valueLength = -1
  private headersAt = 0
  private recordAt = 0
  private recordEnd = 0

  /**
   * `section` is the decompressed records section, which is required if the batch at `at` is compressed. A timestamp
   * beyond 2^53 is an error, unless `roundsTimes` allows rounding it.
   */
  constructor(bytes: Uint8Array, at: number, section?: Uint8Array, { roundsTimes = false } = {}) {
    assert(
      section !== undefined || codec(bytes, at) === 'none',
      'a compressed batch must be decompressed before it is read',
    )
    this.reader =
      section === undefined
        ? new VarintReader(bytes, at + BATCH_HEADER_BYTES, at + batchBytes(bytes, at))
        : new VarintReader(section)
    this.roundsTimes = roundsTimes
    this.left = recordCount(bytes, at)
    this.baseOffset = baseOffset(bytes, at)
    this.baseTimestamp = baseTimestamp(bytes, at)
    this.appendTime = isLogAppendTime(bytes, at) ? maxTimestamp(bytes, at) : null
    const capacity = this.reader.end - this.reader.at
    if (this.left < 0 || this.left * MIN_RECORD_BYTES > capacity)
      throw invalid(`the batch header has a record count of ${this.left}, but only ${capacity} bytes follow`)
  }

  /** Moves to the next record; false after the last one. */
  next(): boolean {
    const { reader } = this
    if (this.left === 0) {
      if (reader.at !== reader.end) throw invalid(`${reader.end - reader.at} bytes follow the last record`)
      return false
    }
    this.left--
    this.recordAt = reader.at
    const length = reader.varint()
    const from = reader.skip(length)
    this.bodyBytes = length
    this.recordEnd = reader.at
    reader.at = from
    reader.skip(1) // The record's attributes are unused.
    const delta = this.roundsTimes ? reader.roundedVarlong() : reader.varlong()
    this.timestamp = this.appendTime ?? this.baseTimestamp + delta
    this.offsetDelta = reader.varint()
    this.keyLength = this.lengthOrNull('key')
    this.keyAt = this.skipBytes(this.keyLength)
    this.valueLength = this.lengthOrNull('value')
    this.valueAt = this.skipBytes(this.valueLength)
    this.headersAt = reader.at
    if (reader.at < this.recordEnd && reader.bytes[reader.at] === 0) {
      this.headerCount = 0
      reader.at++
    } else this.walkHeaders(null)
    if (reader.at !== this.recordEnd)
      throw invalid(`a record has a length of ${length} bytes, but its fields take ${reader.at - from}`)
    return true
  }

  get offset(): number {
    return this.baseOffset + this.offsetDelta
  }
  get hasKey(): boolean {
    return this.keyLength >= 0
  }
  get key(): Uint8Array | null {
    return this.keyLength < 0 ? null : this.view(this.keyAt, this.keyLength)
  }
  get value(): Uint8Array | null {
    return this.valueLength < 0 ? null : this.view(this.valueAt, this.valueLength)
  }
  /** The bytes of the whole record, including its length field. */
  get raw(): Uint8Array {
    return this.reader.bytes.subarray(this.recordAt, this.recordEnd)
  }
  /** The headers of the record, decoded at every call. */
  get headers(): RecordHeader[] {
    // An empty array would grow to 17 elements at the first header, and `new Array` can be pretenured like a literal.
    const headers = Array<RecordHeader>(this.headerCount)
    const after = this.reader.at
    this.reader.at = this.headersAt
    this.walkHeaders(headers)
    this.reader.at = after
    return headers
  }

  /** The first `count` bytes (at most 6) of the key or value as a big-endian number, or -1 if it has fewer. */
  leadingNumber(part: 'key' | 'value', count: number): number {
    if ((part === 'key' ? this.keyLength : this.valueLength) < count) return -1
    const from = part === 'key' ? this.keyAt : this.valueAt
    let number = 0
    for (let at = from; at < from + count; at++) number = number * 256 + (this.reader.bytes[at] as number)
    return number
  }

  /** Whether the key of a header begins with this byte. Unlike `headers`, it allocates nothing. */
  hasHeaderStartingWith(byte: number): boolean {
    if (this.headerCount === 0) return false
    const { reader } = this
    const after = reader.at
    let isFound = false
    reader.at = this.headersAt
    for (let left = reader.varint(); left > 0 && !isFound; left--) {
      const keyLength = reader.varint()
      isFound = reader.bytes[this.skipBytes(keyLength)] === byte && keyLength > 0
      this.skipBytes(reader.varint())
    }
    reader.at = after
    return isFound
  }

  /**
   * Returns a view of a key or value. `at` is relative to the decompressed section if there is one, and otherwise to
   * the batch's buffer.
   */
  protected view(at: number, length: number): Uint8Array {
    return this.reader.bytes.subarray(at, at + length)
  }

  private walkHeaders(into: RecordHeader[] | null): void {
    const { reader } = this
    const count = reader.varint()
    if (count < 0 || count * MIN_HEADER_BYTES > this.recordEnd - reader.at)
      throw invalid(`a record has a header count of ${count}, but only ${this.recordEnd - reader.at} bytes are left`)
    this.headerCount = count
    for (let i = 0; i < count; i++) {
      const keyLength = reader.varint()
      if (keyLength < 0) throw invalid('a record header has no key')
      const keyAt = this.skipBytes(keyLength)
      const valueLength = this.lengthOrNull('header value')
      const valueAt = this.skipBytes(valueLength)
      if (into === null) continue
      const value = valueLength < 0 ? null : this.view(valueAt, valueLength)
      into[i] = new Header(headerKey(reader.bytes, keyAt, keyLength), value)
    }
  }

  private lengthOrNull(what: string): number {
    const length = this.reader.varint()
    if (length < -1) throw invalid(`a record's ${what} has length ${length}`)
    return length
  }

  private skipBytes(length: number): number {
    if (length > this.recordEnd - this.reader.at) throw invalid('a field extends past the end of its record')
    return length <= 0 ? this.reader.at : this.reader.skip(length)
  }
}

/**
 * All records of the batch at `at`, with keys and values as views. `section` is the decompressed records section, for a
 * compressed batch. Throws {@link InvalidBatch}.
 */
export function readRecords(bytes: Uint8Array, at: number, section?: Uint8Array): BatchRecord[] {
  const reader = new RecordReader(bytes, at, section)
  const records: BatchRecord[] = []
  while (reader.next()) {
    const { offset, timestamp, key, value, headers } = reader
    records.push({ offset, timestamp, key, value, headers })
  }
  return records
}

function invalid(message: string): InvalidBatch {
  return new InvalidBatch(ErrorCode.INVALID_RECORD, message)
}
