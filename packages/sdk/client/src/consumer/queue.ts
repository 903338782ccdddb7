import { assert } from '@millrace/base'
import type { BatchReader } from '../records/batch-reader.ts'
import type { ConsumedRecord } from '../records/record.ts'
import { Entry, EntryList, KeyQueues } from './entries.ts'
import { KeySeeks } from './key-seeks.ts'
import type { LeaderEpochs } from './leader-epochs.ts'

/** A position in a log. */
export interface Position {
  readonly offset: number
  /** The leader epoch of the preceding batch, used to detect log truncation (KIP-320); -1 if it is unknown. */
  readonly epoch: number
}

/** The memory of all queues of a consumer. */
export interface MemoryBudget {
  bytes: number
  /** The part of `bytes` that decompressed records use. */
  openBytes: number
  /**
   * The memory held by entries (records that were taken for dispatch), including the overhead of entries that have to
   * wait. Unlike other buffered records, entries cannot be dropped to free memory.
   */
  entryBytes: number
}

/** The approximate memory overhead of a record. */
const RECORD_BYTES = 32
/** The approximate object overhead of a waiting entry, which is far larger than a small record. */
const WAITING_BYTES = 400
const NONE: ConsumedRecord[] = []

/**
 * Buffers a cursor's records from their fetch until they are handled. Records pass through three stages: fetched bytes,
 * the open (decoded) batch, and entries. An entry holds the records for one handler call. Entries are created in offset
 * order but may finish in any order. The offset `handled` never moves past an unfinished entry.
 */
export class RecordQueue {
  /** The next fetch position. */
  fetched: Position
  /** Everything before this offset is done. */
  handled: number
  /** The offset after the last record that was dispatched; 0 if there is none. */
  begun = 0
  /** The offsets from this one up to `takenPosition` hold no records for the application, only markers, for example. */
  emptyFrom: number
  /** Whether the last dispatched entry was a retry. */
  wasRetry = false
  bytes = 0
  openBytes = 0
  entryBytes = 0
  /**
   * When the scheduler first noticed, during a memory shortage, that this queue could not dispatch its buffered
   * records. Reset to null whenever an entry finishes.
   */
  idleSince: number | null = null
  /** The first offset seen in the last leader epoch. */
  epochStart: number
  readonly entries = new EntryList()
  /** Failed entries, by retry time. */
  retries: Entry[] = []
  /** Entries that were waiting for an earlier entry with the same key, and can now start. */
  ready: Entry[] = []
  private readonly keyQueues = new KeyQueues()
  private budget: MemoryBudget
  private readonly epochs: LeaderEpochs
  private readonly chunks: BatchReader[] = []
  /**
   * The open (decoded) batch. `bytes` is the memory of its records that are not in an entry yet, and `logBytes` is its
   * size in the log.
   */
  private batch = { records: NONE, next: 0, bytes: 0, logBytes: 0 }
  private at = 0
  /** The leader epoch of the last batch that was opened. */
  private lastEpoch = -1
  private handledEpoch: number
  /** The position after the last record that has become an entry. */
  private taken: number
  private takenEpoch: number
  /** The highest value of `begun` before a rewind. */
  private rewoundFrom = 0
  private seeks: KeySeeks | null = null

  constructor(start: Position, budget: MemoryBudget, epochs: LeaderEpochs) {
    this.fetched = start
    this.handled = start.offset
    this.emptyFrom = start.offset
    this.handledEpoch = start.epoch
    this.taken = start.offset
    this.takenEpoch = start.epoch
    this.epochStart = start.offset
    this.budget = budget
    this.epochs = epochs
    epochs.add(start.epoch, start.offset - 1, start.offset)
  }

  get position(): Position {
    return { offset: this.handled, epoch: this.handledEpoch }
  }

  /** The position after the last entry, finished or not. */
  get takenPosition(): Position {
    return { offset: this.taken, epoch: this.takenEpoch }
  }

