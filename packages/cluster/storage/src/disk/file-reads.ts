import { type Done, type File, type IoError, LIMITS } from '@millrace/base'
import type { IoClass } from './io-queues.ts'
import type { IoScheduler } from './io-scheduler.ts'
import { CACHED_READ_US, type ReadOutcome, ReadStream } from './read-stream.ts'

/** How many sequential readers are remembered per file. */
const MAX_STREAMS = 16
/** Readahead is skipped while this many calls of its class are queued, so that it cannot crowd out other readers. */
const MAX_QUEUE_LENGTH = 64

/** Readahead only fills the page cache, so all files read into this one buffer, whose contents are never used. */
let discarded = new Uint8Array(0)

interface FileRead {
  readonly ioClass: IoClass
  readonly at: number
  readonly into: Uint8Array
}

/**
 * The reads of one file. The kernel's readahead would bypass the I/O window, so this class turns it off, and reads
 * ahead through the scheduler instead.
 */
export class FileReads {
  readonly #file: File
  readonly #io: IoScheduler
  readonly #onIdle: () => void
  /** The streams that have no read in progress, least recently used first. */
  readonly #streams: ReadStream[] = []
  /** The streams that are reading ahead, each with the read that waits for that, if any. */
  readonly #readingAhead = new Map<ReadStream, (() => void) | null>()
  #hasKernelReadahead = true

  constructor(file: File, io: IoScheduler, onIdle: () => void) {
    this.#file = file
    this.#io = io
    this.#onIdle = onIdle
  }

  /** Whether no readahead is queued or in flight. */
  get isIdle(): boolean {
    return this.#readingAhead.size === 0
  }

  read(read: FileRead, done: Done<number>): void {
    const found = this.#streams.findIndex((stream) => stream.isContinuedAt(read.at))
    const stream = found < 0 ? new ReadStream(read.at) : (this.#streams.splice(found, 1)[0] as ReadStream)
    const begin = (): void =>
      this.#readPieces({ ...read, expectsHit: stream.expectsHit(read.at, read.into.length) }, (error, outcome) => {
        if (error !== null) return done(error, 0)
        stream.onRead(read.at, outcome)
        if (this.#streams.push(stream) > MAX_STREAMS) this.#streams.shift()
        this.#readAhead(stream, read.ioClass)
        done(null, outcome.bytes)
      })
    if (this.#readingAhead.has(stream)) this.#readingAhead.set(stream, begin)
    else begin()
  }

  readBlocking(at: number, into: Uint8Array): number {
    this.#disableKernelReadahead(at)
    return this.#file.readBlocking(at, into)
  }

  /**
   * Must precede even the smallest read of a large file. Once Linux has begun to read ahead, it continues for any
   * descriptor that reaches those pages.
   */
  #disableKernelReadahead(at: number): void {
    if (!this.#hasKernelReadahead || Math.max(at, this.#file.size) <= LIMITS.ioWindowBytes / 8) return
    this.#hasKernelReadahead = false
    this.#file.disableReadahead?.()
  }

  #readAhead(stream: ReadStream, ioClass: IoClass): void {
    const at = stream.loadedTo
    const bytes = Math.min(stream.readaheadBytes, this.#file.size - at)
    if (bytes <= 0 || this.#io.shares.queueLength(ioClass) >= MAX_QUEUE_LENGTH) return
    if (discarded.length < bytes) discarded = new Uint8Array(2 * bytes)
    this.#readingAhead.set(stream, null)
    this.#readPieces({ ioClass, at, into: discarded.subarray(0, bytes), expectsHit: false }, (error, outcome) => {
      // An error is left for the read that needs these bytes.
      if (error === null) stream.onReadahead(outcome)
      const waiting = this.#readingAhead.get(stream)
      this.#readingAhead.delete(stream)
      waiting?.()
      if (this.isIdle) this.#onIdle()
    })
  }

  /**
   * Reads in pieces, each of which is sized when it begins. The next piece then joins the back of the queue, so readers
   * take turns, and a lone reader fills the window. After a slow piece, the read is no longer expected to hit.
   */
  #readPieces(read: FileRead & { readonly expectsHit: boolean }, done: Done<ReadOutcome>): void {
    const { at, into, expectsHit } = read
    const [file, io] = [this.#file, this.#io]
    const deviceTotal = (): number => (expectsHit ? 0 : (file.deviceReadBytes?.() ?? 0))
    let deviceBytes = 0
    let begunBytes = 0
    let end = into.length
    let pieces = 0
    let isSlow = false
    let failure: IoError | null = null
    const hasMore = (): boolean => failure === null && begunBytes < end
    const queuePiece = (): void => {
      const ioClass = expectsHit && !isSlow ? 'cached' : read.ioClass
      const bytes = (): number => io.shares.piece(ioClass, into.length - begunBytes)
      let [from, to, beganUs, totalBefore] = [0, 0, 0, 0]
      const run = (ended: Done<number>): void => {
        from = begunBytes
        to = begunBytes = from + bytes()
        this.#disableKernelReadahead(at + from)
        totalBefore = deviceTotal()
        beganUs = io.world.clock.monotonicUs()
        file.read(at + from, into.subarray(from, to), ended)
        if (hasMore() && at + to < file.size) queuePiece()
      }
      const wasRead: Done<number> = (error, count) => {
        failure ??= error
        isSlow ||= io.world.clock.monotonicUs() - beganUs >= CACHED_READ_US
        deviceBytes += Math.min(deviceTotal() - totalBefore, to - from)
        if (error === null && from + count < to) end = Math.min(end, from + count)
        // Even a failed read waits for all of its pieces, because the caller may reuse the buffer.
        if (--pieces > 0) return
        // The file can be longer than its `size` if it was appended to through another descriptor.
        if (hasMore()) queuePiece()
        else done(failure, { bytes: end, isSlow, deviceBytes })
      }
      pieces++
      io.run({ ioClass, path: file.path, bytes, run, done: wasRead })
    }
    queuePiece()
  }
}
