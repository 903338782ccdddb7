import {
  BATCH_HEADER_BYTES,
  varintBytes,
  varlongBytes,
  writeBatchHeader,
  writeVarint,
  writeVarlong,
} from '@millrace/records'
import { allocateMessage, type Codec, recycle } from '@millrace/base'
import { type Data, isHeaderList, type ProducerHeaders } from './record.ts'

export interface ProducerEpoch {
  readonly producerId: number
  readonly producerEpoch: number
}

/** The producer id, epoch and first sequence number of a batch, by which the broker detects duplicates. */
export interface BatchSequence extends ProducerEpoch {
  readonly baseSequence: number
  readonly transactional?: boolean
}

/** The content of a record without its timestamp. */
export interface RecordContent {
  readonly key?: Data | null
  readonly value: Data | null
  readonly headers?: ProducerHeaders
}

/** Up to this length, a loop over a string's characters is faster than a call into native code. */
const SHORT_TEXT = 24
/** Smaller buffers are not reused, and larger ones exceed the default `maxBatchBytes`, so both get their exact size. */
const MIN_ROUNDED_BYTES = 64 * 1024
const MAX_ROUNDED_BYTES = 1024 * 1024

/**
 * Encodes records into a batch as soon as they are accepted. Strings are encoded directly into the buffer, and an
 * uncompressed batch is sent without another copy. The buffer begins with space for the batch header.
 */
export class RecordBuffer {
  private bytes: Buffer
  private at = BATCH_HEADER_BYTES
  private baseTimestamp = 0
  private maxTimestamp = 0
  private records = 0
  /** The headers of the record that is being appended. The list is reused, to save an allocation per record. */
  private readonly fields: (Data | null)[] = []

  constructor(capacity: number) {
    this.bytes = allocate(Math.max(capacity, 2 * BATCH_HEADER_BYTES))
  }

  get count(): number {
    return this.records
  }

  /** The uncompressed size with the batch header. */
  get size(): number {
    return this.at
  }

  append(record: RecordContent, timestamp: number): void {
    const { key = null, value, headers } = record
    if (this.records === 0) {
      this.baseTimestamp = timestamp
      this.maxTimestamp = timestamp
    } else if (timestamp > this.maxTimestamp) this.maxTimestamp = timestamp
    const { fields } = this
    const fieldCount = headers === undefined ? 0 : listHeaders(headers, fields)
    const keyBytes = dataBytes(key)
    const valueBytes = dataBytes(value)
    const timestampDelta = timestamp - this.baseTimestamp
    let size = 1 + varlongBytes(timestampDelta) + varintBytes(this.records) + varintBytes(fieldCount >> 1)
    size += lengthBytes(keyBytes) + lengthBytes(valueBytes)
    for (let i = 0; i < fieldCount; i++) size += lengthBytes(dataBytes(fields[i] ?? null))
    const bytes = this.reserve(lengthBytes(size))
    let at = writeVarint(bytes, this.at, size)
    bytes[at++] = 0
    at = writeVarlong(bytes, at, timestampDelta)
    at = writeVarint(bytes, at, this.records)
    at = writeData(bytes, at, key, keyBytes)
    at = writeData(bytes, at, value, valueBytes)
    at = writeVarint(bytes, at, fieldCount >> 1)
    for (let i = 0; i < fieldCount; i++) at = writeData(bytes, at, fields[i] ?? null, dataBytes(fields[i] ?? null))
    this.at = at
    this.records++
  }

  /** The encoded records without the batch header. */
  get section(): Uint8Array {
    return this.bytes.subarray(BATCH_HEADER_BYTES, this.at)
  }

  /** The uncompressed batch. It shares the buffer, so nothing may be appended afterwards. */
  uncompressedBatch(numbers: BatchSequence | null = null): Uint8Array {
    const batch = this.bytes.subarray(0, this.at)
    writeBatchHeader(batch, this.header('none', numbers))
    return batch
  }

  /** A batch with compressed records. */
  compressedBatch(codec: Codec, compressed: Uint8Array, numbers: BatchSequence | null): Uint8Array {
    const batch = Buffer.allocUnsafeSlow(BATCH_HEADER_BYTES + compressed.length)
    batch.set(compressed, BATCH_HEADER_BYTES)
    writeBatchHeader(batch, this.header(codec, numbers))
    return batch
  }

  /** Lets a later batch reuse the memory. No view of it may be in use any more. */
  recycle(): void {
    recycle(this.bytes)
  }

  private header(codec: Codec, numbers: BatchSequence | null): Parameters<typeof writeBatchHeader>[1] {
    return {
      ...numbers,
      codec,
      lastOffsetDelta: this.records - 1,
      recordCount: this.records,
      baseTimestamp: this.baseTimestamp,
      maxTimestamp: this.maxTimestamp,
    }
  }

  /** Returns the buffer, after making room for this many more bytes. */
  private reserve(bytes: number): Buffer {
    if (this.at + bytes <= this.bytes.length) return this.bytes
    const larger = allocate(Math.max(this.bytes.length * 2, this.at + bytes))
    this.bytes.copy(larger, 0, 0, this.at)
    this.recycle()
    return (this.bytes = larger)
  }
}

/**
 * A large buffer is reused, because a new one costs page faults and brings a full garbage collection closer. A small
 * one comes from Node's pool, which saves a lone record an allocation outside the heap.
 */
function allocate(bytes: number): Buffer {
  // Batches vary in size, and only a buffer of the same size is reused, so round up to a power of two.
  const rounded = bytes < MIN_ROUNDED_BYTES || bytes > MAX_ROUNDED_BYTES ? bytes : 2 ** (32 - Math.clz32(bytes - 1))
  return allocateMessage(rounded, (size) => Buffer.allocUnsafe(size)) as Buffer
}

/** Stores the names and values of the headers in `fields`, alternating, and returns how many of them there are. */
function listHeaders(headers: ProducerHeaders, fields: (Data | null)[]): number {
  let count = 0
  if (isHeaderList(headers))
    for (const { key, value } of headers) {
      fields[count++] = key
      fields[count++] = value
    }
  else
    for (const name in headers) {
      if (!Object.hasOwn(headers, name)) continue
      fields[count++] = name
      fields[count++] = headers[name] as Data | null
    }
  return count
}

/** Writes a length and its data, and returns the position after them. */
// oxlint-disable-next-line max-params -- an options object would be allocated for every field of every record
function writeData(bytes: Buffer, from: number, data: Data | null, length: number): number {
  const at = writeVarint(bytes, from, length)
  if (data === null) return at
  if (typeof data !== 'string') bytes.set(data, at)
  else if (length !== data.length || length > SHORT_TEXT) bytes.write(data, at, length, 'utf8')
  else for (let i = 0; i < length; i++) bytes[at + i] = data.charCodeAt(i)
  return at + length
}

function dataBytes(data: Data | null): number {
  if (data === null) return -1
  if (typeof data !== 'string') return data.length
  const { length } = data
  if (length <= SHORT_TEXT) {
    let at = 0
    while (at < length && data.charCodeAt(at) < 0x80) at++
    if (at === length) return length
  }
  return Buffer.byteLength(data, 'utf8')
}

/** The size of a length field and its data; a length of -1 means null. */
function lengthBytes(length: number): number {
  return length < 0 ? 1 : varintBytes(length) + length
}
