import { ErrorCode } from '@millrace/base'
import { type BatchReader, type Client, KafkaError } from '@millrace/client'
import type { ClientClock } from '@millrace/client/internal'
import {
  type BatchRecord,
  codec,
  crcMatches,
  inflateStored,
  isControl,
  MAX_INFLATED_BYTES,
  nextOffset,
  readRecords,
  RecordReader,
  recordsSection,
  wholeBatchBytes,
} from '@millrace/records'
import { deliveryOrder, type IndexEntry } from './schedule-index.ts'
import type { ScheduleLog } from './schedule-log.ts'

/** A record of a schedule topic that is not a tombstone. Its key is the schedule ID. */
export type WaitingRecord = BatchRecord & { readonly key: Uint8Array }

/** Thrown if an indexed record is no longer in the log. The index must then be reloaded. */
export class StaleIndexError extends Error {
  override readonly name = 'StaleIndexError'
}

const FETCH_BYTES = 32 << 10
const CACHE_BYTES = 8 << 20
/** What an eviction leaves in the cache. It sorts all records, so it must free room for many. */
const KEPT_BYTES = 6 << 20
/** The memory overhead of a cached record. */
const RECORD_OVERHEAD_BYTES = 400
/** The size and time limits of one `read` call. Nothing is delivered until the call returns, so it must be short. */
const CALL = { bytes: 4 << 20, ms: 100 }

interface Cached extends IndexEntry {
  readonly record: WaitingRecord
  readonly bytes: number
}

const NO_HORIZON: IndexEntry = { dueMs: Infinity, offset: 0 }

/**
 * Reads waiting records by their offsets. A fetch returns whole batches, and if delays vary, the records of a batch are
 * due at very different times. The cache therefore holds single records: those that are due next. A batch is fetched at
 * most once in the time that it takes to deliver all that the cache holds.
 */
export class Payloads {
  private readonly log: ScheduleLog
  private readonly clock: ClientClock
  private readonly reader: BatchReader
  private readonly cached = new Map<number, Cached>()
  private cachedBytes = 0
  /** The first record, in delivery order, for which the cache had no room. Later ones are not cached either. */
  private horizon = NO_HORIZON

  constructor({ client, clock }: { readonly client: Client; readonly clock: ClientClock }, log: ScheduleLog) {
    this.log = log
    this.clock = clock
    this.reader = client.batchReader(FETCH_BYTES)
  }

  /**
   * Reads the records for the first entries of a list in delivery order, stopping at the time or size limit. At least
   * one record is read. Rejects with `StaleIndexError` if a record is missing.
   */
  async read(entries: readonly IndexEntry[]): Promise<WaitingRecord[]> {
    const records: WaitingRecord[] = []
    const deadline = this.clock.now() + CALL.ms
    let bytes = 0
    for (const entry of entries) {
      const known = this.cached.get(entry.offset)?.record
      if (known === undefined && records.length > 0 && this.clock.now() > deadline) break
      const record = known ?? (await this.load(entry))
      records.push(record)
      bytes += contentBytes(record)
      if (bytes >= CALL.bytes) break
    }
    return records
  }

  clear(): void {
    this.cached.clear()
    this.cachedBytes = 0
    this.horizon = NO_HORIZON
  }

  close(): void {
    this.reader.close()
  }

  /** Fetches the record of an entry, and caches those of its neighbors that are due next. */
  private async load(entry: IndexEntry): Promise<WaitingRecord> {
    const batches = await this.fetch(entry.offset)
    if (deliveryOrder(entry, this.horizon) >= 0) this.horizon = NO_HORIZON
    let found: WaitingRecord | undefined
    for (const batch of batches)
      for (const reader = new RecordReader(batch, 0, inflate(batch)); reader.next();) {
        const { key, offset } = reader
        if (key === null) continue
        if (offset === entry.offset) found = copyRecord(reader, key)
        if (!this.cached.has(offset)) this.offer(reader, key, entry)
      }
    if (found === undefined || found.value === null)
      throw new StaleIndexError(`topic ${this.log.topic} no longer has offset ${entry.offset}`)
    return found
  }

