import { LIMITS, type Steps } from '@millrace/base'
import { DecodeError } from '@millrace/codec'
import type { CompletedTransactions } from './completed-transactions.ts'
import type { EvictedProducers } from './evicted-producers.ts'
import {
  CHANGED_AT,
  COORDINATOR_EPOCH,
  EPOCH,
  ID,
  LAST_TIMESTAMP,
  LAST_WRITE_MS,
  LOG_TIME_MS,
  PAGE_ROWS,
  TXN_START_OFFSET,
} from './producer-rows.ts'
import type { ProducerTable } from './producer-table.ts'

/** Returns the CRC-32C of `bytes` starting at `from`. */
export type Checksum = (bytes: Uint8Array, from: number) => number

/** Updates the CRC-32C `crc` with more bytes. The initial value is 0. */
export type RunningChecksum = (crc: number, bytes: Uint8Array) => number

/** The tables that a snapshot stores. */
export interface SnapshotTables {
  readonly table: ProducerTable
  readonly aborted: CompletedTransactions
}

/** A snapshot to load. */
export interface SnapshotSource {
  /** The content. It is read in parts, so a large file need not be in memory. */
  readonly bytes: { readonly length: number; subarray(from: number, below: number): Uint8Array }
  /** The log end offset at the time of the snapshot. */
  readonly endOffset: number
  /** Whether the snapshot holds only the changes since another snapshot, which must be loaded first. */
  readonly isIncrement: boolean
}

const VERSION = 1
/**
 * The format version of incremental snapshots. It is far from Kafka's versions, so that no program mistakes one for a
 * full snapshot.
 */
const INCREMENT_VERSION = 1001
// Header: int16 version, uint32 checksum of the bytes after it, int32 number of entries.
const CHECKSUM_AT = 2
const COUNT_AT = 6
const HEADER_BYTES = 10
// The offsets of the fields in an entry.
const EPOCH_AT = 8
const SEQUENCE_AT = 10
const OFFSET_AT = 14
const DELTA_AT = 22
const TIMESTAMP_AT = 26
const COORDINATOR_EPOCH_AT = 34
const TXN_START_OFFSET_AT = 38
const ENTRY_BYTES = 46
/** In an entry without a batch, this sequence number marks one end of the range of evicted producers. */
const EVICTED_SEQUENCE = -2
/** The encoded size of an aborted transaction: four int64 values. */
const ABORTED_BYTES = 32
/** A snapshot is encoded into buffers of at most this size. */
const PART_BYTES = 256 * 1024
/** Checksumming this many bytes takes about as long as processing one entry. */
const CHECKED_BYTES_PER_ENTRY = 256
/** The index is preallocated for at most this many entries, because not all of a flood's producers will be kept. */
const MAX_RESERVED_ROWS = 2 ** 18

/** Joins the parts of a snapshot that was encoded without a checksum, and fills in the checksum. */
export function joinSnapshot(parts: readonly Uint8Array[], checksum: Checksum): Uint8Array {
  const bytes = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0))
  let at = 0
  for (const part of parts) {
    bytes.set(part, at)
    at += part.length
  }
  new DataView(bytes.buffer).setUint32(CHECKSUM_AT, checksum(bytes, COUNT_AT))
  return bytes
}

/** Adapts a whole-buffer checksum function to the incremental form that `decodeSnapshot` expects. */
export function oneShotChecksum(bytes: Uint8Array, checksum: Checksum): RunningChecksum {
  let crc: number | undefined
  return () => (crc ??= checksum(bytes, COUNT_AT))
}

/** A lower bound for the size of a snapshot of these tables. The actual size is at most six times as large. */
export function minSnapshotBytes({ table, aborted }: SnapshotTables): number {
  return HEADER_BYTES + table.size * ENTRY_BYTES + aborted.size * ABORTED_BYTES
}

/**
 * Encodes producer state in the format of Apache Kafka's `.snapshot` files, with three compatible extensions:
 *
 * - Each producer has an entry for each of its last five batches, oldest first. Kafka writes only the last batch, and
 *   so cannot detect older duplicates after a restart. When Kafka reads this file, it keeps each producer's last entry.
 * - The aborted transactions follow the entries, where Kafka ignores them. Kafka stores them in `.txnindex` files,
 *   which have no checksum and can be lost unnoticed.
 * - After an eviction, a full snapshot begins with two entries for the range of the evicted producers. Other readers
 *   take them for producers without a batch. An increment needs none, because its base has the range or the producers.
 *
 * An incremental snapshot has the same layout, but contains only the batches and markers from a given offset on.
 *
 * Encoding runs in steps, and captures the state as of the encoder's creation. Between steps, call `save` before
 * changing a row, and do not truncate the tables.
 */
