import {
  type Codec,
  type Disk,
  type Done,
  type File,
  IoError,
  isResourceShortage,
  LIMITS,
  type World,
} from '@millrace/base'
import {
  BATCH_HEADER_BYTES,
  batchBytes,
  type BatchCheck,
  codec,
  headerProblem,
  inflateLimit,
  inflateStored,
  InvalidBatch,
  recordsSection,
} from '@millrace/records'
import type { Throttler } from '../disk/throttler.ts'
import { openSegment, CorruptLogError, readSegment } from './segment-file.ts'

/** The number of records to process between two checks of the time slice. */
const RECORDS_PER_STEP = 128

/** The work on the records of one batch, which can be done in parts. */
export interface BatchWork {
  /** Handles up to `records` records. Returns true after the last one. */
  advance(records: number): boolean
}

/** Visits the batches of a log. A batch's bytes are valid only until the next batch is visited. */
export interface BatchVisitor {
  /** True once the visitor needs no more batches. */
  readonly full: boolean
  /** Visits a batch header, and returns whether `records` should be called for this batch. */
  header(batch: Uint8Array): boolean
  /** Visits a batch's records. `section` holds them decompressed, or is null if they cannot be decompressed. */
  records(batch: Uint8Array, section: Uint8Array | null): BatchWork
}

export interface ReadRequest {
  readonly world: World
  /** The `Disk` to read from, such as the one for compaction I/O. Defaults to `world.disk`. */
  readonly disk?: Disk
  readonly throttler: Throttler
  readonly path: string
  /** The file positions of the first batch, which defaults to 0, and of the end of the last one. */
  readonly from?: number
  readonly size: number
  readonly check: BatchCheck
  /** The offset at which the batches must end. */
  readonly endOffset: number
  readonly visitor: BatchVisitor
  /** The topic's `max.message.bytes`. The records of a batch that exceeds its `inflateLimit` are not read. */
  readonly maxMessageBytes: number
  /** Returns false when the result is not needed any more. */
  alive(): boolean
}

/**
 * Passes all batches of a segment to a visitor, yielding to the event loop regularly. Fails with `CorruptLogError` if
 * the segment is damaged, and with ECLOSED if `alive` returns false.
 */
export function visitBatches(request: ReadRequest, done: Done<void>): void {
  const { disk = request.world.disk } = request
  openSegment(disk, request.path, (error, file) =>
    error === null ? new BatchReader(request, file, (failed) => file.close(() => done(failed))).start() : done(error),
  )
}

/** The error of a compaction that was cancelled. */
export function cancelledError(path: string): IoError {
  return new IoError('ECLOSED', path, 'the compaction was cancelled')
}

/**
 * Decompresses a small batch on this thread. Returns null if the result is too large or decompression fails, and the
 * caller then retries on another thread.
 */
function inflateSmall(compression: Codec, section: Uint8Array): Uint8Array | null {
  if (section.length > LIMITS.backgroundInflateBytes) return null
  try {
    return inflateStored(compression, section, LIMITS.backgroundInflateBytes)
  } catch (error) {
    if (error instanceof InvalidBatch || error instanceof RangeError) return null
    throw error
  }
}

class BatchReader {
  private readonly request: ReadRequest
  private readonly file: File
  private readonly done: Done<void>
  private buffer: Uint8Array
  /** The file position of the buffer's first byte. */
  private position: number
  private filled = 0
  private at = 0

  constructor(request: ReadRequest, file: File, done: Done<void>) {
    this.request = request
    this.file = file
    this.done = done
    this.position = request.from ?? 0
    this.buffer = new Uint8Array(Math.min(LIMITS.recordChunkBytes, Math.max(request.size, BATCH_HEADER_BYTES)))
  }

  start(): void {
    this.request.throttler.next(() => this.run())
  }