  /** Caches the reader's record if it is due soon. The index has no aborted, cancelled or delivered records. */
  private offer(reader: RecordReader, key: Uint8Array, next: IndexEntry): void {
    const entry = this.log.index.get(key)
    if (entry?.offset !== reader.offset) return
    if (deliveryOrder(entry, next) < 0 || deliveryOrder(entry, this.horizon) >= 0) return
    const record = copyRecord(reader, key)
    const bytes = contentBytes(record) + RECORD_OVERHEAD_BYTES
    this.cached.set(entry.offset, { dueMs: entry.dueMs, offset: entry.offset, record, bytes })
    this.cachedBytes += bytes
    if (this.cachedBytes > CACHE_BYTES) this.evict(next)
  }

  /** Drops the records before `next`, which have been read, and then those that are due last. */
  private evict(next: IndexEntry): void {
    const waiting = [...this.cached.values()].filter((cached) => deliveryOrder(cached, next) >= 0)
    this.cached.clear()
    this.cachedBytes = 0
    for (const cached of waiting.sort(deliveryOrder)) {
      const { dueMs, offset, bytes } = cached
      if (this.cachedBytes + bytes > KEPT_BYTES) return void (this.horizon = { dueMs, offset })
      this.cached.set(offset, cached)
      this.cachedBytes += bytes
    }
  }

  private async fetch(offset: number): Promise<Uint8Array[]> {
    const { topic, metadata } = this.log
    const { bytes, highWatermark } = await this.reader
      .read({ topic, topicId: metadata.topicId, partition: 0, offset })
      .catch(rethrowIfMissing)
    // Throw a retriable error, because a new leader's high watermark may not cover the record yet.
    if (highWatermark <= offset || wholeBatchBytes(bytes, 0) <= 0)
      throw new KafkaError(ErrorCode.OFFSET_NOT_AVAILABLE, `topic ${topic} offset ${offset}`)
    return completeBatches(bytes, offset).filter((batch) => !isControl(batch, 0))
  }
}

/** Copies a record's bytes into one new buffer, because they would hold its whole batch in memory. */
function copyRecord({ offset, timestamp, value, headers }: RecordReader, key: Uint8Array): WaitingRecord {
  const memory = new ArrayBuffer(contentBytes({ key, value, headers }))
  let at = 0
  const copy = (data: Uint8Array): Uint8Array => {
    const own = new Uint8Array(memory, at, data.length)
    own.set(data)
    at += data.length
    return own
  }
  const copies = headers.map((header) => ({ key: header.key, value: header.value && copy(header.value) }))
  return { offset, timestamp, key: copy(key), value: value && copy(value), headers: copies }
}

/** The size of the key, the value and the headers. */
export function contentBytes({ key, value, headers }: Pick<BatchRecord, 'key' | 'value' | 'headers'>): number {
  const own = (key?.length ?? 0) + (value?.length ?? 0)
  return headers.reduce((sum, header) => sum + header.key.length + (header.value?.length ?? 0), own)
}

function rethrowIfMissing(error: unknown): never {
  const code = error instanceof KafkaError ? error.code : null
  if (code !== ErrorCode.OFFSET_OUT_OF_RANGE && code !== ErrorCode.UNKNOWN_TOPIC_ID) throw error
  throw new StaleIndexError((error as Error).message)
}

/** The complete batches of a fetch that end after the offset `from`. */
export function completeBatches(bytes: Uint8Array, from: number): Uint8Array[] {
  const batches: Uint8Array[] = []
  for (let at = 0, size = 0; (size = wholeBatchBytes(bytes, at)) > 0; at += size)
    if (nextOffset(bytes, at) > from) batches.push(bytes.subarray(at, at + size))
  return batches
}

/** The records of a batch. A transaction marker has none. */
export function decodeBatch(batch: Uint8Array): BatchRecord[] {
  return isControl(batch, 0) ? [] : readRecords(batch, 0, inflate(batch))
}

/** Checks a batch's CRC, and returns its decompressed records section if it is compressed. */
function inflate(batch: Uint8Array): Uint8Array | undefined {
  const name = codec(batch, 0)
  if (name === null || !crcMatches(batch, 0))
    throw new KafkaError(ErrorCode.CORRUPT_MESSAGE, `the batch before offset ${nextOffset(batch, 0)}`)
  return name === 'none' ? undefined : inflateStored(name, recordsSection(batch, 0), MAX_INFLATED_BYTES)
}