export class SnapshotEncoder {
  private readonly tables: SnapshotTables
  /** The offset of the snapshot that this increment builds on, or -1 for a full snapshot. */
  private readonly since: number
  /** A flag for each row that existed at the start, set to 1 once the row is encoded. */
  private readonly saved: Uint8Array
  private readonly abortedEnd: number
  private readonly parts: Uint8Array[] = []
  /** The output buffer that is being filled. */
  private view = new DataView(new ArrayBuffer(0))
  private filled = 0
  private entries = 0
  private work = 0

  constructor(tables: SnapshotTables, since: number | null, evicted: EvictedProducers | null = null) {
    this.tables = tables
    this.since = since ?? -1
    this.saved = new Uint8Array(tables.table.size)
    this.abortedEnd = tables.aborted.end
    if (since !== null || evicted === null || evicted.maxId < 0) return
    for (const producerId of [evicted.minId, evicted.maxId]) this.writeEvicted(producerId, evicted.maxTimestamp)
  }

  /** Encodes a row now, unless it is already encoded. Call this before the row is changed, moved or removed. */
  save(row: number): void {
    if (this.saved[row] !== 0) return
    this.saved[row] = 1
    if (this.tables.table.double(row, CHANGED_AT) >= this.since) this.writeProducer(row)
  }

  /** Returns the file in parts. */
  *encode(checksum: RunningChecksum): Steps<Uint8Array[]> {
    const { since, saved, parts } = this
    const { table, aborted } = this.tables
    for (let row = 0; row < saved.length; row++) {
      if (row % PAGE_ROWS === 0 && !table.isPageChanged(row, since)) row += PAGE_ROWS - 1
      else this.save(row)
      if (this.shouldYield(1)) yield
    }
    for (let entry = aborted.entryFrom(since); entry < this.abortedEnd; entry = Math.max(entry + 1, aborted.first)) {
      this.writeAborted(entry)
      if (this.shouldYield(1)) yield
    }
    this.endPart()
    const header = new Uint8Array(HEADER_BYTES)
    const view = new DataView(header.buffer)
    view.setInt16(0, since < 0 ? VERSION : INCREMENT_VERSION)
    view.setInt32(COUNT_AT, this.entries)
    let crc = checksum(0, header.subarray(COUNT_AT))
    for (const part of parts) {
      crc = checksum(crc, part)
      if (this.shouldYield(part.length / CHECKED_BYTES_PER_ENTRY)) yield
    }
    view.setUint32(CHECKSUM_AT, crc)
    return [header, ...parts]
  }

  /** Counts processed entries, and returns whether it is time to yield. */
  private shouldYield(entries: number): boolean {
    this.work += entries
    if (this.work < LIMITS.producerStepEntries) return false
    this.work = 0
    return true
  }

  /**
   * Writes one entry for each of a producer's recent batches. In Kafka's format, the last entry must have the timestamp
   * of the producer's last write, which may be a transaction marker. If that timestamp differs from the last batch's,
   * the batch is repeated in an extra entry. A producer with only a marker gets one entry without a batch.
   */
  private writeProducer(row: number): void {
    const { table } = this.tables
    let slot = -1
    for (let age = table.count(row) - 1; age >= 0; age--) {
      if (table.offsetAt(row, table.slot(row, age)) < this.since) continue
      slot = table.slot(row, age)
      this.writeEntry(row, slot, table.timestampAt(row, slot))
    }
    const timestamp = table.double(row, LAST_TIMESTAMP)
    if (slot < 0 || table.timestampAt(row, slot) !== timestamp) this.writeEntry(row, slot, timestamp)
  }

