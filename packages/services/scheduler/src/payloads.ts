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
  recordsSection,
  wholeBatchBytes,
} from '@millrace/records'
import type { IndexEntry } from './schedule-index.ts'
import type { ScheduleLog } from './schedule-log.ts'

/** A record of a schedule topic that is not a tombstone. Its key is the schedule ID. */
export type WaitingRecord = BatchRecord & { readonly key: Uint8Array }

/** Thrown if an indexed record is no longer in the log. The index must then be reloaded. */
export class StaleIndexError extends Error {
  override readonly name = 'StaleIndexError'
}

const FETCH_BYTES = 32 << 10
const CACHE_BYTES = 8 << 20
/** The memory overhead of a cached record. */
const RECORD_OVERHEAD_BYTES = 400
/** The size and time limits of one `read` call. Nothing is delivered until the call returns, so it must be short. */
const CALL = { bytes: 4 << 20, ms: 100 }

/**
 * Reads waiting records by their offsets. A fetch returns whole batches, and neighbors in the log are usually due at
 * about the same time, so the latest fetches are cached.
 */
export class Payloads {
  private readonly log: ScheduleLog
  private readonly clock: ClientClock
  private readonly reader: BatchReader
  private readonly cached = new Map<number, BatchRecord>()
  /** The cached fetches, oldest first. */
  private readonly fetches: { readonly records: readonly BatchRecord[]; readonly bytes: number }[] = []
  private cachedBytes = 0
  /** The offsets that the latest `read` has yet to return. */
  private wanted = new Set<number>()
  /**
   * Copies of wanted records whose fetch was evicted. If delays vary, the due records are spread over more batches than
   * the cache holds, and each would otherwise cost a fetch.
   */
  private readonly kept = new Map<number, BatchRecord>()
  private keptBytes = 0

  constructor({ client, clock }: { readonly client: Client; readonly clock: ClientClock }, log: ScheduleLog) {
    this.log = log
    this.clock = clock
    this.reader = client.batchReader(FETCH_BYTES)
  }

  /**
   * Reads the records for the first entries of the list, stopping at the time or size limit. At least one record is
   * read. Rejects with `StaleIndexError` if a record is missing.
   */
  async read(entries: readonly IndexEntry[]): Promise<WaitingRecord[]> {
    const records: WaitingRecord[] = []
    const deadline = this.clock.now() + CALL.ms
    let bytes = 0
    this.want(entries)
    for (const { offset } of entries) {
      if (!this.cached.has(offset) && !this.kept.has(offset)) {
        if (records.length > 0 && this.clock.now() > deadline) break
        await this.fetch(offset)
      }
      const record = this.cached.get(offset) ?? this.kept.get(offset)
      this.wanted.delete(offset)
      if (record === undefined || record.key === null)
        throw new StaleIndexError(`topic ${this.log.topic} no longer has offset ${offset}`)
      records.push(record as WaitingRecord)
      bytes += contentBytes(record)
      if (bytes >= CALL.bytes) break
    }
    return records
  }

  clear(): void {
    this.want([])
    this.evict(0)
  }

  close(): void {
    this.reader.close()
  }

  private want(entries: readonly IndexEntry[]): void {
    this.wanted = new Set(entries.map(({ offset }) => offset))
    for (const [offset, record] of this.kept) {
      if (this.wanted.has(offset)) continue
      this.kept.delete(offset)
      this.keptBytes -= contentBytes(record)
    }
  }

  /** Copies the record's bytes, because they would hold its whole batch in memory. */
  private keepIfWanted(record: BatchRecord): void {
    const { offset, key, value, headers } = record
    if (!this.wanted.has(offset) || this.kept.has(offset)) return
    const bytes = contentBytes(record)
    if (this.keptBytes + bytes > CALL.bytes) return
    const copy = (data: Uint8Array | null): Uint8Array | null => data && new Uint8Array(data)
    const copies = headers.map((header) => ({ ...header, value: copy(header.value) }))
    this.kept.set(offset, { ...record, key: copy(key), value: copy(value), headers: copies })
    this.keptBytes += bytes
  }

  private async fetch(offset: number): Promise<void> {
    const { topic, metadata } = this.log
    const { bytes, highWatermark } = await this.reader
      .read({ topic, topicId: metadata.topicId, partition: 0, offset })
      .catch(rethrowIfMissing)
    // Throw a retriable error, because a new leader's high watermark may not cover the record yet.
    if (highWatermark <= offset || wholeBatchBytes(bytes, 0) <= 0)
      throw new KafkaError(ErrorCode.OFFSET_NOT_AVAILABLE, `topic ${topic} offset ${offset}`)
    const records = decode(bytes, offset)
    const size = records.reduce((sum, record) => sum + contentBytes(record) + RECORD_OVERHEAD_BYTES, bytes.length)
    this.evict(Math.max(0, CACHE_BYTES - size))
    for (const record of records) this.cached.set(record.offset, record)
    this.fetches.push({ records, bytes: size })
    this.cachedBytes += size
  }

  private evict(toBytes: number): void {
    while (this.cachedBytes > toBytes) {
      const { records, bytes } = this.fetches.shift() as (typeof this.fetches)[number]
      for (const record of records) this.keepIfWanted(record)
      // If a later fetch has cached the same offset again, keep that newer copy.
      for (const record of records) if (this.cached.get(record.offset) === record) this.cached.delete(record.offset)
      this.cachedBytes -= bytes
    }
  }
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

/** Decodes a fetch and drops tombstones. Aborted records need no filtering, because the index never points to them. */
function decode(bytes: Uint8Array, from: number): BatchRecord[] {
  return completeBatches(bytes, from).flatMap((batch) => decodeBatch(batch).filter(({ value }) => value !== null))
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
  if (isControl(batch, 0)) return []
  const name = codec(batch, 0)
  if (name === null || !crcMatches(batch, 0))
    throw new KafkaError(ErrorCode.CORRUPT_MESSAGE, `the batch before offset ${nextOffset(batch, 0)}`)
  const section = name === 'none' ? undefined : inflateStored(name, recordsSection(batch, 0), MAX_INFLATED_BYTES)
  return [...readRecords(batch, 0, section)]
}
