import { assert } from '@millrace/base'
import type { Address, ByteHandler, ByteStream, ByteStreams, Done, Listener } from '@millrace/base'
import type { VirtualTime } from '../world/virtual-time.ts'

/** The client's end of a connection to the server under test. It keeps what the server writes. */
export class ClientEnd {
  readonly written: Uint8Array[] = []
  writes = 0
  closedByServer = false
  paused = false
  /** While true, `write` signals to the server that the send buffer is full. */
  stalled = false
  handler: ByteHandler | null = null
  private held: Uint8Array[] = []
  /** Writes that have not left the process yet: the buffers, copies of their content, and the callback. */
  private leaving: { parts: readonly Uint8Array[]; copies: Uint8Array[]; written: (() => void) | undefined }[] = []
  private readonly time: VirtualTime

  constructor(time: VirtualTime) {
    this.time = time
  }

  readonly stream: ByteStream = {
    remote: 'test:1',
    write: (parts, written) => {
      this.writes++
      const copies = parts.map((part) => Uint8Array.from(part))
      this.written.push(...copies)
      this.leaving.push({ parts, copies, written })
      if (!this.stalled) this.time.endOfTurn(() => this.leave())
      return !this.stalled
    },
    pause: () => {
      this.paused = true
    },
    resume: () => {
      this.paused = false
    },
    close: () => {
      this.closedByServer = true
    },
  }

  /** Sends each argument as one chunk. The chunks wait while the server has paused the stream. */
  send(...chunks: readonly Uint8Array[]): void {
    for (const chunk of chunks) this.held.push(chunk)
    this.deliver()
  }

  /** Delivers chunks until the server pauses the stream. */
  deliver(): void {
    while (!this.paused && !this.closedByServer && this.held.length > 0) {
      const lent = new Uint8Array(this.held.shift() as Uint8Array)
      this.handler?.data(lent)
      lent.fill(0xdd)
    }
  }

  get undelivered(): number {
    return this.held.length
  }

  drain(): void {
    this.stalled = false
    this.leave()
    this.handler?.drained()
  }

  hangUp(): void {
    this.handler?.closed('the other side closed the connection')
    this.leave()
  }

  /** Completes the pending writes, and checks that the server has not modified their buffers. */
  private leave(): void {
    for (const { parts, copies, written } of this.leaving.splice(0)) {
      for (const [at, copy] of copies.entries())
        assert(
          Buffer.compare(copy, parts[at] as Uint8Array) === 0,
          'a buffer changed after it was written and before it was sent',
        )
      written?.()
    }
  }

  get receivedBytes(): number {
    return this.written.reduce((sum, { length }) => sum + length, 0)
  }

  /** Returns the complete frames received so far, without their length fields, and removes them. */
  takeFrames(): Uint8Array[] {
    const all = Buffer.concat(this.written)
    this.written.length = 0
    const frames: Uint8Array[] = []
    let at = 0
    while (at + 4 <= all.length && at + 4 + all.readInt32BE(at) <= all.length) {
      const end = at + 4 + all.readInt32BE(at)
      frames.push(all.subarray(at + 4, end))
      at = end
    }
    if (at < all.length) this.written.push(all.subarray(at))
    return frames
  }
}

/** The byte streams of a server under test. The test opens connections to it with `open`. */
export class VirtualStreams implements ByteStreams {
  private accept: ((stream: ByteStream) => ByteHandler) | null = null
  private readonly time: VirtualTime

  constructor(time: VirtualTime) {
    this.time = time
  }

  listen(at: Address, accept: (stream: ByteStream) => ByteHandler, done: Done<Listener>): void {
    this.accept = accept
    const listener: Listener = { address: at, close: (closed) => this.time.endOfTurn(() => closed(null, undefined)) }
    this.time.endOfTurn(() => done(null, listener))
  }

  connect(): ByteStream {
    throw new Error('this world has no outgoing connections')
  }

  open(): ClientEnd {
    const end = new ClientEnd(this.time)
    if (this.accept === null) throw new Error('the server does not listen yet')
    end.handler = this.accept(end.stream)
    end.handler.opened()
    return end
  }
}
