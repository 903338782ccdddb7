import {
  baseOffset,
  batchBytes,
  codec,
  crcMatches,
  exceedsLimit,
  inflateStored,
  isControl,
  isTransactional,
  leaderEpoch,
  MALFORMED,
  MAX_INFLATED_BYTES,
  nextOffset,
  plainConstructor,
  producerId,
  readControl,
  recordCount,
  RecordReader,
  recordsSection,
  repairCompacted,
  wholeBatchBytes,
} from '@millrace/records'
import { ProtocolError } from '../errors.ts'
import type { ConsumedRecord, RecordHeader } from './record.ts'

export interface ReadRange {
  readonly topic: string
  readonly partition: number
  /** Records before this offset are skipped, because a batch may begin earlier. */
  readonly from: number
  /** Records from this offset on are skipped. */
  readonly below: number
  /** The aborted transactions with records in the range. */
  readonly aborted: readonly { readonly producerId: number; readonly firstOffset: number }[]
  /** Whether keys and values must be instances of `Buffer`. */
  readonly asBuffers?: boolean | undefined
  /** The client's `maxDecompressedBytes`. */
  readonly maxDecompressedBytes?: number | undefined
  /**
   * An uncompressed batch is decoded in parts of this many records, which can be handled before the garbage collector
   * has to copy them. A compressed one is not, because all of it would stay in memory until its last part.
   */
  readonly maxRecords?: number | undefined
}

const CORRUPT_LOG_FIX =
  'The broker log is corrupt: repair it (millrace log repair), or start after this offset to read the other records.'

type ViewConstructor = new (memory: ArrayBufferLike, at: number, length: number) => Uint8Array

/** Node's internal constructor for `Buffer` views, which skips the argument checks of `Buffer.from`. */
const BufferView = Reflect.get(Buffer, Symbol.species) as ViewConstructor
const NO_HEADERS: readonly RecordHeader[] = Object.freeze([])

const DecodedRecord = plainConstructor<ConsumedRecord, [ReadRange, RecordReader]>(function (range, reader) {
  this.topic = range.topic
  this.partition = range.partition
  this.offset = reader.offset
  this.timestamp = reader.timestamp
  this.key = reader.key
  this.value = reader.value
  this.headers = reader.headerCount === 0 ? NO_HEADERS : reader.headers
})

/** Describes the complete batches in a partition's fetched data. A partial batch may follow them. */
export interface FetchedExtent {
  readonly bytes: number
  /** The offset after the last complete batch; -1 if there is none. */
  readonly next: number
  /** The leader epoch of the last complete batch. */
  readonly epoch: number
  /** Whether the bytes after the complete batches are not in message format v2. */
  readonly malformed: boolean
}

/** Finds the end of the complete batches. Reads only their headers. */
export function measureBatches(records: Uint8Array): FetchedExtent {
  let next = -1
  let epoch = -1
  for (let at = 0; ;) {
    const size = wholeBatchBytes(records, at)
    if (size <= 0) return { bytes: at, next, epoch, malformed: size === MALFORMED }
    next = nextOffset(records, at)
    epoch = leaderEpoch(records, at)
    at += size
  }
}

/** Decodes fetched bytes one batch at a time, so that only one batch is decompressed in memory. */
export class BatchReader {
  /** The leader epoch of the last batch that was read. */
  epoch = -1
  /** The decompressed size of the records of the last batch that was read. */
  recordBytes = 0
  private readonly bytes: Uint8Array
  private readonly range: ReadRange
  private readonly filter: AbortedFilter
  private at = 0
  /** Set while the batch at `at` is partly decoded, with the size of that part. */
  private partial: { readonly reader: RecordReader; readonly bytes: number } | null = null
  private nextRead: number

  /** `bytes` must be complete batches. */
  constructor(bytes: Uint8Array, range: ReadRange) {
    this.bytes = bytes
    this.range = range
    this.filter = new AbortedFilter(range.aborted)
    this.nextRead = range.from
  }

  /**
   * The next offset to read: the end of the last batch that was read, capped at `range.below`. It also advances past
   * control records and offset gaps.
   */
  get next(): number {
    return Math.min(this.nextRead, this.range.below)
  }

  /** Whether everything was read. */
  get done(): boolean {
    return this.at >= this.bytes.length || this.nextRead >= this.range.below
  }

  /** The bytes that are still to be read. */
  get restBytes(): number {
    return this.done ? 0 : this.bytes.length - this.at - (this.partial?.bytes ?? 0)
  }

  /** The size of the next batch, as it is in the log. */
  get nextBytes(): number {
    return this.done ? 0 : batchBytes(this.bytes, this.at) - (this.partial?.bytes ?? 0)
  }

  /**
   * Reads the next batch or part, and returns its records within the requested offset range. Returns an empty array if
   * there are no such records or no more batches. Throws `ProtocolError` for a corrupt or oversized batch.
   */
  read(): ConsumedRecord[] {
    if (this.done) return []
    const batch = this.bytes.subarray(this.at, this.at + batchBytes(this.bytes, this.at))
    const records: ConsumedRecord[] = []
    const { partial } = this
    // After an error, the next call begins the batch again, and so reports the same error.
    this.partial = null
    let rest: RecordReader | null
    try {
      if (partial !== null) this.recordBytes = batch.length - partial.bytes
      const reader = partial?.reader ?? this.open(batch)
      rest = reader && this.readRecords(batch, reader, records)
    } catch (error) {
      throw unreadable(batch, this.range, error as Error)
    }
    this.epoch = leaderEpoch(batch, 0)
    this.nextRead = Math.max(this.nextRead, rest === null ? nextOffset(batch, 0) : rest.offset + 1)
    if (rest === null) this.at += batch.length
    else {
      const { byteOffset, length } = rest.raw
      this.partial = { reader: rest, bytes: byteOffset + length - batch.byteOffset }
      this.recordBytes -= batch.length - this.partial.bytes
    }
    return records
  }