  /** The offset after the highest record that was ever dispatched or marked as handled. */
  get reached(): number {
    return Math.max(this.begun, this.rewoundFrom, this.handled)
  }

  get hasOpenRecords(): boolean {
    return this.at < this.batch.records.length
  }

  /** Whether any buffered records have yet to be turned into entries. */
  get hasMore(): boolean {
    return this.hasOpenRecords || this.chunks.length > 0
  }

  get isEmpty(): boolean {
    return !this.hasMore && this.entries.size === 0
  }

  /** The size in the log of the last batch that was opened. */
  get openLogBytes(): number {
    return this.batch.logBytes
  }

  /** The encoded size of the next batch to decode, or null if no batch is buffered. */
  get nextLogBytes(): number | null {
    return this.chunks[0]?.nextBytes ?? null
  }

  add(chunk: BatchReader, end: Position): void {
    this.chunks.push(chunk)
    this.charge(chunk.restBytes, 0)
    this.fetched = end
  }

  /**
   * Decodes the next non-empty batch and returns its records, or an empty list if there is no such batch. Throws
   * `ProtocolError` for a corrupt batch.
   */
  open(): readonly ConsumedRecord[] {
    while (this.chunks.length > 0) {
      const records = this.openOne()
      if (records.length > 0) return records
      this.done(this.takeEntry())
    }
    return NONE
  }

  /** Decodes exactly one batch, which must exist. It may have no records for the application. */
  openOne(): readonly ConsumedRecord[] {
    const chunk = this.chunks[0] as BatchReader
    const { restBytes, nextBytes: logBytes, next: from } = chunk
    const records = chunk.read()
    this.emptyFrom = Math.max(this.emptyFrom, (records.at(-1)?.offset ?? -1) + 1)
    if (chunk.done) this.chunks.shift()
    if (chunk.epoch !== this.lastEpoch) this.epochStart = from
    this.lastEpoch = chunk.epoch
    this.epochs.add(chunk.epoch, from, chunk.next)
    const bytes = records.length === 0 ? 0 : chunk.recordBytes + records.length * RECORD_BYTES
    this.batch = { records, next: chunk.next, bytes, logBytes }
    this.at = 0
    this.charge(chunk.restBytes - restBytes, bytes)
    return records
  }

  /** Creates an entry for the next record of the open batch, or an empty entry if the batch has no records. */
  takeEntry(): Entry {
    const records = this.hasOpenRecords ? [this.batch.records[this.at] as ConsumedRecord] : NONE
    const entry = new Entry(records, this.taken, this.takenEpoch)
    this.entries.add(entry)
    this.attribute(entry, records.length, records === NONE ? 0 : recordSize(records[0] as ConsumedRecord))
    return entry
  }

  /** Moves records from the open batch to the newest entry, until the entry holds `maxRecords`. */
  extend(entry: Entry, maxRecords: number): void {
    const { records, bytes } = this.batch
    const added = records.slice(this.at, this.at + maxRecords - entry.count)
    if (added.length > entry.count) entry.records = entry.records.concat(added)
    else for (const record of added) entry.records.push(record)
    this.attribute(entry, added.length, this.at + added.length < records.length ? totalSize(added) : bytes)
  }

  /** Keeps the first `count` records of the newest entry. The others return to the open batch. */
  shorten(entry: Entry, count: number): void {
    const { records, next, bytes } = entry
    if (count === records.length) return
    entry.records = records.slice(0, count)
    entry.count = count
    entry.bytes = Math.min(bytes, totalSize(entry.records))
    entry.next = (records[count - 1] as ConsumedRecord).offset + 1
    this.takeUpTo(entry.next)
    this.begun = entry.next
    const openBytes = this.batch.bytes + bytes - entry.bytes
    const open = this.hasOpenRecords
      ? { records: records.concat(this.batch.records.slice(this.at)), next: this.batch.next }
      : { records, next }
    this.batch = { ...open, bytes: openBytes, logBytes: openBytes }
    this.at = count
    this.chargeEntries(entry.bytes - bytes)
  }

