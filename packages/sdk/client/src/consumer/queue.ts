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
  /** Whether the fetch response of the last opened batch has further batches. */
  isInResponse = false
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
  /** `bytes` counts those not yet attributed to an entry. */
  private batch = { records: NONE, next: 0, epoch: -1, bytes: 0 }
  private at = 0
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

  add(chunk: BatchReader, end: Position): void {
    this.chunks.push(chunk)
    this.charge(chunk.restBytes, 0)
    this.fetched = end
  }

  /** Decodes the next batch that has records, and returns these; none if there is no such batch. Throws `ProtocolError` for a corrupt one. */
  open(): readonly ConsumedRecord[] {
    let records: readonly ConsumedRecord[] = NONE
    while (records.length === 0 && this.chunks.length > 0) records = this.openOne()
    return records
  }

  /** Decodes exactly one batch, which must exist. If it has no records for the application, it is done at once. */
  openOne(): readonly ConsumedRecord[] {
    const chunk = this.chunks[0] as BatchReader
    const { restBytes, next: from } = chunk
    const records = chunk.read()
    this.isInResponse = !chunk.done
    if (chunk.done) this.chunks.shift()
    if (chunk.epoch !== this.batch.epoch) this.epochStart = from
    this.epochs.add(chunk.epoch, from, chunk.next)
    const bytes = records.length === 0 ? 0 : chunk.recordBytes + records.length * RECORD_BYTES
    this.batch = { records, next: chunk.next, epoch: chunk.epoch, bytes }
    this.at = 0
    this.charge(chunk.restBytes - restBytes, bytes)
    if (records.length === 0) this.done(this.takeEntry(0))
    return records
  }

  /** Makes an entry of the next records of the open batch. */
  takeEntry(maxRecords: number): Entry {
    const { batch } = this
    const { records: all, epoch } = batch
    const records = maxRecords === 1 ? [all[this.at] as ConsumedRecord] : this.at === 0 ? all : all.slice(this.at)
    const count = records.length
    const bytes = count === 1 ? recordSize(records[0] as ConsumedRecord) : batch.bytes
    this.at += count
    batch.bytes -= bytes
    const next = this.hasOpenRecords ? (records[0] as ConsumedRecord).offset + 1 : batch.next
    if (!this.hasOpenRecords) this.closeBatch()
    const entry = { records, count, next, epoch, bytes, isDone: false, key: null, failures: 0, dueMs: 0 }
    this.entries.push(entry)
    this.budget.entryBytes += entry.bytes
    return entry
  }

  /** Keeps the first `count` records of the newest entry, which has the rest of its batch. The others become the open batch again. */
  shorten(entry: Entry, count: number): void {
    const { records, next, epoch, bytes } = entry
    if (count === records.length) return
    entry.records = records.slice(0, count)
    entry.count = count
    entry.bytes = entry.records.reduce((sum, record) => sum + recordSize(record), 0)
    entry.next = (records[count - 1] as ConsumedRecord).offset + 1
    this.begun = entry.next
    this.batch = { records, next, epoch, bytes: bytes - entry.bytes }
    this.at = count
    this.budget.entryBytes -= this.batch.bytes
  }

  /** Merges all later entries into this one, which is the oldest. */
  merge(entry: Entry): void {
    for (const { records, bytes, next, epoch } of this.entries.splice(1)) {
      for (const record of records) entry.records.push(record)
      entry.bytes += bytes
      entry.next = next
      entry.epoch = epoch
    }
    entry.count = entry.records.length
  }

  /** Moves `handled` past a record of the only entry. */
  markHandled({ records, next, epoch }: Entry, offset: number): void {
    this.handled = offset === records.at(-1)?.offset ? next : offset + 1
    this.handledEpoch =
      offset >= this.epochStart && epoch === this.batch.epoch ? epoch : this.epochs.before(this.handled)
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
    // A later batch, which had to wait for its format, is in the way.
    if (this.hasOpenRecords) this.trim()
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
    this.isInResponse = false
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
