import type { ByteHandler, ByteStream } from '@millrace/base'
import type { Incarnation, Schedule } from '../interfaces.ts'
import type { Connection, ConnectionEnd } from './connection.ts'
import type { Listening } from './host.ts'
import type { StreamEnd } from './packet.ts'
import type { Pipe } from './pipe.ts'

// These values match the production implementation.
const HIGH_WATER_BYTES = 1024 * 1024
const LINGER_US = 2_000_000
const ENDED: StreamEnd = { why: 'remote', detail: 'the other side closed the connection' }
const CUT_SHORT: StreamEnd = { why: 'broken', detail: 'the connection is gone (ECONNRESET)' }

export interface ByteEndDeps {
  readonly schedule: Schedule
  readonly connection: Connection
  readonly incarnation: Incarnation
  readonly out: Pipe
  readonly remote: string
}

/** One end of a TCP connection. */
abstract class ByteEnd implements ByteStream, ConnectionEnd {
  readonly incarnation: Incarnation
  readonly remote: string
  ended = false
  protected isOpen = false
  protected handler: ByteHandler | null = null
  protected readonly schedule: Schedule
  protected readonly connection: Connection
  protected readonly out: Pipe
  private paused = false
  private full = false

  constructor({ schedule, connection, incarnation, out, remote }: ByteEndDeps) {
    this.schedule = schedule
    this.connection = connection
    this.incarnation = incarnation
    this.out = out
    this.remote = remote
  }

  /** Whether data can be delivered. A closed end stays ready, and discards what arrives. */
  get ready(): boolean {
    return this.ended || !this.paused
  }

  write(parts: readonly Uint8Array[], written?: () => void): boolean {
    if (!this.ended && parts.some(({ length }) => length > 0)) this.out.send(parts, written)
    else if (written !== undefined) this.schedule.post(1, this.incarnation, written)
    if (this.ended) return false
    if (this.out.queuedBytes > HIGH_WATER_BYTES) this.full = true
    return !this.full
  }

  pause(): void {
    this.paused = true
  }

  resume(): void {
    if (!this.paused) return
    this.paused = false
    this.connection.ready(this)
  }

  close(): void {
    this.finish('closed here')
  }

  abstract connected(): void
  abstract take(bytes: Uint8Array): void

  onEnd({ why, detail }: StreamEnd): void {
    if (this.ended) return
    if (why === 'remote') return this.finish(detail)
    this.end()
    this.out.stopSending()
    this.handler?.closed(detail)
  }

  sent(): void {
    if (!this.full || this.ended || this.out.queuedBytes > 0) return
    this.full = false
    this.handler?.drained()
  }

  /** Closes this end. Pending writes are flushed for a limited time, and incoming data is dropped. */
  protected finish(why: string): void {
    if (this.ended) return
    this.schedule.post(1, this.incarnation, () => this.handler?.closed(why))
    this.end()
    if (!this.isOpen) return this.connection.abort(this)
    this.out.sendEnd(ENDED)
    this.schedule.post(LINGER_US, this.incarnation, () => this.out.giveUp(CUT_SHORT))
  }

  protected end(): void {
    this.ended = true
    this.connection.onEndClosed(this)
  }
}

/** The end that initiated the connection. */
export class ConnectorEnd extends ByteEnd {
  constructor(deps: ByteEndDeps, handler: ByteHandler) {
    super(deps)
    this.handler = handler
    // Send an empty packet as the handshake's final ACK, which arrives before any data.
    this.out.send([])
  }

  reset(): void {
    this.close()
    this.out.reset(CUT_SHORT)
  }

  connected(): void {
    this.isOpen = true
    this.handler?.opened()
  }

  take(bytes: Uint8Array): void {
    if (!this.ended) this.handler?.data(bytes)
  }
}

/** The end that accepted the connection. */
export class ListenerEnd extends ByteEnd {
  private readonly listening: Listening
  private readonly accept: (stream: ByteStream) => ByteHandler
  private readTarget: Uint8Array | null = null

  constructor(deps: ByteEndDeps, listening: Listening, accept: ListenerEnd['accept']) {
    super(deps)
    this.listening = listening
    this.accept = accept
  }

  connected(): void {}

  /** No data is delivered between `accept` and `opened`. */
  override get ready(): boolean {
    return super.ready && (this.isOpen || this.handler === null)
  }

  take(bytes: Uint8Array): void {
    if (this.ended) return
    if (this.handler !== null) return this.deliver(this.handler, bytes)
    if (!this.listening.open) return this.connection.abort(this)
    this.handler = this.accept(this)
    this.schedule.post(1, this.incarnation, () => this.opened())
  }

  /**
   * Delivers a chunk to the handler. As with a real socket, the chunk is copied into the buffer that the handler
   * supplied after the previous chunk, if it fits.
   */
  private deliver(handler: ByteHandler, bytes: Uint8Array): void {
    const target = this.readTarget?.subarray(0, bytes.length)
    const fits = target?.length === bytes.length
    if (fits) target.set(bytes)
    handler.data(fits ? target : bytes)
    this.readTarget = handler.readTarget?.() ?? null
  }

  private opened(): void {
    if (this.ended) return
    this.isOpen = true
    this.handler?.opened()
    this.connection.ready(this)
  }
}
