import { status } from '@grpc/grpc-js'
import type { ServerDuplexStream } from '@grpc/grpc-js'
import type { AcceptPeer, Lane, PeerHandler, PeerStream } from '@millrace/base'
import type { DedicatedConnection } from './dedicated/dedicated-connection.ts'
import { FrameQueue } from './frame-queue.ts'
import { MessageReader } from './grpc-messages.ts'
import { runCallback } from './run-callback.ts'

/** A stream is closed if the peer sends no hello within this time. */
const HELLO_TIMEOUT_MS = 5000

interface Arrival {
  readonly lane: Lane
  readonly usesReserve: boolean
  readonly dedicated: DedicatedConnection | null
}

/** The accepting node's end of a stream. */
export class AcceptedStream implements PeerStream {
  readonly usesReserve: boolean
  private readonly call: ServerDuplexStream<Uint8Array, Uint8Array>
  private readonly lane: Lane
  private readonly accept: AcceptPeer
  private readonly queue: FrameQueue
  private readonly dedicated: DedicatedConnection | null
  private readonly timeout: NodeJS.Timeout
  private handler: PeerHandler | null = null
  private isEnded = false
  /** Frames passed to `send` while `accept` is running. They are held back until the hello has been sent. */
  private early: Uint8Array[] | null = []
  private earlyBytes = 0

  constructor(
    call: ServerDuplexStream<Uint8Array, Uint8Array>,
    { lane, usesReserve, dedicated }: Arrival,
    accept: AcceptPeer,
  ) {
    this.usesReserve = usesReserve
    this.call = call
    this.lane = lane
    this.accept = accept
    this.dedicated = dedicated
    this.queue = new FrameQueue(call, () => this.notify((handler) => handler.drained()))
    this.timeout = setTimeout(
      () => this.end(status.DEADLINE_EXCEEDED, `no hello within ${HELLO_TIMEOUT_MS} ms`),
      HELLO_TIMEOUT_MS,
    )
    call.on('data', this.received)
    call.on('end', () => setImmediate(() => this.halfClosed()))
    call.on('cancelled', () => this.closed('broken', 'the connection to the peer broke'))
    call.on('error', (error) => this.closed('broken', error.message))
    const invalid = (code: status, details: string): void => this.closed('broken', details, code)
    dedicated?.read(new MessageReader({ message: this.received, invalid }))
  }

  get queuedBytes(): number {
    return this.queue.queuedBytes + this.earlyBytes
  }

  send(frame: Uint8Array): boolean {
    if (this.isEnded) return false
    if (this.early === null) return this.queue.send(frame)
    this.early.push(frame)
    this.earlyBytes += frame.length
    return true
  }

  sendParts(parts: readonly Uint8Array[]): boolean {
    if (this.isEnded) return false
    return this.early === null ? this.queue.sendParts(parts) : this.send(Buffer.concat(parts))
  }

  close(reason: string): void {
    if (this.isEnded) return
    this.end(status.OK, reason)
    setImmediate(() => this.handler?.closed('local', reason))
  }

  private readonly received = (frame: Uint8Array): void => {
    if (this.isEnded) return
    if (this.handler === null) runCallback(() => this.handleHello(frame))
    else runCallback(() => this.handler?.frame(frame))
  }

  private handleHello(hello: Uint8Array): void {
    clearTimeout(this.timeout)
    const result = this.accept(hello, this.lane, this)
    if ('refused' in result) return this.end(status.FAILED_PRECONDITION, result.refused)
    this.handler = result.handler
    if (this.isEnded) return
    this.queue.send(result.hello)
    if (this.dedicated !== null) this.queue.useStream(this.dedicated)
    for (const frame of this.early ?? []) this.queue.send(frame)
    this.early = null
    this.earlyBytes = 0
  }

  /**
   * Handles the end of the stream's input, which may be a clean close or a broken connection. Call this only after the
   * connection's other pending events have fired, because the two cases look the same until then.
   */
  private halfClosed(): void {
    if (this.call.cancelled) this.closed('broken', 'the connection to the peer broke')
    else this.closed('remote', 'the peer closed the stream')
  }

  private closed(why: 'remote' | 'broken', detail: string, code = status.OK): void {
    if (this.isEnded) return
    const { handler } = this
    this.end(code, code === status.OK ? '' : detail)
    if (handler !== null) setImmediate(() => handler.closed(why, detail))
  }

  /**
   * Closes this side once all queued frames are sent. grpc-js takes a stream's status from an `error` event, even if
   * the status is OK.
   */
  private end(code: status, details: string): void {
    if (this.isEnded) return
    this.isEnded = true
    clearTimeout(this.timeout)
    this.queue.end(() => this.call.emit('error', { code, details: details.toWellFormed() }))
  }

  private notify(callback: (handler: PeerHandler) => void): void {
    const { handler } = this
    if (!this.isEnded && handler !== null) runCallback(() => callback(handler))
  }
}