  /** Moves `handled` past the record at `offset`. The entry must be the only one in the queue. */
  markHandled({ records, next }: Entry, offset: number): void {
    this.handled = offset === records.at(-1)?.offset ? next : offset + 1
    this.handledEpoch = this.epochBefore(this.handled)
  }

  /**
   * Finishes the handled records of the queue's only entry and returns their count. The unhandled records go back to
   * the open batch.
   */
  splitAtHandled(entry: Entry): number {
    const { handled, handledEpoch } = this
    const count = entry.records.findLastIndex(({ offset }) => offset < handled) + 1
    if (count === 0) return 0
    this.shorten(entry, count)
    // `handled` may point past a gap in the offsets that follows the last handled record. Move `taken` past the gap
    // too.
    if (this.taken < handled) [this.taken, this.takenEpoch] = [handled, handledEpoch]
    this.done(entry)
    return count
  }

  /**
   * A fast path for `done` followed by `takeEntry` that reuses the entry. Returns false unless the entry is the only
   * one in the queue and at least two more records follow in its batch.
   */
  advance(entry: Entry): boolean {
    const { records } = this.batch
    if (this.entries.size !== 1 || entry.isDone || this.at + 1 >= records.length) return false
    const record = records[this.at++] as ConsumedRecord
    this.handled = this.taken
    this.handledEpoch = this.takenEpoch
    this.idleSince = null
    entry.records[0] = record
    entry.next = record.offset + 1
    this.taken = entry.next
    this.begun = entry.next
    return true
  }

  done(entry: Entry): void {
    if (entry.isDone) return
    if (entry.older === null) {
      assert(entry === this.entries.oldest, 'the offset to commit never passes an unfinished record')
      this.handled = entry.newer?.from ?? this.taken
      this.handledEpoch = entry.newer?.fromEpoch ?? this.takenEpoch
    }
    this.remove(entry)
    entry.records = NONE
    this.idleSince = null
  }

  /** Schedules an entry for redelivery. A `dueMs` of 0 requeues an entry that the application never received. */
  retry(entry: Entry, dueMs: number): void {
    if (dueMs > 0 && entry.failures++ === 0 && entry.count === 1) {
      this.chargeOverhead(entry)
      copyBytes(entry.records[0] as ConsumedRecord)
    }
    entry.dueMs = dueMs
    this.retries.splice(this.retries.findLastIndex((other) => other.dueMs <= dueMs) + 1, 0, entry)
  }

  /** Queues the newest entry behind other entries with the same key. Returns whether it has to wait. */
  enqueueByKey(entry: Entry, key: string, running: ReadonlySet<string>): boolean {
    entry.key = key
    if (!this.keyQueues.add(entry, key, running)) return false
    this.chargeOverhead(entry)
    const isAmongFinished = entry.next - this.handled > 2 * this.entries.size + 100
    if (isAmongFinished) copyBytes(entry.records[0] as ConsumedRecord)
    return true
  }

  /** Unblocks the next entry with this key. */
  releaseKey(key: string): void {
    const next = this.keyQueues.release(key)
    if (next !== null) this.ready.push(next)
  }

  /**
   * Handles a seek to an already dispatched offset, with `orderBy: 'key'`. Records from `offset` on are fetched again.
   * Earlier unfinished records are kept, unless the seek is meant to skip them (see `KeySeeks`).
   *
   * Returns false if the caller must do an ordinary seek instead: when `offset` is outside the dispatched range, or
   * when the seek only skips the last dispatched record.
   */
  rewind(offset: number): boolean {
    const { handled, reached, entries } = this
    if (offset < handled || offset > reached || (offset === reached && offset <= handled + 1)) return false
    this.seeks ??= new KeySeeks()
    const skipped = this.seeks.interpret(entries, offset, this.taken)
    if (skipped === null) return true
    this.rewoundFrom = reached
    this.begun = Math.min(this.begun, offset)
    for (const entry of skipped) this.done(entry)
    this.removeFrom(offset)
    if (offset === this.taken) return true
    this.takeUpTo(offset)
    if (entries.size === 0) [this.handled, this.handledEpoch] = [offset, this.takenEpoch]
    this.trim()
    return true
  }

