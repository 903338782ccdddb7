import type { ReadMemory } from '@millrace/storage'
import { BUFFER_BYTES, type BufferPool } from './buffer-pool.ts'

const MIB = 1024 * 1024
/** How many buffers one fetch can borrow: a quarter of the pool. A connection reads for one fetch at a time. */
const MAX_BUFFERS = 8
/** The most record bytes in one response, unless a single batch is larger. */
export const MAX_RESPONSE_BYTES = MAX_BUFFERS * MIB
/** Each read starts at a new cache line. */
const ALIGNMENT = 64

/**
 * The memory for the records of one fetch response. Small reads share a buffer of the pool. The buffers are returned as
 * soon as the response is in the kernel or the client has disconnected, but never while a read writes to them. So
 * is what the fetch has borrowed from the tail cache.
 */
export class FetchMemory implements ReadMemory {
  private readonly pool: BufferPool
  private buffers: Uint8Array[] = []
  /** Each ends a loan of the tail cache. */
  private loans: (() => void)[] = []
  /** How much of the last buffer is taken. */
  private usedBytes = 0
  private activeReads = 0
  private released = false
  private isForfeited = false

  constructor(pool: BufferPool) {
    this.pool = pool
  }

  /** How many bytes the fetch should read now: less while other fetches use the pool, but at least 1 MiB. */
  get allowance(): number {
    return Math.max(1, Math.min(MAX_BUFFERS - this.buffers.length, this.pool.available)) * MIB
  }

  take(bytes: number): Uint8Array {
    const last = this.buffers.at(-1)
    if (last !== undefined && this.usedBytes + bytes <= last.length) return this.takeFrom(last, bytes)
    const buffer = bytes <= BUFFER_BYTES && this.buffers.length < MAX_BUFFERS ? this.pool.borrow() : null
    if (buffer === null) return Buffer.allocUnsafeSlow(bytes)
    this.buffers.push(buffer)
    this.usedBytes = 0
    return this.takeFrom(buffer, bytes)
  }

  borrowed(giveBack: () => void): void {
    this.loans.push(giveBack)
  }

  /** A read writes to this memory until `readEnded`. */
  readStarted(): void {
    this.activeReads++
  }

  readEnded(): void {
    this.activeReads--
    if (this.released) this.returnBuffers()
  }

  /** A read was given up while the disk may still write to this memory. So none of it is reused: the pool replaces buffers that are not returned. */
  forfeit(): void {
    this.isForfeited = true
  }

  /** Drops what was read so far. More may be read afterwards. */
  clear(): void {
    this.returnBuffers()
  }

  /** The response was written, or never will be. */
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
    const { buffers, loans } = this
    this.buffers = []
    this.loans = []
    for (const giveBack of loans) giveBack()
    if (!this.isForfeited) for (const buffer of buffers) this.pool.giveBack(buffer)
  }
}
