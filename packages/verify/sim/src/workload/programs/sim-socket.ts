import type { Address, ByteStream, ByteStreams } from '@millrace/base'
import type { ClientSocket, SocketHandler } from '@millrace/client/internal'
import { ConnectorEnd } from '@millrace/sim-world'
import type { ResponseErrors } from './response-errors.ts'

/** What a socket of the client reports to its process. */
export interface SocketEvents {
  readonly sending: (request: readonly Uint8Array[]) => void
  readonly ended: (socket: SimSocket) => void
  /** The error injector, or null to pass responses through unchanged. */
  readonly errors: ResponseErrors | null
}

/** A socket of the real client on the simulated network. */
export class SimSocket implements ClientSocket {
  private readonly stream: ByteStream
  private readonly handler: SocketHandler
  private readonly events: SocketEvents
  /** The completion callbacks of the writes that the stream has not sent yet. */
  private readonly unsent = new Set<() => void>()
  private isOpen = false
  private isDestroyed = false

  constructor(streams: ByteStreams, to: Address, handler: SocketHandler, events: SocketEvents) {
    this.handler = handler
    this.events = events
    this.stream = streams.connect(to, {
      opened: () => {
        this.isOpen = true
        if (!this.isDestroyed) handler.opened()
      },
      data: (chunk) =>
        events.errors === null ? this.read(chunk) : events.errors.onResponse(chunk, (bytes) => this.read(bytes)),
      drained: () => undefined,
      closed: (why) => this.closed(why),
    })
  }

  write(parts: readonly Uint8Array[], written?: (error?: Error | null) => void): void {
    if (!this.isDestroyed) this.events.errors?.onRequest(parts)
    this.events.sending(parts)
    const complete = (): void => {
      if (this.unsent.delete(complete)) written?.(this.isDestroyed ? new Error('the socket was destroyed') : null)
    }
    if (written !== undefined) this.unsent.add(complete)
    this.stream.write(parts, complete)
  }

  destroy({ reset } = { reset: false }): void {
    if (this.isDestroyed) return
    this.isDestroyed = true
    if (reset && this.stream instanceof ConnectorEnd) this.stream.reset()
    else this.stream.close()
  }

  private closed(why: string): void {
    this.events.ended(this)
    // Complete pending writes immediately, as Node does for a destroyed socket. The simulated stream would keep sending
    // for a while.
    if (this.isDestroyed) for (const complete of this.unsent) complete()
    const isOrderly = this.isOpen && why.includes('the other side closed')
    if (!isOrderly && !this.isDestroyed) this.handler.failed(new Error(why))
    this.handler.closed()
  }

  private read(chunk: Uint8Array): void {
    for (let at = 0; at < chunk.length && !this.isDestroyed;) {
      const room = this.handler.room()
      const bytes = Math.min(room.length, chunk.length - at)
      room.set(chunk.subarray(at, at + bytes))
      this.handler.take(Buffer.from(room.buffer, room.byteOffset, bytes))
      at += bytes
    }
  }
}
