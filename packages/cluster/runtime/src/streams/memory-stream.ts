import { allocateMessage, type ByteHandler, type ByteStream, recycle } from '@millrace/base'
import type { DeferredTurns } from '../turns.ts'

/** `write` returns false when more than this many bytes are undelivered. */
const HIGH_WATER_BYTES = 1024 * 1024

/**
 * The filler byte with which a chunk is overwritten after the `data` callback returns. This imitates a real socket,
 * whose next read reuses the buffer.
 */
const OVERWRITTEN = 0xdd

/** One buffer of a write. As with a socket, it is not copied until it is delivered. */
interface Sent {
  readonly bytes: Uint8Array
  /** The write's callback, set only on the last buffer of the write. */
  readonly written: (() => void) | undefined
}

/** One end of an in-memory stream. It buffers incoming data until the data is delivered to the handler. */
export class MemoryStream implements ByteStream {
  readonly remote: string
  handler: ByteHandler | null = null
  private readonly turns: DeferredTurns
  private peer: MemoryStream | null = null
  /** Data that the other end has written and the handler has not received yet. */
  private arrived: Sent[] = []
  private arrivedBytes = 0
  /** Data that was written before the stream connected. */
  private early: Sent[] = []
  private scheduled = false
  private isOpen = false
  private paused = false
  private full = false
  private closed = false
  private peerClosed = false

  constructor(remote: string, turns: DeferredTurns) {
    this.remote = remote
    this.turns = turns
  }

  isClosed(): boolean {
    return this.closed
  }

  /** Connects the two ends. The handler's `opened` callback runs in a later turn. */
  open(peer: MemoryStream): void {
    this.peer = peer
    peer.take(this.early)
    this.early = []
    this.turns.later(() => {
      if (this.closed) return
      this.isOpen = true
      this.handler?.opened()
      this.schedule()
    })
  }

  write(parts: readonly Uint8Array[], written?: () => void): boolean {
    if (this.closed || parts.length === 0) {
      if (written !== undefined) this.turns.later(written)
      return !this.closed && !this.full
    }
    const last = parts.length - 1
    const sent = parts.map((bytes, at) => ({ bytes, written: at === last ? written : undefined }))
    if (this.peer === null) this.early.push(...sent)
    else if (!this.peer.take(sent)) this.full = true
    return !this.full
  }

  pause(): void {
    this.paused = true
  }

  resume(): void {
    this.paused = false
    this.schedule()
  }

  close(): void {
    this.finish('closed by this side')
  }

  /** Closes this end. The other end receives the data already written, and then closes too. */
  finish(why: string): void {
    if (this.closed) return
    this.closed = true
    this.drop(this.arrived)
    this.drop(this.early)
    this.turns.later(() => this.handler?.closed(why))
    const { peer } = this
    if (peer === null) return
    peer.peerClosed = true
    peer.schedule()
  }

  /** Stores what the other end wrote; returns false if the writer must wait. */
  private take(sent: Sent[]): boolean {
    if (this.closed) {
      this.drop(sent)
      return true
    }
    for (const part of sent) {
      this.arrived.push(part)
      this.arrivedBytes += part.bytes.length
    }
    this.schedule()
    return this.arrivedBytes <= HIGH_WATER_BYTES
  }

  private schedule(): void {
    if (this.scheduled) return
    this.scheduled = true
    this.turns.later(() => {
      this.scheduled = false
      this.deliver()
    })
  }

  private deliver(): void {
    if (!this.isOpen) return
    while (!this.paused && !this.closed && this.arrived.length > 0) {
      const { bytes, written } = this.arrived.shift() as Sent
      this.arrivedBytes -= bytes.length
      if (bytes.length > 0) this.pass(bytes)
      if (written !== undefined) this.turns.later(written)
    }
    if (this.arrived.length > 0) return
    this.peer?.drain()
    if (this.peerClosed) this.finish('closed by the other side')
  }

  /**
   * Passes a copy to the handler and overwrites it afterwards, so that a handler that keeps the chunk fails in tests.
   */
  private pass(bytes: Uint8Array): void {
    const chunk = allocateMessage(bytes.length, (size) => Buffer.allocUnsafeSlow(size))
    chunk.set(bytes)
    this.handler?.data(chunk)
    chunk.fill(OVERWRITTEN)
    recycle(chunk)
  }

  /** Discards parts that cannot be delivered any more. */
  private drop(sent: Sent[]): void {
    for (const { written } of sent.splice(0)) if (written !== undefined) this.turns.later(written)
  }

  private drain(): void {
    if (!this.full || this.closed) return
    this.full = false
    this.handler?.drained()
  }
}