  /** Returns null for a batch without records for the application. */
  private open(batch: Uint8Array): RecordReader | null {
    if (!crcMatches(batch, 0)) throw new Error('wrong checksum')
    // Fix the invalid headers that compaction left in some batches (see `repairCompacted`). Older brokers serve such
    // batches without fixing them.
    repairCompacted(batch, 0)
    if (isControl(batch, 0)) this.filter.marker(batch)
    if (isControl(batch, 0) || this.filter.drops(batch) || recordCount(batch, 0) === 0) return null
    const { maxDecompressedBytes = MAX_INFLATED_BYTES } = this.range
    const name = codec(batch, 0)
    if (name === null) throw new Error('unknown compression codec')
    const section = name === 'none' ? undefined : inflateStored(name, recordsSection(batch, 0), maxDecompressedBytes)
    this.recordBytes = (section ?? batch).length
    const View = this.range.asBuffers === true || Buffer.isBuffer(section ?? batch) ? BufferView : Uint8Array
    return new ViewReader(batch, section, View)
  }

  /** Returns the reader if it has stopped before the end of the batch. */
  private readRecords(batch: Uint8Array, reader: RecordReader, into: ConsumedRecord[]): RecordReader | null {
    const { range } = this
    const { below, maxRecords = 0 } = range
    const from = this.nextRead
    const limit = codec(batch, 0) === 'none' ? maxRecords : 0
    while (reader.next()) {
      const { offset } = reader
      if (offset < from || offset >= below) continue
      into.push(new DecodedRecord(range, reader))
      if (into.length === limit && offset + 1 < nextOffset(batch, 0)) return reader
    }
    return null
  }
}

/**
 * A record reader that creates its views directly, which is faster than `subarray`. Creating views is the main
 * cost of reading a small record.
 */
class ViewReader extends RecordReader {
  private readonly memory: ArrayBufferLike
  private readonly start: number
  private readonly View: ViewConstructor

  constructor(batch: Uint8Array, section: Uint8Array | undefined, View: ViewConstructor) {
    super(batch, 0, section, { roundsTimes: true })
    this.memory = (section ?? batch).buffer
    this.start = (section ?? batch).byteOffset
    this.View = View
  }

  protected override view(at: number, length: number): Uint8Array {
    return new this.View(this.memory, this.start + at, length)
  }
}

/**
 * Skips aborted transactions by dropping a producer's batches from the transaction's first offset to its abort marker.
 */
class AbortedFilter {
  private readonly pending: { readonly producerId: number; readonly firstOffset: number }[]
  private readonly dropping = new Set<number>()

  constructor(aborted: ReadRange['aborted']) {
    this.pending = aborted.toSorted((a, b) => a.firstOffset - b.firstOffset)
  }

  drops(batch: Uint8Array): boolean {
    this.reach(batch)
    return isTransactional(batch, 0) && this.dropping.has(producerId(batch, 0))
  }

  /**
   * Handles a transaction marker. After an abort marker, the producer's batches are no longer dropped.
   *
   * A fetch can start right at the marker, before `reach` has registered the aborted transaction, so `reach` is called
   * first. Registering the transaction after its marker would drop the producer's next transaction.
   */
  marker(batch: Uint8Array): void {
    this.reach(batch)
    // Compaction may have removed the marker's record, which holds its type. Treating an empty marker as an abort is
    // safe: if the producer's batches are being dropped, its next marker must be the abort marker.
    if (recordCount(batch, 0) === 0 || readControl(batch, 0).type === 'abort')
      this.dropping.delete(producerId(batch, 0))
  }

  /** Starts filtering the aborted transactions that begin before the end of this batch. */
  private reach(batch: Uint8Array): void {
    const end = nextOffset(batch, 0)
    while (this.pending[0] !== undefined && this.pending[0].firstOffset < end)
      this.dropping.add((this.pending.shift() as { producerId: number }).producerId)
  }
}

/**
 * Builds the error for an unreadable batch. The error reports corruption, unless the batch is only too large, or a
 * compression package is missing, as can happen in a bundled application.
 */
function unreadable(bytes: Uint8Array, range: ReadRange, error: Error): ProtocolError {
  const { topic, partition, maxDecompressedBytes = MAX_INFLATED_BYTES } = range
  const batch = `topic ${topic} partition ${partition}: the batch at offset ${baseOffset(bytes, 0)}`
  if (exceedsLimit(error))
    return new ProtocolError(
      `${batch} decompresses to more than the client's limit of ${maxDecompressedBytes} bytes`,
      `To read it, raise maxDecompressedBytes (max.decompressed.batch.bytes in a properties file). To skip its records, start at offset ${nextOffset(bytes, 0)}, or reset the group's offset to it.`,
    )
  const missing = error.cause as NodeJS.ErrnoException | undefined
  return missing?.code === 'MODULE_NOT_FOUND'
    ? new ProtocolError(`${batch} cannot be decompressed: ${missing.message}`, 'Install the package.')
    : new ProtocolError(`${batch} is corrupt: ${error.message}`, CORRUPT_LOG_FIX)
}
