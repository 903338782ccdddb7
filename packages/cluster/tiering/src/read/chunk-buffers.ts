import { LIMITS } from '@millrace/base'

/**
 * New buffers are oversized by this factor so that later chunks fit too. Chunks end at block boundaries, so their sizes
 * vary.
 */
const HEADROOM = 33 / 32
/** A buffer exceeds its chunk by this factor at most. */
const MAX_OVERSIZE = 4 / 3
/** The limit for free buffers, as a share of the memory for chunks. One buffer is always allowed. */
const FREE_SHARE = 1 / 4

/**
 * A pool of buffers for chunk downloads. Chunks are long-lived, so only a full garbage collection can free them.
 * Without the pool, reading a backlog would trigger a full collection about every 50 MB.
 */
export class ChunkBuffers {
  /** The free buffers, oldest first. */
  private readonly free = new Set<ArrayBufferLike>()
  private freeBytes = 0

  /** Returns an uninitialized buffer. If it is never released, the garbage collector frees it. */
  take(bytes: number): Uint8Array {
    let best: ArrayBufferLike | null = null
    for (const buffer of this.free)
      if (buffer.byteLength >= bytes && buffer.byteLength <= (best?.byteLength ?? bytes * MAX_OVERSIZE)) best = buffer
    if (best === null) return Buffer.allocUnsafeSlow(Math.floor(bytes * HEADROOM)).subarray(0, bytes)
    this.remove(best)
    return Buffer.from(best, 0, bytes)
  }

  /** Returns a buffer to the pool. Nothing may read or write it afterwards. */
  release({ buffer }: Uint8Array): void {
    this.freeBytes += buffer.byteLength
    for (const oldest of this.free) {
      if (this.freeBytes <= LIMITS.remoteChunkMemoryBytes * FREE_SHARE) break
      this.remove(oldest)
    }
    this.free.add(buffer)
  }

  clear(): void {
    for (const buffer of this.free) this.remove(buffer)
  }

  private remove(buffer: ArrayBufferLike): void {
    this.free.delete(buffer)
    this.freeBytes -= buffer.byteLength
  }
}
