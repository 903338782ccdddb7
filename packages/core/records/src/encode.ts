import { assert, type Codec } from '@millrace/base'
import { compress } from './compression/compress.ts'
import { BATCH_HEADER_BYTES, type BatchHeader, writeBatchHeader } from './header.ts'
import { varintBytes, varlongBytes, writeVarint, writeVarlong } from './varint.ts'

const text = new TextEncoder()

/**
 * A record to be written. Its `offsetDelta` defaults to the record's index in the batch, but can be larger in a
 * compacted batch.
 */
export interface NewRecord {
  /** The timestamp in milliseconds. */
  readonly timestamp: number
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers?: readonly NewRecordHeader[]
  readonly offsetDelta?: number
}

/** A header to be written; a text key is written as UTF-8. */
export interface NewRecordHeader {
  readonly key: string | Uint8Array
  readonly value: Uint8Array | null
}

/** The header fields of a batch. The defaults are those of a producer without idempotence. */
export interface BatchOptions extends Partial<
  Omit<BatchHeader, 'recordCount' | 'baseTimestamp' | 'maxTimestamp' | 'codec'>
> {
  readonly codec?: Codec
  /** The compression level for gzip or zstd. Defaults to the codec's default. */
  readonly level?: number
  /**
   * The timestamp that the records' timestamp deltas are relative to. Defaults to the first record's timestamp. If the
   * `deleteHorizon` flag is set, this field holds the time of the delete horizon.
   */
  readonly baseTimestamp?: number
}

/** An encoded records section and the header fields that describe it. */
export interface EncodedRecords {
  readonly section: Uint8Array
  readonly recordCount: number
  readonly lastOffsetDelta: number
  readonly baseTimestamp: number
  readonly maxTimestamp: number
}

/** The size of a record in an uncompressed batch, with these deltas. */
export function recordBytes(record: NewRecord, timestampDelta: number, offsetDelta: number): number {
  const body = bodyBytes(record, timestampDelta, offsetDelta)
  return varintBytes(body) + body
}

function bodyBytes(record: NewRecord, timestampDelta: number, offsetDelta: number): number {
  const headers = record.headers ?? []
  let size = 1 + varlongBytes(timestampDelta) + varintBytes(offsetDelta)
  size += nullableBytes(record.key) + nullableBytes(record.value) + varintBytes(headers.length)
  for (const { key, value } of headers) {
    const keyBytes = typeof key === 'string' ? utf8Bytes(key) : key.length
    size += varintBytes(keyBytes) + keyBytes + nullableBytes(value)
  }
  return size
}

function nullableBytes(bytes: Uint8Array | null): number {
  return bytes === null ? 1 : varintBytes(bytes.length) + bytes.length
}

function utf8Bytes(value: string): number {
  let size = 0
  for (let i = 0; i < value.length; i++) {
    const unit = value.charCodeAt(i)
    if (unit < 0x80) size += 1
    else if (unit < 0x800) size += 2
    else if (!isPair(value, i, unit)) size += 3
    else {
      size += 4
      i++
    }
  }
  return size
}

function isPair(value: string, at: number, unit: number): boolean {
  return (unit & 0xfc00) === 0xd800 && (value.charCodeAt(at + 1) & 0xfc00) === 0xdc00
}

/** Encodes an uncompressed records section. */
function encodeRecords(records: readonly NewRecord[], baseTimestamp?: number): EncodedRecords {
  const base = baseTimestamp ?? records[0]?.timestamp ?? -1
  let maxTimestamp = -1
  let lastOffsetDelta = -1
  let size = 0
  records.forEach((record, i) => {
    const delta = record.offsetDelta ?? i
    assert(delta > lastOffsetDelta, 'the offsets of a batch must increase')
    lastOffsetDelta = delta
    maxTimestamp = Math.max(maxTimestamp, record.timestamp)
    size += recordBytes(record, record.timestamp - base, delta)
  })
  const section = new Uint8Array(size)
  let at = 0
  records.forEach((record, i) => {
    at = writeRecord(section, at, record, {
      timestampDelta: record.timestamp - base,
      offsetDelta: record.offsetDelta ?? i,
    })
  })
  assert(at === size, 'the encoded records must have the computed size')
  return { section, recordCount: records.length, lastOffsetDelta, baseTimestamp: base, maxTimestamp }
}

interface Deltas {
  readonly timestampDelta: number
  readonly offsetDelta: number
}

function writeRecord(into: Uint8Array, at: number, record: NewRecord, deltas: Deltas): number {
  at = writeVarint(into, at, bodyBytes(record, deltas.timestampDelta, deltas.offsetDelta))
  into[at++] = 0
  at = writeVarlong(into, at, deltas.timestampDelta)
  at = writeVarint(into, at, deltas.offsetDelta)
  at = writeNullable(into, at, record.key)
  at = writeNullable(into, at, record.value)
  const headers = record.headers ?? []
  at = writeVarint(into, at, headers.length)
  for (const { key, value } of headers) {
    at = typeof key === 'string' ? writeText(into, at, key) : writeNullable(into, at, key)
    at = writeNullable(into, at, value)
  }
  return at
}

/** Writes a string. ASCII text bypasses the encoder, which would allocate an off-heap buffer. */
function writeText(into: Uint8Array, at: number, value: string): number {
  if (utf8Bytes(value) !== value.length) return writeNullable(into, at, text.encode(value))
  at = writeVarint(into, at, value.length)
  for (let i = 0; i < value.length; i++) into[at++] = value.charCodeAt(i)
  return at
}

function writeNullable(into: Uint8Array, at: number, bytes: Uint8Array | null): number {
  if (bytes === null) return writeVarint(into, at, -1)
  at = writeVarint(into, at, bytes.length)
  into.set(bytes, at)
  return at + bytes.length
}

/**
 * Builds a batch from header fields and a copy of an already compressed records section. An empty batch is never marked
 * as compressed, because clients would fail to decompress its empty section.
 */
export function assembleBatch(encoded: EncodedRecords, section: Uint8Array, options: BatchOptions = {}): Uint8Array {
  const batch = new Uint8Array(BATCH_HEADER_BYTES + section.length)
  batch.set(section, BATCH_HEADER_BYTES)
  writeBatchHeader(batch, {
    ...options,
    codec: encoded.recordCount === 0 ? 'none' : (options.codec ?? 'none'),
    lastOffsetDelta: options.lastOffsetDelta ?? encoded.lastOffsetDelta,
    baseTimestamp: encoded.baseTimestamp,
    maxTimestamp: encoded.maxTimestamp,
    recordCount: encoded.recordCount,
  })
  return batch
}

/**
 * Encodes one record batch (magic 2). With no records, the result is an empty batch like those that compaction leaves,
 * and `lastOffsetDelta` is required.
 */
export function encodeBatch(records: readonly NewRecord[], options: BatchOptions = {}): Uint8Array {
  assert(records.length > 0 || options.lastOffsetDelta !== undefined, 'an empty batch needs a lastOffsetDelta')
  const encoded = encodeRecords(records, options.baseTimestamp)
  // Do not compress an empty section: Kafka writes no bytes for it, whatever the codec.
  const section =
    records.length === 0 ? encoded.section : compress(options.codec ?? 'none', encoded.section, options.level)
  return assembleBatch(encoded, section, options)
}