  /** Writes one snapshot entry. Pass -1 as `slot` for an entry without a batch. */
  private writeEntry(row: number, slot: number, timestamp: number): void {
    const { table } = this.tables
    const at = this.reserve(ENTRY_BYTES)
    const { view } = this
    writeInt64(view, at, table.double(row, ID))
    view.setInt16(at + EPOCH_AT, table.integer(row, EPOCH))
    view.setInt32(at + SEQUENCE_AT, slot < 0 ? -1 : table.sequenceAt(row, slot))
    writeInt64(view, at + OFFSET_AT, slot < 0 ? -1 : table.offsetAt(row, slot))
    view.setInt32(at + DELTA_AT, slot < 0 ? 0 : table.deltaAt(row, slot))
    writeInt64(view, at + TIMESTAMP_AT, timestamp)
    view.setInt32(at + COORDINATOR_EPOCH_AT, table.integer(row, COORDINATOR_EPOCH))
    writeInt64(view, at + TXN_START_OFFSET_AT, table.double(row, TXN_START_OFFSET))
    this.entries++
    this.work++
  }

  private writeEvicted(producerId: number, timestamp: number): void {
    const at = this.reserve(ENTRY_BYTES)
    const { view } = this
    writeInt64(view, at, producerId)
    view.setInt32(at + SEQUENCE_AT, EVICTED_SEQUENCE)
    writeInt64(view, at + OFFSET_AT, -1)
    writeInt64(view, at + TIMESTAMP_AT, timestamp)
    view.setInt32(at + COORDINATOR_EPOCH_AT, -1)
    writeInt64(view, at + TXN_START_OFFSET_AT, -1)
    this.entries++
  }

  private writeAborted(entry: number): void {
    const { producerId, firstOffset, lastOffset, lastStableOffset } = this.tables.aborted.at(entry)
    const at = this.reserve(ABORTED_BYTES)
    writeInt64(this.view, at, producerId)
    writeInt64(this.view, at + 8, firstOffset)
    writeInt64(this.view, at + 16, lastOffset)
    writeInt64(this.view, at + 24, lastStableOffset)
  }

  /** Reserves space in the output, and returns its position in `view`. */
  private reserve(bytes: number): number {
    if (this.filled + bytes > this.view.byteLength) {
      this.endPart()
      this.view = new DataView(new ArrayBuffer(Math.min(PART_BYTES, Math.max(512, 2 * this.view.byteLength))))
    }
    this.filled += bytes
    return this.filled - bytes
  }

  private endPart(): void {
    if (this.filled > 0) this.parts.push(new Uint8Array(this.view.buffer, 0, this.filled))
    this.filled = 0
  }
}

/**
 * Loads a snapshot into the tables, which must be empty unless it is an increment. Returns the producers with an open
 * transaction, and the largest timestamp. Throws `DecodeError` if the file is damaged or contains an impossible state.
 */
export function* decodeSnapshot(
  source: SnapshotSource,
  checksum: RunningChecksum,
  { table, aborted }: SnapshotTables,
  evicted: EvictedProducers['include'],
): Steps<{ readonly open: ReadonlySet<number>; readonly logTimeMs: number }> {
  const abortedAt = yield* checkFile(source, checksum)
  table.reserve(Math.min(MAX_RESERVED_ROWS, (abortedAt - HEADER_BYTES) / ENTRY_BYTES))
  const open = new Set<number>()
  let logTimeMs = -1
  yield* visitEntries(source, { from: HEADER_BYTES, below: abortedAt, entryBytes: ENTRY_BYTES }, (view, at) => {
    if (view.getInt32(at + SEQUENCE_AT) === EVICTED_SEQUENCE && readInt64(view, at + OFFSET_AT) === -1)
      return evicted(readInt64(view, at), readTimestamp(view, at + TIMESTAMP_AT))
    const row = readEntry(view, at, table)
    if (table.double(row, TXN_START_OFFSET) >= 0) open.add(table.double(row, ID))
    logTimeMs = Math.max(logTimeMs, table.double(row, LAST_TIMESTAMP))
  })
  yield* visitEntries(source, { from: abortedAt, below: source.bytes.length, entryBytes: ABORTED_BYTES }, (view, at) =>
    aborted.add({
      producerId: readInt64(view, at),
      firstOffset: readInt64(view, at + 8),
      lastOffset: readInt64(view, at + 16),
      lastStableOffset: readInt64(view, at + 24),
    }),
  )
  return { open, logTimeMs }
}

function* visitEntries(
  source: SnapshotSource,
  { from, below, entryBytes }: { readonly from: number; readonly below: number; readonly entryBytes: number },
  visit: (view: DataView, at: number) => void,
): Steps {
  const stepBytes = LIMITS.producerStepEntries * entryBytes
  for (let start = from; start < below; start += stepBytes) {
    const view = readPart(source, start, Math.min(below, start + stepBytes))
    for (let at = 0; at < view.byteLength; at += entryBytes) visit(view, at)
    if (view.byteLength === stepBytes) yield
  }
}