  private run(): void {
    const { request } = this
    for (;;) {
      if (!request.alive()) return this.done(cancelledError(request.path))
      if (request.visitor.full) return this.done(null)
      if (this.position + this.at === request.size) return this.finish()
      if (!request.throttler.mayContinue()) return request.throttler.next(() => this.run())
      const size = this.nextBatchSize()
      if (size <= 0) return this.fill(-size)
      const batch = this.buffer.subarray(this.at, this.at + size)
      const problem = request.check.whole(batch, 0)
      if (problem !== null) return this.failCorrupt(problem)
      this.at += size
      const wanted = this.attempt(() => request.visitor.header(batch))
      if (wanted === null || (wanted && !this.visitRecords(batch))) return
    }
  }

  /**
   * Returns the size of the next batch if it is fully buffered. A negative result `-n` means that the buffer must first
   * be refilled to `n` bytes.
   */
  private nextBatchSize(): number {
    const remaining = this.request.size - this.position - this.at
    const buffered = this.filled - this.at
    if (buffered < Math.min(BATCH_HEADER_BYTES, remaining)) return -Math.min(LIMITS.recordChunkBytes, remaining)
    const size = headerProblem(this.buffer, this.at, remaining) === null ? batchBytes(this.buffer, this.at) : 0
    return size <= buffered ? size : -Math.max(size, Math.min(LIMITS.recordChunkBytes, remaining))
  }

  private fill(bytes: number): void {
    const { request } = this
    if (bytes === 0)
      return this.failCorrupt(headerProblem(this.buffer, this.at, request.size - this.position - this.at) ?? '')
    const begun = this.buffer.subarray(this.at, this.filled)
    this.position += this.at
    this.at = 0
    this.filled = 0
    if (bytes > this.buffer.length) this.buffer = new Uint8Array(bytes)
    // Keep the part of the next batch that is already read. Otherwise large batches could cause up to half of a segment
    // to be read twice.
    this.buffer.set(begun)
    readSegment(this.file, this.position + begun.length, this.buffer.subarray(begun.length, bytes), (error) => {
      if (error !== null) return this.done(error)
      this.filled = bytes
      request.throttler.record(bytes - begun.length)
      request.throttler.next(() => this.run())
    })
  }

  /** Visits the records of a batch. Returns false if the work continues asynchronously or the scan has stopped. */
  private visitRecords(batch: Uint8Array): boolean {
    const { visitor, world, maxMessageBytes } = this.request
    const compression = codec(batch, 0)
    const section = recordsSection(batch, 0)
    if (compression === null || compression === 'none')
      return this.work(visitor.records(batch, compression === null ? null : section))
    const small = inflateSmall(compression, section)
    if (small !== null) return this.work(visitor.records(batch, small))
    world.compute.inflate(compression, section, inflateLimit(maxMessageBytes), (error, inflated) => {
      // Fail on a lack of memory. Treating the batch as invalid would leave its keys out of compaction for good.
      if (error !== null && isResourceShortage(error)) this.done(error)
      else this.resume(visitor.records(batch, error === null ? inflated : null))
    })
    return false
  }

  private work(work: BatchWork): boolean {
    const { throttler } = this.request
    for (;;) {
      const ended = this.attempt(() => work.advance(RECORDS_PER_STEP))
      if (ended !== false) return ended === true
      if (throttler.mayContinue()) continue
      throttler.next(() => this.resume(work))
      return false
    }
  }

  /** Calls the visitor, which may write to the disk. On an `IoError` aborts the pass and returns null. */
  private attempt(visit: () => boolean): boolean | null {
    try {
      return visit()
    } catch (error) {
      if (!(error instanceof IoError)) throw error
      this.done(error)
      return null
    }
  }

  private resume(work: BatchWork): void {
    if (!this.request.alive()) return this.done(cancelledError(this.request.path))
    if (this.work(work)) this.run()
  }

  private finish(): void {
    const problem = this.request.check.end(this.request.endOffset)
    if (problem === null) this.done(null)
    else this.failCorrupt(problem)
  }

  private failCorrupt(problem: string): void {
    this.done(new CorruptLogError(this.request.path, `${problem}, at byte ${this.position + this.at}`))
  }
}
