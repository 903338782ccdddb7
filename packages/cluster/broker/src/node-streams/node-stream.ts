import {
  type ByteHandler,
  type ByteStream,
  concatBytes,
  LIMITS,
  type PeerHandler,
  type PeerStream,
  type Timers,
} from '@millrace/base'
import { KafkaBytes, RpcDecodeError } from '@millrace/rpc'

/** The flow control window in production. */
export const WINDOW_BYTES: number = LIMITS.nodeStreamWindowBytes
const FRAME_BYTES = 256 * 1024
/** Once we have consumed this fraction of the flow control window, we allow the peer to send more. */
const WINDOW_UPDATE_FRACTION = 1 / 4

interface Unsent {
  bytes: Uint8Array
  /** Called when the bytes have been sent. It is set only on the last part of a write. */
  readonly written: (() => void) | undefined
}

interface NodeStreamDeps extends Pick<ByteStream, 'remote' | 'certificateSubject'>, Pick<NodeStream, 'handler'> {
  readonly timers: Timers
}

/**
 * One end of a Kafka or HTTP connection tunnelled between two nodes. Unlike the underlying frame stream, it can be
 * paused.
 */
export class NodeStream implements ByteStream {
  readonly remote: string
  readonly certificateSubject: string | undefined
  /** The handler of the underlying frame stream. */
  readonly peer: PeerHandler
  /** The underlying frame stream, once it is open. */
  frames: PeerStream | null = null
  handler: ByteHandler | null
  private readonly timers: Timers
  private unsent: Unsent[] = []
  /** The remaining send credit. */
  private window = LIMITS.nodeStreamWindowBytes
  private arrived: Uint8Array[] = []
  private arrivedBytes = 0
  private taken = 0
  private isPaused = false
  private isFull = false
  /** Whether the peer has closed. The stream ends once all received data has been delivered. */
  private isPeerClosed = false
  private isClosed = false

  constructor({ remote, certificateSubject, timers, handler }: NodeStreamDeps) {
    this.remote = remote
    this.certificateSubject = certificateSubject
    this.timers = timers
    this.handler = handler
    this.peer = {
      opened: () => this.handler?.opened(),
      frame: (bytes) => this.receive(bytes),
      drained: () => {},
      closed: (why, detail) => (why === 'remote' ? this.peerClosed() : this.end(describeClose(why, detail))),
    }
  }

  write(parts: readonly Uint8Array[], written?: () => void): boolean {
    if (this.isClosed || this.isPeerClosed || parts.length === 0) {
      if (written !== undefined) this.timers.endOfTurn(written)
      return !this.isClosed && !this.isFull
    }
    for (const [at, bytes] of parts.entries())
      this.unsent.push({ bytes, written: at === parts.length - 1 ? written : undefined })
    this.send()
    this.isFull = this.unsent.length > 0
    return !this.isFull
  }

  pause(): void {
    this.isPaused = true
  }

  resume(): void {
    if (!this.isPaused) return
    this.isPaused = false
    this.timers.endOfTurn(() => this.deliver())
  }

  close(): void {
    if (this.isClosed) return
    this.frames?.close(CLOSED)
    this.timers.endOfTurn(() => this.end(CLOSED))
  }

  private send(): void {
    while (this.window > 0 && this.unsent.length > 0) {
      const [data, written] = this.next(Math.min(this.window, FRAME_BYTES))
      this.window -= data.length
      this.sendFrame(data)
      for (const call of written) this.timers.endOfTurn(call)
    }
  }

  /** Takes bytes out of the queue. */
  private next(maxBytes: number): readonly [data: Uint8Array, written: readonly (() => void)[]] {
    const parts: Uint8Array[] = []
    const written: (() => void)[] = []
    let available = maxBytes
    let sent = 0
    for (const pending of this.unsent) {
      const part = pending.bytes.subarray(0, available)
      parts.push(part)
      available -= part.length
      pending.bytes = pending.bytes.subarray(part.length)
      if (pending.bytes.length > 0) break
      sent++
      if (pending.written !== undefined) written.push(pending.written)
    }
    this.unsent.splice(0, sent)
    return [concatBytes(parts), written]
  }

  private sendFrame(data: Uint8Array): void {
    this.frames?.send(KafkaBytes.encode({ data, taken: this.taken }))
    this.taken = 0
  }

  private receive(frame: Uint8Array): void {
    const { data, taken } = tryDecode(frame) ?? { data: null, taken: 0 }
    if (data === null || this.arrivedBytes + data.length > LIMITS.nodeStreamWindowBytes) {
      this.frames?.close('protocol violation')
      return this.end('the other node violated the protocol')
    }
    this.window = Math.min(LIMITS.nodeStreamWindowBytes, this.window + taken)
    if (data.length > 0) this.arrived.push(data)
    this.arrivedBytes += data.length
    this.send()
    if (this.isFull && this.unsent.length === 0) {
      this.isFull = false
      this.handler?.drained()
    }
    this.deliver()
  }

  private deliver(): void {
    while (!this.isPaused && !this.isClosed) {
      const data = this.arrived.shift()
      if (data === undefined) return this.isPeerClosed ? this.end(PEER_CLOSED) : undefined
      this.arrivedBytes -= data.length
      this.taken += data.length
      if (this.taken >= LIMITS.nodeStreamWindowBytes * WINDOW_UPDATE_FRACTION) this.sendFrame(NOTHING)
      this.handler?.data(data)
    }
  }

  private peerClosed(): void {
    if (this.arrived.length === 0) return this.end(PEER_CLOSED)
    this.isPeerClosed = true
    this.frames = null
    // Our handler still has data to read, but may have paused until its writes complete. They never will, now that the
    // peer has closed, so drop the unsent data and signal a drain.
    this.dropUnsent()
    if (!this.isFull) return
    this.isFull = false
    this.handler?.drained()
  }

  private end(why: string): void {
    if (this.isClosed) return
    this.isClosed = true
    this.arrived = []
    this.dropUnsent()
    this.handler?.closed(why)
  }

  private dropUnsent(): void {
    for (const { written } of this.unsent.splice(0)) if (written !== undefined) this.timers.endOfTurn(written)
  }
}

const CLOSED = 'closed by this side'
const PEER_CLOSED = 'closed by the other side'
const NOTHING = new Uint8Array(0)

function tryDecode(frame: Uint8Array): KafkaBytes | null {
  try {
    return KafkaBytes.decode(frame)
  } catch (error) {
    if (error instanceof RpcDecodeError) return null
    throw error
  }
}

function describeClose(why: string, detail: string): string {
  return why === 'refused' ? `the node refused the connection: ${detail}` : detail
}