function readPart({ bytes }: SnapshotSource, from: number, below: number): DataView {
  const { buffer, byteOffset, length } = bytes.subarray(from, below)
  return new DataView(buffer, byteOffset, length)
}

/** Checks version, checksum and size. Returns where the aborted transactions begin. */
function* checkFile(source: SnapshotSource, checksum: RunningChecksum): Steps<number> {
  const { bytes, isIncrement } = source
  if (bytes.length < HEADER_BYTES) throw new DecodeError(`the producer snapshot is too short: ${bytes.length} bytes`)
  const view = readPart(source, 0, HEADER_BYTES)
  const [version, expected] = [view.getInt16(0), isIncrement ? INCREMENT_VERSION : VERSION]
  if (version !== expected)
    throw new DecodeError(`the producer snapshot has version ${version}; only version ${expected} is supported`)
  const stepBytes = LIMITS.producerStepEntries * CHECKED_BYTES_PER_ENTRY
  let crc = 0
  for (let at = COUNT_AT; at < bytes.length; at += stepBytes) {
    if (at > COUNT_AT) yield
    crc = checksum(crc, bytes.subarray(at, at + stepBytes))
  }
  if (view.getUint32(CHECKSUM_AT) !== crc) throw new DecodeError('the producer snapshot has a wrong checksum')
  const count = view.getInt32(COUNT_AT)
  const abortedAt = HEADER_BYTES + count * ENTRY_BYTES
  if (count < 0 || abortedAt > bytes.length || (bytes.length - abortedAt) % ABORTED_BYTES !== 0)
    throw new DecodeError(`the producer snapshot has ${bytes.length} bytes, which is wrong for ${count} entries`)
  return abortedAt
}

/** Reads one entry into the table, and returns the producer's row. */
function readEntry(view: DataView, at: number, table: ProducerTable): number {
  const producerId = readInt64(view, at)
  const epoch = view.getInt16(at + EPOCH_AT)
  const offset = readInt64(view, at + OFFSET_AT)
  const delta = view.getInt32(at + DELTA_AT)
  if (producerId < 0 || epoch < 0 || delta < 0 || offset < -1 || (offset >= 0 && delta > offset))
    throw new DecodeError(
      `invalid entry in the producer snapshot: producer ${producerId}, epoch ${epoch}, offset ${offset}, delta ${delta}`,
    )
  const timestamp = readTimestamp(view, at + TIMESTAMP_AT)
  const known = table.rowOf(producerId)
  const row = known < 0 ? table.addBlank(producerId) : known
  table.setEpoch(row, epoch)
  const again = table.count(row) > 0 && table.offsetAt(row, table.slot(row, 0)) === offset
  if (offset >= 0 && !again) table.push(row, view.getInt32(at + SEQUENCE_AT), delta, offset, timestamp)
  table.setDouble(row, LAST_TIMESTAMP, timestamp)
  table.setDouble(row, LAST_WRITE_MS, timestamp)
  table.setDouble(row, LOG_TIME_MS, timestamp)
  table.setInteger(row, COORDINATOR_EPOCH, view.getInt32(at + COORDINATOR_EPOCH_AT))
  table.setDouble(row, TXN_START_OFFSET, Math.max(-1, readInt64(view, at + TXN_START_OFFSET_AT)))
  return row
}

function writeInt64(view: DataView, at: number, value: number): void {
  const high = Math.floor(value / 0x1_0000_0000)
  view.setInt32(at, high)
  view.setUint32(at + 4, value - high * 0x1_0000_0000)
}

function readInt64(view: DataView, at: number): number {
  const value = readInt64Lossy(view, at)
  if (!Number.isSafeInteger(value)) throw new DecodeError('the producer snapshot contains a number above 2^53')
  return value
}

/** Reads a timestamp. Clients can send any value, and values above 2^53 become -1. */
function readTimestamp(view: DataView, at: number): number {
  const value = readInt64Lossy(view, at)
  return Number.isSafeInteger(value) ? value : -1
}

function readInt64Lossy(view: DataView, at: number): number {
  return view.getInt32(at) * 0x1_0000_0000 + view.getUint32(at + 4)
}