  /** Frees the buffered records that are not in an entry yet. They will be fetched again. */
  trim(): void {
    this.charge(this.openBytes - this.bytes, 0)
    this.chunks.length = 0
    this.closeBatch()
    this.fetched = { offset: this.taken, epoch: this.takenEpoch }
  }

  /** Frees everything. `handled` is kept, and later changes to the queue are ignored. */
  discard(): void {
    this.trim()
    this.removeFrom(0)
    this.budget = { bytes: 0, openBytes: 0, entryBytes: 0 }
  }

  /** Discards the entries from an offset on. They count as done, so the results of their handlers are ignored. */
  private removeFrom(offset: number): void {
    const { entries } = this
    while (entries.newest !== null && (entries.newest.records[0]?.offset ?? offset) >= offset)
      this.remove(entries.newest)
    this.retries = this.retries.filter(({ isDone }) => !isDone)
    this.ready = this.ready.filter(({ isDone }) => !isDone)
    this.keyQueues.prune(entries)
  }

  private remove(entry: Entry): void {
    entry.isDone = true
    this.entries.remove(entry)
    this.charge(0, -entry.bytes)
    this.chargeEntries(-entry.bytes - entry.overhead)
  }

  /** Updates the offsets and memory counters after `count` records have moved from the open batch to `entry`. */
  private attribute(entry: Entry, count: number, bytes: number): void {
    const { batch } = this
    this.at += count
    batch.bytes -= bytes
    this.chargeEntries(bytes)
    entry.bytes += bytes
    entry.count += count
    entry.next = this.hasOpenRecords ? (entry.records[entry.count - 1] as ConsumedRecord).offset + 1 : batch.next
    this.takeUpTo(entry.next)
    if (!this.hasOpenRecords) this.closeBatch()
  }

  private takeUpTo(offset: number): void {
    this.taken = offset
    this.takenEpoch = this.epochBefore(offset)
  }

  private epochBefore(offset: number): number {
    return offset > this.epochStart ? this.lastEpoch : this.epochs.before(offset)
  }

  private closeBatch(): void {
    this.charge(0, -this.batch.bytes)
    this.batch.bytes = 0
    this.batch.records = NONE
  }

  private chargeOverhead(entry: Entry): void {
    this.chargeEntries(WAITING_BYTES - entry.overhead)
    entry.overhead = WAITING_BYTES
  }

  private chargeEntries(bytes: number): void {
    this.entryBytes += bytes
    this.budget.entryBytes += bytes
  }

  private charge(fetchedBytes: number, openBytes: number): void {
    this.bytes += fetchedBytes + openBytes
    this.openBytes += openBytes
    this.budget.bytes += fetchedBytes + openBytes
    this.budget.openBytes += openBytes
  }
}

function totalSize(records: readonly ConsumedRecord[]): number {
  let bytes = 0
  for (const record of records) bytes += recordSize(record)
  return bytes
}

function recordSize({ key, value, headers }: ConsumedRecord): number {
  let bytes = RECORD_BYTES + (key?.length ?? 0) + (value?.length ?? 0)
  for (const header of headers) bytes += header.key.length + (header.value?.length ?? 0)
  return bytes
}

/**
 * Copies the bytes of a record that has to wait, because a view would keep the whole fetch response or buffer pool in
 * memory. The record is changed in place, because the decoder tracks it by identity.
 */
function copyBytes(record: ConsumedRecord): void {
  const own = (bytes: Uint8Array | null): Uint8Array | null =>
    bytes === null ? null : Buffer.from(new Uint8Array(bytes).buffer)
  const headers = record.headers.map(({ key, value }) => ({ key, value: own(value) }))
  Object.assign(record, { key: own(record.key), value: own(record.value), headers })
}
