import { LIMITS, type ReadMemory } from '@millrace/base'
import { type BufferPool, bufferBytes } from './buffer-pool.ts'
import type { WaitingRead } from './large-reads.ts'

/** The maximum number of record bytes in one response, unless a single batch is larger. */
export const maxResponseBytes = (): number => LIMITS.buffersPerFetch * LIMITS.fetchPieceBytes
/** Each read starts at a new cache line. */
const ALIGNMENT = 64

/**
 * The memory for the records of one fetch response. Small reads share a pooled buffer. Pooled buffers and memory
 * borrowed from the tail cache are returned once the kernel has the response or the client has disconnected, but never
 * while a read is in progress.
 */
export class FetchMemory implements ReadMemory {
  private readonly pool: BufferPool
  private buffers: Uint8Array[] = []
  /** Callbacks that release the memory borrowed from the tail cache. */
  private borrows: (() => void)[] = []
  /** The buffers of reads that were too large for a pooled buffer. */
  private largeBuffers: Uint8Array[] = []
  private reservedBytes = 0
  private waiting: WaitingRead | null = null
  /** How much of the last buffer is taken. */
  private usedBytes = 0
  private activeReads = 0
  private released = false
  private isAbandoned = false

  constructor(pool: BufferPool) {
    this.pool = pool
  }

  /**
   * How many bytes the fetch should read now. The amount shrinks when the pool is short of buffers, but never below
   * `LIMITS.fetchPieceBytes`.
   */
  get allowance(): number {
    return (
      Math.max(1, Math.min(LIMITS.buffersPerFetch - this.buffers.length, this.pool.available)) * LIMITS.fetchPieceBytes
    )
  }

  admit(bytes: number, done: (isAdmitted: boolean) => void): void {
    const { largeReads } = this.pool
    if (bytes <= bufferBytes()) return done(true)
    const ended = (isAdmitted: boolean): void => {
      if (isAdmitted) this.reservedBytes += bytes
      done(isAdmitted)
    }
    if (this.released) return done(false)
    if (largeReads.tryReserve(bytes)) return ended(true)
    // A fetch that holds memory never waits for more, because two such fetches would wait for each other.
    if (this.reservedBytes > 0 || this.waiting !== null) return done(false)
    this.waiting = {
      bytes,
      ended: (isAdmitted) => {
        this.waiting = null
        ended(isAdmitted)
      },
    }
    largeReads.wait(this.waiting)
  }

  take(bytes: number): Uint8Array {
    if (bytes > bufferBytes()) return this.takeLarge(bytes)
    const last = this.buffers.at(-1)
    if (last !== undefined && this.usedBytes + bytes <= last.length) return this.takeFrom(last, bytes)
    const buffer = this.buffers.length < LIMITS.buffersPerFetch ? this.pool.borrow() : null
    if (buffer === null) return Buffer.allocUnsafeSlow(bytes)
    this.buffers.push(buffer)
    this.usedBytes = 0
    return this.takeFrom(buffer, bytes)
  }

  addBorrow(release: () => void): void {
    this.borrows.push(release)
  }

  /** Called when a log read starts to fill this memory. Call `readEnded` when it finishes. */
  readStarted(): void {
    this.activeReads++
  }

  readEnded(): void {
    this.activeReads--
    if (this.released) this.returnBuffers()
  }

  /**
   * Prevents reuse of this memory after a disk read was abandoned, because that read may still write into it. The
   * buffers are never returned, and the pool eventually replaces them.
   */
  abandon(): void {
    this.isAbandoned = true
  }

  /** Drops what was read so far. More may be read afterwards. */
  clear(): void {
    this.returnBuffers()
  }

  /** Releases the memory after the response has been written or dropped. */
  release(): void {
    this.released = true
    if (this.waiting !== null) this.pool.largeReads.cancel(this.waiting)
    this.returnBuffers()
  }

  private takeLarge(bytes: number): Uint8Array {
    const buffer = Buffer.allocUnsafeSlow(bytes)
    this.largeBuffers.push(buffer)
    return buffer
  }

  private takeFrom(buffer: Uint8Array, bytes: number): Uint8Array {
    const start = this.usedBytes
    this.usedBytes = Math.ceil((start + bytes) / ALIGNMENT) * ALIGNMENT
    return buffer.subarray(start, start + bytes)
  }

  private returnBuffers(): void {
    if (this.activeReads > 0) return
    const { buffers, borrows } = this
    this.buffers = []
    this.borrows = []
    for (const release of borrows) release()
    if (!this.isAbandoned) for (const buffer of buffers) this.pool.release(buffer)
    if (this.reservedBytes > 0) this.freeLargeBuffers()
  }

  /** Frees the buffers at once. Garbage collection would come too late, because the next read allocates right away. */
  private freeLargeBuffers(): void {
    const { largeBuffers, reservedBytes } = this
    this.largeBuffers = []
    this.reservedBytes = 0
    if (!this.isAbandoned) for (const { buffer } of largeBuffers) (buffer as ArrayBuffer).transfer(0)
    this.pool.largeReads.release(reservedBytes)
  }
}
