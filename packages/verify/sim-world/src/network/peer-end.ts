import { assert, onRecycle } from '@millrace/base'
import type { Accepted, Lane, PeerHandler, PeerStream, Refusal, Timer } from '@millrace/base'
import { MAX_FRAME_BYTES } from '@millrace/runtime'
import type { Incarnation, Schedule } from '../interfaces.ts'
import type { Connection, ConnectionEnd } from './connection.ts'
import type { Listening } from './host.ts'
import type { StreamEnd } from './packet.ts'
import type { Pipe } from './pipe.ts'

// These values match the production implementation.
const HIGH_WATER_BYTES = 256 * 1024
const LOW_WATER_BYTES = 32 * 1024
const OPEN_TIMEOUT_US = 5_000_000
const LINGER_US = 1_000_000
const CANCELLED: StreamEnd = { why: 'broken', detail: 'the connection to the peer is gone' }

export interface PeerEndDeps {
  readonly schedule: Schedule
  readonly connection: Connection
  readonly incarnation: Incarnation
  readonly out: Pipe
}

/** One end of a stream between nodes. */
abstract class PeerEnd implements PeerStream, ConnectionEnd {
  readonly incarnation: Incarnation
  readonly ready = true
  ended = false
  protected handler: PeerHandler | null = null
  protected readonly schedule: Schedule
  protected readonly connection: Connection
  protected readonly out: Pipe
  private full = false

  constructor({ schedule, connection, incarnation, out }: PeerEndDeps) {
    this.schedule = schedule
    this.connection = connection
    this.incarnation = incarnation
    this.out = out
  }

  get queuedBytes(): number {
    return this.out.queuedBytes
  }

  send(frame: Uint8Array): boolean {
    assert(frame.length <= MAX_FRAME_BYTES, `a frame has ${frame.length} bytes; the limit is ${MAX_FRAME_BYTES}`)
    if (this.ended) return false
    this.out.send([frame])
    if (this.out.queuedBytes >= HIGH_WATER_BYTES) this.full = true
    return !this.full
  }

  sendParts(parts: readonly Uint8Array[]): boolean {
    return this.send(Buffer.concat(parts))
  }

  abstract close(reason: string): void
  abstract connected(): void
  abstract take(bytes: Uint8Array): void

  onEnd({ why, detail }: StreamEnd): void {
    if (this.ended) return
    this.end()
    this.out.stopSending()
    this.handler?.closed(why, detail)
  }

  sent(): void {
    if (!this.full || this.ended || this.out.queuedBytes > LOW_WATER_BYTES) return
    this.full = false
    this.handler?.drained()
  }

  protected end(): void {
    this.ended = true
    this.connection.onEndClosed(this)
  }

  /** Reports a local close to the handler. Like a remote close, it is reported in a later event. */
  protected closedHere(reason: string): void {
    this.schedule.post(1, this.incarnation, () => this.handler?.closed('local', reason))
  }
}

/** The end that opened the stream. */
export class OpenerEnd extends PeerEnd {
  private opened = false
  private readonly timeout: Timer

  constructor(deps: PeerEndDeps, hello: Uint8Array, handler: PeerHandler) {
    super(deps)
    this.handler = handler
    this.timeout = this.schedule.post(OPEN_TIMEOUT_US, this.incarnation, () => this.giveUp())
    this.send(hello)
  }

  connected(): void {}

  take(bytes: Uint8Array): void {
    if (this.ended) return
    // Overwrite each frame once the receiver releases its buffer for reuse, to expose use-after-free bugs. Production
    // reuses only the buffers of large frames.
    if (this.connection.dial.lane === 'replication') onRecycle(bytes, () => bytes.fill(0xdd))
    if (this.opened) return this.handler?.frame(bytes)
    this.opened = true
    this.timeout.cancel()
    this.handler?.opened(bytes)
  }

  /** Closes the stream, and flushes pending data for a limited time. */
  close(reason: string): void {
    if (this.ended) return
    this.closedHere(reason)
    if (!this.opened) return this.cancel()
    this.out.sendEnd({ why: 'remote', detail: 'the peer closed the stream' })
    this.schedule.post(LINGER_US, this.incarnation, () => this.out.giveUp(CANCELLED))
    this.end()
  }

  protected override end(): void {
    this.timeout.cancel()
    super.end()
  }

  private giveUp(): void {
    this.cancel()
    this.handler?.closed('broken', `no answer within ${OPEN_TIMEOUT_US / 1000} ms`)
  }

  private cancel(): void {
    this.end()
    this.connection.abort(this)
  }
}

/** The end that accepted the stream. */
export class AcceptorEnd extends PeerEnd {
  private readonly listening: Listening
  private readonly accept: (hello: Uint8Array, lane: Lane, stream: PeerStream) => Accepted | Refusal
  /** Frames sent during `accept`. They are held back until this end has sent its handshake message. */
  private early: Uint8Array[] | null = []

  constructor(deps: PeerEndDeps, listening: Listening, accept: AcceptorEnd['accept']) {
    super(deps)
    this.listening = listening
    this.accept = accept
  }

  connected(): void {}

  override get queuedBytes(): number {
    return (this.early ?? []).reduce((sum, { length }) => sum + length, this.out.queuedBytes)
  }

  override send(frame: Uint8Array): boolean {
    if (this.early === null || this.ended) return super.send(frame)
    this.early.push(frame)
    return true
  }

  take(bytes: Uint8Array): void {
    if (this.ended) return
    if (this.handler === null) this.greet(bytes)
    else this.handler.frame(bytes)
  }

  close(reason: string): void {
    if (this.ended) return
    this.closedHere(reason)
    this.out.sendEnd({ why: 'remote', detail: reason })
    this.end()
  }

  private greet(hello: Uint8Array): void {
    if (!this.listening.open) return this.connection.abort(this)
    const answer = this.accept(hello, this.connection.dial.lane, this)
    if ('refused' in answer) return this.refuse(answer.refused)
    this.handler = answer.handler
    if (this.ended) return
    const early = this.early ?? []
    this.early = null
    this.out.send([answer.hello])
    for (const frame of early) this.send(frame)
  }

  private refuse(detail: string): void {
    if (this.ended) return
    this.out.sendEnd({ why: 'refused', detail })
    this.end()
  }
}
