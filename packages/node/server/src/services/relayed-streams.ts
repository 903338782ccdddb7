import { type Address, type ByteHandler, type ByteStream, formatAddress } from '@millrace/base'
import type { Channel, Remote } from './channel.ts'
import type { Purpose, StreamEvents, StreamMethods } from './protocol.ts'

/**
 * Large responses are split into messages of this size, because the node copies and encrypts each message without
 * yielding.
 */
const MESSAGE_BYTES = 256 * 1024

export type Accept = (stream: ByteStream) => ByteHandler

/** The streams of a node, as its service process sees them. */
export class RelayedStreams {
  private readonly node: Remote<StreamMethods>
  private readonly streams = new Map<number, RelayedStream>()
  private lastId = 0

  constructor(channel: Channel) {
    this.node = channel.remote()
    channel.serve({
      opened: (id, certificateSubject) => this.streams.get(id)?.opened(certificateSubject),
      data: (id, chunk) => this.streams.get(id)?.receive(chunk),
      closed: (id, why) => {
        this.streams.get(id)?.closed(why)
        this.streams.delete(id)
      },
    } satisfies StreamEvents)
  }

  connect(to: Address, purpose: Purpose, handler: ByteHandler): ByteStream {
    const id = --this.lastId
    const stream = this.add(id, formatAddress(to))
    stream.start(handler)
    this.node.notify('connect', id, to, purpose)
    return stream
  }

  /**
   * Hands a connection to a service once the service is listening. Does nothing if the client has disconnected in the
   * meantime.
   */
  async accept(id: number, remote: string, listening: Promise<Accept>): Promise<void> {
    const stream = this.add(id, remote)
    const accept = await listening
    if (this.streams.has(id)) stream.start(accept(stream))
  }

  private add(id: number, remote: string): RelayedStream {
    const stream = new RelayedStream(this.node, id, remote)
    this.streams.set(id, stream)
    return stream
  }
}

/**
 * The service's end of a stream whose real socket is owned by the node. The stream never reports a full buffer, so
 * writers must wait for `written` to get backpressure.
 */
class RelayedStream implements ByteStream {
  readonly remote: string
  certificateSubject: string | undefined
  private readonly node: Remote<StreamMethods>
  private readonly id: number
  private handler: ByteHandler | null = null
  private isOpen = false
  private resumed: PromiseWithResolvers<void> | null = null

  constructor(node: Remote<StreamMethods>, id: number, remote: string) {
    this.node = node
    this.id = id
    this.remote = remote
  }

  start(handler: ByteHandler): void {
    this.handler = handler
    if (this.isOpen) handler.opened()
  }

  opened(certificateSubject: string | undefined): void {
    this.certificateSubject = certificateSubject
    this.isOpen = true
    this.handler?.opened()
  }

  receive(chunk: Uint8Array): Promise<void> | undefined {
    this.handler?.data(chunk)
    return this.resumed?.promise
  }

  closed(why: string): void {
    this.resume()
    this.handler?.closed(why)
  }

  write(parts: readonly Uint8Array[], written?: () => void): boolean {
    const bytes = parts.length === 1 ? (parts[0] as Uint8Array) : Buffer.concat(parts)
    const writes: Promise<void>[] = []
    for (let at = 0; at < bytes.length; at += MESSAGE_BYTES)
      writes.push(this.node.call('write', this.id, bytes.subarray(at, at + MESSAGE_BYTES)))
    void Promise.allSettled(writes).then(() => written?.())
    return true
  }

  pause(): void {
    this.resumed ??= Promise.withResolvers()
  }

  resume(): void {
    this.resumed?.resolve()
    this.resumed = null
  }

  close(): void {
    this.node.notify('close', this.id)
  }
}
