import type { Socket } from 'node:net'
import { clearTimeout, setImmediate, setTimeout } from 'node:timers'
import { type ByteHandler, type ByteStream, totalLength } from '@millrace/base'
import { MAX_SMALL_WRITE_BYTES, SmallWriter } from './small-writer.ts'
import { type ChunkReceiver, readInto } from './socket-reads.ts'

/** `write` returns false when the socket has more than this many unsent bytes. */
const HIGH_WATER_BYTES = 1024 * 1024
/** How long a closed stream waits until everything is sent and the other side has half-closed. */
const LINGER_MS = 2000

/**
 * Reads the number of unsent bytes from Node's internal handle. The public `writableLength` changes only when a whole
 * write completes, and a write can be many megabytes.
 */
export function countUnsentBytes(socket: Socket): number | undefined {
  return (socket as Socket & { readonly _handle?: { readonly writeQueueSize?: number } | null })._handle?.writeQueueSize
}

/** A TCP connection. Written parts must not change until they are sent. */
export class TcpStream implements ByteStream, ChunkReceiver {
  readonly remote: string
  private readonly socket: Socket
  private handler: ByteHandler | null = null
  /** Null until the stream is open. */
  private smallWriter: SmallWriter | null = null
  private isEnded = false
  private full = false
  private paused = false
  private error = 'the connection broke'

  /** The socket must be paused, or still connecting. */
  constructor(socket: Socket, remote?: string) {
    this.socket = socket
    const { remoteAddress, remotePort } = this.socket
    this.remote = remote ?? `${remoteAddress ?? 'unknown'}:${remotePort ?? 0}`
  }

  get unsentBytes(): number | undefined {
    return countUnsentBytes(this.socket)
  }

  private get isOpen(): boolean {
    return this.smallWriter !== null
  }

  receive(chunk: Uint8Array): void {
    if (!this.isEnded) this.handler?.data(chunk)
  }

  readTarget(): Uint8Array | null {
    return this.isEnded ? null : (this.handler?.readTarget?.() ?? null)
  }

  /**
   * Sets the handler. Reading starts only after `opened`. An outgoing stream calls `opened` itself, but for an accepted
   * stream the caller must do so.
   */
  start(handler: ByteHandler): void {
    this.handler = handler
    if (this.socket.connecting) this.socket.once('connect', () => this.opened())
    this.socket.on('drain', () => this.sent())
    this.socket.on('error', (error) => void (this.error = error.message))
    this.socket.on('close', () => {
      if (this.isEnded) return
      this.isEnded = true
      handler.closed(this.error)
    })
  }

  /** Calls the handler's `opened` callback, then starts reading. */
  opened(): void {
    const { socket, handler } = this
    if (this.isEnded || handler === null) return
    this.smallWriter = new SmallWriter(socket)
    readInto(socket, this)
    handler.opened()
    socket.on('end', () => this.finish('closed by the other side'))
    if (this.paused) socket.pause()
    else socket.resume()
  }

  write(parts: readonly Uint8Array[], written?: () => void): boolean {
    if (this.isEnded || parts.length === 0) {
      if (written !== undefined) setImmediate(written)
      return !this.isEnded && !this.full
    }
    const { socket, smallWriter } = this
    if (smallWriter !== null && written === undefined && totalLength(parts) <= MAX_SMALL_WRITE_BYTES) {
      for (const part of parts) smallWriter.add(part)
      smallWriter.flush()
    } else this.writeToStream(parts, written)
    if (socket.writableLength > HIGH_WATER_BYTES) this.full = true
    return !this.full
  }

  private writeToStream(parts: readonly Uint8Array[], written: (() => void) | undefined): void {
    const { socket } = this
    const last = parts.length - 1
    if (last > 0) socket.cork()
    for (let at = 0; at < last; at++) socket.write(parts[at] as Uint8Array)
    // Node runs the callback in a later turn, even if the socket is destroyed.
    socket.write(parts[last] as Uint8Array, written)
    if (last > 0) socket.uncork()
  }

  pause(): void {
    this.paused = true
    if (this.isOpen && !this.isEnded) this.socket.pause()
  }

  resume(): void {
    this.paused = false
    if (this.isOpen && !this.isEnded) this.socket.resume()
  }

  close(): void {
    this.finish('closed by this side')
  }

  /**
   * Sends what was written and half-closes the connection. Incoming data is read and discarded until the other side
   * half-closes too: closing a socket with unread data resets the connection, and the other side might lose the last
   * bytes sent.
   */
  private finish(reason: string): void {
    if (this.isEnded) return
    this.isEnded = true
    const { socket } = this
    setImmediate(() => this.handler?.closed(reason))
    // After the peer's EOF, a plaintext socket with nothing left to write needs no graceful shutdown.
    const isDrained = socket.readableEnded && socket.writableLength === 0 && !('encrypted' in socket)
    if (socket.connecting || isDrained) return void socket.destroy()
    const linger = setTimeout(() => socket.destroy(), LINGER_MS)
    socket.once('close', () => clearTimeout(linger))
    const bothEnded = (): void => void socket.end(() => socket.destroy())
    if (!this.isOpen || socket.readableEnded) return bothEnded()
    socket.once('end', bothEnded)
    socket.end()
    socket.resume()
  }

  private sent(): void {
    if (!this.full || this.isEnded) return
    this.full = false
    this.handler?.drained()
  }
}
