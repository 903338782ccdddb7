import { LIMITS } from '@millrace/base'
import type { ReadMemory } from '@millrace/storage'
import { type BufferPool, bufferBytes } from './buffer-pool.ts'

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

  take(bytes: number): Uint8Array {
    const last = this.buffers.at(-1)
    if (last !== undefined && this.usedBytes + bytes <= last.length) return this.takeFrom(last, bytes)
    const buffer = bytes <= bufferBytes() && this.buffers.length < LIMITS.buffersPerFetch ? this.pool.borrow() : null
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
    this.returnBuffers()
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
  }
}
