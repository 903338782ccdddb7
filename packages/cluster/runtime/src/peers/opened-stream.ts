import { status } from '@grpc/grpc-js'
import type { ClientDuplexStream, Metadata, StatusObject } from '@grpc/grpc-js'
import type { PeerHandler, PeerStream } from '@millrace/base'
import type { ChannelLease } from './channels.ts'
import type { DedicatedConnection } from './dedicated/dedicated-connection.ts'
import { FrameQueue } from './frame-queue.ts'
import { MessageReader } from './grpc-messages.ts'
import { type FrameMethod, STREAM_LIMIT_HEADER } from './peer-service.ts'
import { runCallback } from './run-callback.ts'

/** How long to wait for the peer's hello, and how long to wait for the peer to close its side after `close`. */
const OPEN_TIMEOUT_MS = 5000
const CLOSE_TIMEOUT_MS = 1000

/** The channel and the gRPC method of a stream. */
export interface StreamTarget {
  readonly channel: ChannelLease
  readonly method: FrameMethod
  /** Called when the peer has answered, or a new connection has been given up without an answer. */
  readonly attempted: (isAnswered: boolean) => void
}

/** The end of a stream on the node that opened it. */
export class OpenedStream implements PeerStream {
  private readonly channel: ChannelLease
  private readonly attempted: StreamTarget['attempted']
  private readonly call: ClientDuplexStream<Uint8Array, Uint8Array>
  private readonly queue: FrameQueue
  private readonly handler: PeerHandler
  private timeout: NodeJS.Timeout
  /** The error that made this side cancel the call, or null if there was none. */
  private problem: string | null = null
  private opened = false
  private isEnded = false

  constructor({ channel, method, attempted }: StreamTarget, hello: Uint8Array, handler: PeerHandler) {
    this.handler = handler
    this.channel = channel
    this.attempted = attempted
    const { path, requestSerialize, responseDeserialize } = method
    channel.onDedicated?.((connection) => this.takeConnection(connection))
    this.call = channel.client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize)
    this.queue = new FrameQueue(this.call, () => this.notify(() => handler.drained()))
    this.call.on('metadata', (metadata: Metadata) => {
      const limit = Number(metadata.get(STREAM_LIMIT_HEADER)[0])
      if (limit > 0) channel.setStreamLimit(limit)
    })
    this.call.on('data', this.received)
    this.call.on('error', () => {})
    this.call.on('status', (end: StatusObject) => setImmediate(() => this.ended(end)))
    this.timeout = setTimeout(() => this.fail(`no response within ${OPEN_TIMEOUT_MS} ms`), OPEN_TIMEOUT_MS)
    this.queue.send(hello)
  }

  get queuedBytes(): number {
    return this.queue.queuedBytes
  }

  send(frame: Uint8Array): boolean {
    return !this.isEnded && this.queue.send(frame)
  }

  sendParts(parts: readonly Uint8Array[]): boolean {
    return !this.isEnded && this.queue.sendParts(parts)
  }

  close(reason: string): void {
    if (this.isEnded) return
    this.isEnded = true
    clearTimeout(this.timeout)
    if (this.opened) {
      this.queue.end(() => this.call.end())
      this.timeout = setTimeout(() => this.call.cancel(), CLOSE_TIMEOUT_MS)
    } else this.call.cancel()
    setImmediate(() => this.handler.closed('local', reason))
  }

  /** A channel may connect to several addresses of a host. The connection that answers is the one with the call. */
  private takeConnection(connection: DedicatedConnection): void {
    const message = (frame: Uint8Array): void => {
      this.queue.useStream(connection)
      this.received(frame)
    }
    connection.read(new MessageReader({ message, invalid: this.invalid }))
  }

  private readonly invalid = (code: status, details: string): void => this.fail(`${details} (${status[code]})`)

  private readonly received = (frame: Uint8Array): void => {
    if (this.isEnded || this.problem !== null) return
    if (this.opened) return runCallback(() => this.handler.frame(frame))
    this.opened = true
    this.attempted(true)
    clearTimeout(this.timeout)
    runCallback(() => this.handler.opened(frame))
  }

  private fail(problem: string): void {
    this.problem ??= problem
    this.channel.retire()
    this.call.cancel()
  }

  /** Called when either side has ended the call. */
  private ended(end: StatusObject): void {
    clearTimeout(this.timeout)
    // Only these statuses leave a connection fit for new streams. CANCELLED does not: a server closes a connection on
    // which too many streams are reset, and all its other streams break.
    const isAnswered = end.code === status.OK || end.code === status.FAILED_PRECONDITION
    if (!isAnswered) this.channel.retire()
    if (!this.opened && this.channel.isNew) this.attempted(isAnswered)
    this.channel.release()
    if (this.isEnded) return
    this.isEnded = true
    if (this.problem !== null) this.handler.closed('broken', this.problem)
    else if (end.code === status.OK) this.handler.closed('remote', end.details)
    else if (end.code === status.FAILED_PRECONDITION) this.handler.closed('refused', end.details)
    else this.handler.closed('broken', `${end.details} (${status[end.code]})`)
  }

  private notify(callback: () => void): void {
    if (!this.isEnded) runCallback(callback)
  }
}
