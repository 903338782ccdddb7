import { type Clock, LIMITS, trackRetained } from '@millrace/base'
import { LargeReads } from './large-reads.ts'

/**
 * The size of a pooled buffer. It holds one read from a partition plus a margin, because a read starts at the index
 * entry before the requested offset.
 */
export const bufferBytes = (): number => Math.ceil(LIMITS.fetchPieceBytes * (1 + 1 / 16))
/** The size of a buffer in production. */
export const BUFFER_BYTES: number = bufferBytes()
/**
 * If a borrowed buffer is not returned within this time, the pool assumes that a slow client is holding it, and
 * allocates a replacement.
 */
const MAX_BORROW_US = 2_000_000
/** Buffers that were not needed for this long are freed. */
const IDLE_US = 10_000_000

export interface BufferPoolOptions {
  readonly maxBuffers?: number
  /** Called with every buffer that is returned. */
  readonly onReturn?: (buffer: Uint8Array) => void
}

/**
 * The buffers into which records are read from the log before they are sent to clients. They are reused because
 * external memory adds pressure on the garbage collector, which would otherwise run after every few megabytes. The pool
 * allocates on demand. A buffer that is not returned in time is left to its borrower and replaced, so that slow clients
 * cost memory but do not block others.
 */
export class BufferPool {
  /** The budget for the reads that do not fit into a buffer. */
  readonly largeReads: LargeReads
  private readonly clock: Clock
  private readonly maxBuffers: number
  private readonly onReturn: ((buffer: Uint8Array) => void) | undefined
  /** The free buffers. The most recently returned is reused first, because it may still be in the CPU cache. */
  private readonly free: Uint8Array[] = []
  /** Borrowed buffers with the time when they were borrowed, oldest first. */
  private readonly borrowed = new Map<Uint8Array, number>()
  /** The smallest number of free buffers since `lastTrimUs`. */
  private minFree = 0
  private lastTrimUs = 0

  constructor(clock: Clock, options: BufferPoolOptions = {}) {
    this.clock = clock
    this.largeReads = new LargeReads(clock)
    this.maxBuffers = options.maxBuffers ?? LIMITS.fetchBuffers
    this.onReturn = options.onReturn
    trackRetained('the buffers for fetches', () => ({
      views: [...this.free, ...this.borrowed.keys()],
      limitBytes: this.maxBuffers * bufferBytes(),
      spareBuffers: 0,
    }))
  }

  /** How many buffers can be borrowed now. */
  get available(): number {
    return this.maxBuffers - this.borrowed.size
  }

  get allocatedBytes(): number {
    return (this.free.length + this.borrowed.size) * bufferBytes()
  }

  /** A buffer of `bufferBytes()` with arbitrary content; null when all are borrowed. */
  borrow(): Uint8Array | null {
    if (this.available <= 0) return null
    const buffer = this.free.pop() ?? Buffer.allocUnsafeSlow(bufferBytes())
    this.minFree = Math.min(this.minFree, this.free.length)
    this.borrowed.set(buffer, this.clock.monotonicUs())
    return buffer
  }

  /** Returns a buffer to the pool. Nothing may read or write it afterwards. */
  release(buffer: Uint8Array): void {
    if (!this.borrowed.delete(buffer)) return
    this.onReturn?.(buffer)
    this.free.push(buffer)
  }

  /** Abandons the buffers of slow clients and frees idle ones. Called every second. */
  trim(): void {
    const now = this.clock.monotonicUs()
    for (const [buffer, sinceUs] of this.borrowed) {
      if (now - sinceUs < MAX_BORROW_US) break
      this.borrowed.delete(buffer)
    }
    if (now - this.lastTrimUs < IDLE_US) return
    this.free.splice(0, this.minFree)
    this.minFree = this.free.length
    this.lastTrimUs = now
  }
}
