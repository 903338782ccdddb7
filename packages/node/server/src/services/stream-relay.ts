import type { Address, ByteHandler, ByteStream } from '@millrace/base'
import type { Channel, Remote } from './channel.ts'
import type { Purpose, RunnerMethods, StreamEvents, StreamMethods } from './protocol.ts'

/** The maximum number of connections that may wait while the service process is starting or busy. */
const BACKLOG = 1000
/**
 * How many bytes the node reads ahead on a connection opened by the service process, so that fetching overlaps with
 * decoding.
 */
const READ_AHEAD_BYTES = 1024 * 1024

/** Opens a connection to a node for the service process. */
export type Connect = (to: Address, purpose: Purpose, handler: ByteHandler) => ByteStream

/**
 * Relays the node's streams to one service process. A client connection is paused until the process has consumed the
 * previous chunk, so a stuck process costs the node only one chunk per connection.
 */
export class StreamRelay {
  private readonly remote: Remote<StreamEvents & RunnerMethods>
  private readonly streams = new Map<number, ByteStream>()
  private lastId = 0
  private waiting = 0

  constructor(channel: Channel, connect: Connect) {
    this.remote = channel.remote()
    channel.serve({
      connect: (id, to, purpose) =>
        void this.streams.set(id, connect(to, purpose, this.handlerOf(id, READ_AHEAD_BYTES))),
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
    stream.pause()
    this.remote
      .call('accept', service, id, stream.remote)
      .finally(() => this.waiting--)
      .then(
        () => stream.resume(),
        () => stream.close(),
      )
    return this.handlerOf(id, 0)
  }

  close(): void {
    for (const stream of this.streams.values()) stream.close()
  }

  private handlerOf(id: number, windowBytes: number): ByteHandler {
    let pendingBytes = 0
    const count = (bytes: number): void => {
      pendingBytes += bytes
      if (pendingBytes > windowBytes) this.streams.get(id)?.pause()
      else this.streams.get(id)?.resume()
    }
    return {
      opened: () => this.remote.notify('opened', id, this.streams.get(id)?.certificateSubject),
      data: (chunk) => {
        const { length } = chunk
        count(length)
        this.remote.call('data', id, chunk).then(
          () => count(-length),
          () => this.streams.get(id)?.close(),
        )
      },
      drained: () => {},
      closed: (why) => {
        this.streams.delete(id)
        this.remote.notify('closed', id, why)
      },
    }
  }
}
