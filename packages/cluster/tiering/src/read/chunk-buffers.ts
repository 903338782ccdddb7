import { LIMITS } from '@millrace/base'

/** Chunks end between blocks, so their sizes differ. A new buffer is larger by this factor, so that later chunks fit, too. */
const HEADROOM = 33 / 32
/** A buffer exceeds its chunk by this factor at most. */
const MAX_OVERSIZE = 4 / 3
/** The limit for free buffers, as a share of the memory for chunks. One buffer is always allowed. */
const FREE_SHARE = 1 / 4

/**
 * The memory into which chunks are downloaded. A chunk lives long enough that only a full garbage collection frees it, so without reuse a
 * replay causes one for about every 50 MB.
 */
export class ChunkBuffers {
  /** Oldest first. */
  private readonly free = new Set<ArrayBufferLike>()
  private freeBytes = 0

  /** The content is arbitrary. A buffer that is never released is left to the garbage collector. */
  take(bytes: number): Uint8Array {
    let best: ArrayBufferLike | null = null
    for (const buffer of this.free)
      if (buffer.byteLength >= bytes && buffer.byteLength <= (best?.byteLength ?? bytes * MAX_OVERSIZE)) best = buffer
    if (best === null) return Buffer.allocUnsafeSlow(Math.floor(bytes * HEADROOM)).subarray(0, bytes)
    this.remove(best)
    return Buffer.from(best, 0, bytes)
  }

  /** Takes back a result of `take` that nothing reads or writes any more. */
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
