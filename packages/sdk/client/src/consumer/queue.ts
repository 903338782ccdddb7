import type { BatchReader } from '../records/batch-reader.ts'
import type { ConsumedRecord } from '../records/record.ts'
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
  /** The part held by decompressed records. */
  openBytes: number
  /** The part of that held by entries, which cannot be released. */
  entryBytes: number
}

/** Records that are dispatched together: a single one, or those of a batch. */
export interface Entry {
  /** Empty for control records and gaps, and when they are done. */
  records: ConsumedRecord[]
  count: number
  /** The position after them. */
  next: number
  epoch: number
  bytes: number
  isDone: boolean
  /** Set if records with the same key are handled in order. */
  key: string | null
  /** The number of failed attempts, and when the next one is due. */
  failures: number
  dueMs: number
}

/** The approximate memory overhead of a record. */
const RECORD_BYTES = 32
const NONE: ConsumedRecord[] = []

/**
 * The records of a cursor from their fetch until they are done: first as fetched bytes, then as the records of the open batch, then as entries. Entries are created in
 * order and may be done in any order; `handled` never passes one that is not.
 */
export class RecordQueue {
  /** The next fetch position. */
  fetched: Position
  /** Everything before this offset is done. */
  handled: number
  /** The offset after the last record that was dispatched; 0 if there is none. */
  begun = 0
  /** Whether that was a retry. */
  wasRetry = false
  bytes = 0
  openBytes = 0
  /** Since when the consumer has been short of memory without an entry completing; otherwise null. */
  idleSince: number | null = null
  /** The first offset seen in the last leader epoch. */
  epochStart: number
  /** Starts at the oldest entry that is not done. */
  readonly entries: Entry[] = []
  /** Failed entries, by retry time. */
  readonly retries: Entry[] = []
  /** Entries that were blocked by another one with their key, and can now start. */
  readonly ready: Entry[] = []
  /** For each key with an entry that is not done: those that wait behind it. */
  readonly keyQueues = new Map<string, Entry[]>()
  private budget: MemoryBudget
  private readonly epochs: LeaderEpochs
  private readonly chunks: BatchReader[] = []
  /** The open batch. `bytes` is its memory that belongs to no entry yet, and `logBytes` its size in the log. */
  private batch = { records: NONE, next: 0, bytes: 0, logBytes: 0 }
  private at = 0
  /** The leader epoch of the last batch that was opened. */
  private lastEpoch = -1
  private handledEpoch: number

  constructor(start: Position, budget: MemoryBudget, epochs: LeaderEpochs) {
    this.fetched = start
    this.handled = start.offset
    this.handledEpoch = start.epoch
    this.epochStart = start.offset
    this.budget = budget
    this.epochs = epochs
    epochs.add(start.epoch, start.offset - 1, start.offset)
  }

  get position(): Position {
    return { offset: this.handled, epoch: this.handledEpoch }
  }

  get hasOpenRecords(): boolean {
    return this.at < this.batch.records.length
  }

  /** Whether there are records that are not entries yet. */
  get hasMore(): boolean {
    return this.hasOpenRecords || this.chunks.length > 0
  }

  get isEmpty(): boolean {
    return !this.hasMore && this.entries.length === 0
  }

  /** The size in the log of the last batch that was opened. */
  get openLogBytes(): number {
    return this.batch.logBytes
  }

  /** The size in the log of the next batch to open, or null if none is buffered. */
  get nextLogBytes(): number | null {
    return this.chunks[0]?.nextBytes ?? null
  }

  add(chunk: BatchReader, end: Position): void {
    this.chunks.push(chunk)
    this.charge(chunk.restBytes, 0)
    this.fetched = end
  }

  /** Decodes the next batch that has records, and returns these; none if there is no such batch. Throws `ProtocolError` for a corrupt one. */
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

  /** Makes an entry of the next record of the open batch, or an empty one if the batch has no records. */
  takeEntry(): Entry {
    const records = this.hasOpenRecords ? [this.batch.records[this.at] as ConsumedRecord] : NONE
    const entry = { records, count: 0, next: 0, epoch: -1, bytes: 0, isDone: false, key: null, failures: 0, dueMs: 0 }
    this.entries.push(entry)
    this.attribute(entry, records.length, totalSize(records))
    return entry
  }

