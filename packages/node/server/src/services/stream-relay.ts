import type { Address, ByteHandler, ByteStream } from '@millrace/base'
import type { Channel, Remote } from './channel.ts'
import type { Purpose, RunnerMethods, StreamEvents, StreamMethods } from './protocol.ts'

/** The most connections that wait for a process that is starting or busy. */
const BACKLOG = 1000

/** Opens a connection to a node for the service process. */
export type Connect = (to: Address, purpose: Purpose, handler: ByteHandler) => ByteStream

/**
 * Relays the node's streams to one service process. A stream is paused until the process has taken its last chunk, so
 * a process that is stuck makes the node hold only one chunk per stream.
 */
export class StreamRelay {
  private readonly remote: Remote<StreamEvents & RunnerMethods>
  private readonly streams = new Map<number, ByteStream>()
  private lastId = 0
  private waiting = 0

  constructor(channel: Channel, connect: Connect) {
    this.remote = channel.remote()
    channel.serve({
      connect: (id, to, purpose) => void this.streams.set(id, connect(to, purpose, this.handlerOf(id))),
      write: (id, bytes) =>
        new Promise((written) => {
          const stream = this.streams.get(id)
          if (stream === undefined) written()
          else stream.write([bytes], () => written())
        }),
      close: (id) => this.streams.get(id)?.close(),
    } satisfies StreamMethods)
  }

  /** Passes an accepted connection to a service. Returns null if too many are waiting. */
  accept(service: string, stream: ByteStream): ByteHandler | null {
    if (this.waiting >= BACKLOG) return null
    const id = ++this.lastId
    this.streams.set(id, stream)
    this.waiting++
    const accepted = this.remote.call('accept', service, id, stream.remote).finally(() => this.waiting--)
    this.pauseUntil(id, accepted)
    return this.handlerOf(id)
  }

  close(): void {
    for (const stream of this.streams.values()) stream.close()
  }

  private handlerOf(id: number): ByteHandler {
    return {
      opened: () => this.remote.notify('opened', id, this.streams.get(id)?.certificateSubject),
      data: (chunk) => this.pauseUntil(id, this.remote.call('data', id, Buffer.from(chunk))),
      drained: () => {},
      closed: (why) => {
        this.streams.delete(id)
        this.remote.notify('closed', id, why)
      },
    }
  }

  private pauseUntil(id: number, taken: Promise<unknown>): void {
    this.streams.get(id)?.pause()
    taken.then(
      () => this.streams.get(id)?.resume(),
      () => this.streams.get(id)?.close(),
    )
  }
}
