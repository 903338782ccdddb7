import { type Codec, type Done, type File, IoError, isShortage, LIMITS, type World } from '@millrace/base'
import {
  BATCH_HEADER_BYTES,
  batchBytes,
  codec,
  crcMatches,
  inflate,
  InvalidBatch,
  recordsSection,
} from '@millrace/records'
import type { PacedTurns } from '../disk/paced-turns.ts'
import { headerProblem } from './batch-walk.ts'
import { isLostFile, LogDamage, readSegment, Unreadable } from './segment-file.ts'

/** Number of records between two checks of the time. */
const STRIDE = 128
/** The limit for decompressed batches. A larger batch is kept as it is. */
const INFLATE_LIMIT_BYTES = 64 * 1024 * 1024

/** The work on the records of one batch, which can be done in parts. */
export interface BatchWork {
  /** Handles up to `records` records. Returns true after the last one. */
  advance(records: number): boolean
}

/** Visits the batches of a log. The bytes of a batch are valid until the next one. */
export interface BatchVisitor {
  /** The visitor needs no more batches. */
  readonly full: boolean
  /** Returns whether the records are needed. If not, the batch is finished. */
  header(batch: Uint8Array): boolean
  /** `section` has the decompressed records; null if they cannot be decompressed. */
  records(batch: Uint8Array, section: Uint8Array | null): BatchWork
}

export interface ReadRequest {
  readonly world: World
  readonly turns: PacedTurns
  readonly path: string
  readonly size: number
  readonly visitor: BatchVisitor
  /** Returns false when the result is not needed any more. */
  alive(): boolean
}

/**
 * Passes all batches of a segment to a visitor, in short turns. Fails with `LogDamage` if the segment is damaged, and with ECLOSED if
 * `alive` returns false.
 */
export function visitBatches(request: ReadRequest, done: Done<void>): void {
  const open = (isLast: boolean): void =>
    request.world.disk.open(request.path, 'read', (error, file) => {
      if (error === null) new BatchReading(request, file, (failed) => file.close(() => done(failed))).start()
      else if (!isLostFile(error)) done(error)
      else if (isLast) done(new Unreadable(request.path, 0, error))
      else open(true)
    })
  open(false)
}

/** The error of a compaction that was cancelled. */
export function abandoned(path: string): IoError {
  return new IoError('ECLOSED', path, 'the compaction was cancelled')
}

/** Null if the result is large, or if anything fails: then another thread determines the cause. */
function inflateSmall(packing: Codec, section: Uint8Array): Uint8Array | null {
  if (section.length > LIMITS.backgroundInflateBytes) return null
  try {
    return inflate(packing, section, LIMITS.backgroundInflateBytes)
  } catch (error) {
    if (error instanceof InvalidBatch || error instanceof RangeError) return null
    throw error
  }
}

class BatchReading {
  private readonly request: ReadRequest
  private readonly file: File
  private readonly done: Done<void>
  private buffer: Uint8Array
  /** The file position of the buffer, the number of bytes in it, and the position of the next batch in it. */
  private position = 0
  private filled = 0
  private at = 0

  constructor(request: ReadRequest, file: File, done: Done<void>) {
    this.request = request
    this.file = file
    this.done = done
    this.buffer = new Uint8Array(Math.min(LIMITS.recordChunkBytes, Math.max(request.size, BATCH_HEADER_BYTES)))
  }

  start(): void {
    this.request.turns.next(() => this.run())
  }

  private run(): void {
    const { request } = this
    for (;;) {
      if (!request.alive()) return this.done(abandoned(request.path))
      if (request.visitor.full || this.position + this.at === request.size) return this.done(null)
      if (!request.turns.mayContinue()) return request.turns.next(() => this.run())
      const size = this.wholeBatch()
      if (size <= 0) return this.fill(-size)
      const batch = this.buffer.subarray(this.at, this.at + size)
      const problem = crcMatches(batch, 0) ? null : 'a batch does not match its CRC'
      if (problem !== null) return this.damaged(problem)
      this.at += size
      const wanted = this.attempt(() => request.visitor.header(batch))
      if (wanted === null || (wanted && !this.look(batch))) return
    }
  }

  /** The size of the next batch in the buffer. If the buffer lacks a part of it, the negative number of bytes to read. */
  private wholeBatch(): number {
    const room = this.request.size - this.position - this.at
    const there = this.filled - this.at
    if (there < Math.min(BATCH_HEADER_BYTES, room)) return -Math.min(LIMITS.recordChunkBytes, room)
    const size = headerProblem(this.buffer, this.at, room) === null ? batchBytes(this.buffer, this.at) : 0
    return size <= there ? size : -Math.max(size, Math.min(LIMITS.recordChunkBytes, room))
  }

  private fill(bytes: number): void {
    const { request } = this
    if (bytes === 0)
      return this.damaged(headerProblem(this.buffer, this.at, request.size - this.position - this.at) ?? '')
    this.position += this.at
    this.at = 0
    this.filled = 0
    if (bytes > this.buffer.length) this.buffer = new Uint8Array(bytes)
    readSegment(this.file, this.position, this.buffer.subarray(0, bytes), (error) => {
      if (error !== null) return this.done(error)
      this.filled = bytes
      request.turns.spent(bytes)
      request.turns.next(() => this.run())
    })
  }

  /** Handles the records of a batch. Returns false if it continues later, or has stopped. */
  private look(batch: Uint8Array): boolean {
    const { visitor, world } = this.request
    const packing = codec(batch, 0)
    const section = recordsSection(batch, 0)
    if (packing === null || packing === 'none')
      return this.work(visitor.records(batch, packing === null ? null : section))
    const small = inflateSmall(packing, section)
    if (small !== null) return this.work(visitor.records(batch, small))
    world.compute.inflate(packing, section, INFLATE_LIMIT_BYTES, (error, inflated) => {
      // Running out of memory does not make the batch invalid. If it were treated so, its keys would never be indexed.
      if (error !== null && isShortage(error)) this.done(error)
      else this.resume(visitor.records(batch, error === null ? inflated : null))
    })
    return false
  }

  private work(work: BatchWork): boolean {
    const { turns } = this.request
    for (;;) {
      const ended = this.attempt(() => work.advance(STRIDE))
      if (ended !== false) return ended === true
      if (turns.mayContinue()) continue
      turns.next(() => this.resume(work))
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
    if (!this.request.alive()) return this.done(abandoned(this.request.path))
    if (this.work(work)) this.run()
  }

  private damaged(problem: string): void {
    this.done(new LogDamage(this.request.path, `${problem}, at byte ${this.position + this.at}`))
  }
}