  /** Moves records of the open batch to the newest entry, until that has `maxRecords`. */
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
    entry.epoch = this.epochBefore(entry.next)
    this.begun = entry.next
    const openBytes = this.batch.bytes + bytes - entry.bytes
    const open = this.hasOpenRecords
      ? { records: records.concat(this.batch.records.slice(this.at)), next: this.batch.next }
      : { records, next }
    this.batch = { ...open, bytes: openBytes, logBytes: openBytes }
    this.at = count
    this.budget.entryBytes -= bytes - entry.bytes
  }

  /** Moves `handled` past a record of the only entry. */
  markHandled({ records, next }: Entry, offset: number): void {
    this.handled = offset === records.at(-1)?.offset ? next : offset + 1
    this.handledEpoch = this.epochBefore(this.handled)
  }

  /**
   * Drops the handled records of the only entry, and returns their number. The entry is done, or keeps just the first other record. The rest become the
   * open batch again, so that a paused or failing partition can release their memory.
   */
  splitAtHandled(entry: Entry): number {
    const count = entry.records.findLastIndex(({ offset }) => offset < this.handled) + 1
    const first = entry.records[count]
    if (count > 0) entry.failures = 0
    if (first === undefined) {
      this.done(entry)
      return count
    }
    this.shorten(entry, count + 1)
    const freed = entry.bytes - recordSize(first)
    this.charge(0, -freed)
    this.budget.entryBytes -= freed
    if (count > 0) this.idleSince = null
    Object.assign(entry, {
      records: [first],
      count: 1,
      bytes: entry.bytes - freed,
      epoch: this.epochs.before(entry.next),
    })
    return count
  }

  /** The same as `done` and `takeEntry(1)`, but faster, because the entry is reused. False unless it is the only one, and two more records follow in its batch. */
  advance(entry: Entry): boolean {
    const { records } = this.batch
    if (this.entries.length !== 1 || this.entries[0] !== entry || this.at + 1 >= records.length) return false
    const record = records[this.at++] as ConsumedRecord
    this.handled = entry.next
    this.handledEpoch = entry.epoch
    this.idleSince = null
    entry.records[0] = record
    entry.next = record.offset + 1
    this.begun = entry.next
    return true
  }

  done(entry: Entry): void {
    if (entry.isDone) return
    entry.isDone = true
    entry.records = NONE
    this.idleSince = null
    this.charge(0, -entry.bytes)
    this.budget.entryBytes -= entry.bytes
    for (let first = this.entries[0]; first?.isDone === true; first = this.entries[0]) {
      this.handled = first.next
      this.handledEpoch = first.epoch
      this.entries.shift()
    }
  }

  /** A `dueMs` of 0 requeues an entry that the application never received. */
  retry(entry: Entry, dueMs: number): void {
    // A view would keep the whole fetch response in memory.
    if (dueMs > 0 && entry.failures++ === 0 && entry.records.length === 1) copyBytes(entry.records[0] as ConsumedRecord)
    entry.dueMs = dueMs
    this.retries.splice(this.retries.findLastIndex((other) => other.dueMs <= dueMs) + 1, 0, entry)
  }

  /** Unblocks the next entry with this key. */
  releaseKey(key: string): void {
    const next = this.keyQueues.get(key)?.shift()
    if (next === undefined) this.keyQueues.delete(key)
    else this.ready.push(next)
  }

  /** Frees the records that are not entries yet. They are fetched again. */
  trim(): void {
    const last = this.entries.at(-1)
    this.charge(this.openBytes - this.bytes, 0)
    this.chunks.length = 0
    this.closeBatch()
    this.fetched = last === undefined ? this.position : { offset: last.next, epoch: last.epoch }
  }

  /** Frees everything. `handled` is kept, and later changes to the queue are ignored. */
  discard(): void {
    this.trim()
    this.budget.entryBytes -= this.openBytes
    this.charge(0, -this.openBytes)
    this.budget = { bytes: 0, openBytes: 0, entryBytes: 0 }
    for (const list of [this.entries, this.retries, this.ready]) list.length = 0
    this.keyQueues.clear()
  }

  /** Accounts for the next records of the open batch, which were appended to an entry. */
  private attribute(entry: Entry, count: number, bytes: number): void {
    const { batch } = this
    this.at += count
    batch.bytes -= bytes
    this.budget.entryBytes += bytes
    entry.bytes += bytes
    entry.count += count
    entry.next = this.hasOpenRecords ? (entry.records[entry.count - 1] as ConsumedRecord).offset + 1 : batch.next
    entry.epoch = this.epochBefore(entry.next)
    if (!this.hasOpenRecords) this.closeBatch()
  }

  private epochBefore(offset: number): number {
    return offset > this.epochStart ? this.lastEpoch : this.epochs.before(offset)
  }

  private closeBatch(): void {
    this.charge(0, -this.batch.bytes)
    this.batch.bytes = 0
    this.batch.records = NONE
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

/** Mutates the record, because a decoder tracks it by identity. */
function copyBytes(record: ConsumedRecord): void {
  const own = (bytes: Uint8Array | null): Uint8Array | null => (bytes === null ? null : Buffer.from(bytes))
  const headers = record.headers.map(({ key, value }) => ({ key, value: own(value) }))
  Object.assign(record, { key: own(record.key), value: own(record.value), headers })
}
