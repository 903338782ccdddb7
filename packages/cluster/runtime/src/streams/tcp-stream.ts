import type { Socket } from 'node:net'
import { clearTimeout, setImmediate, setTimeout } from 'node:timers'
import type { ByteHandler, ByteStream } from '@millrace/base'
import type { ChunkReceiver } from './shared-read-buffer.ts'

/** With more unsent bytes in the socket than this `write` returns false. */
const HIGH_WATER_BYTES = 1024 * 1024
/** How long a closed stream waits until everything is sent and the other side has half-closed. */
const LINGER_MS = 2000

/** Node's public count, `writableLength`, changes only when a whole write is done, which can have many megabytes. */
export function unsentBytesOf(socket: Socket): number | undefined {
  return (socket as Socket & { readonly _handle?: { readonly writeQueueSize?: number } | null })._handle?.writeQueueSize
}

/** A TCP connection. Written parts must not change until they are sent. */
export class TcpStream implements ByteStream, ChunkReceiver {
  readonly remote: string
  private readonly socket: Socket
  private handler: ByteHandler | null = null
  private isOpen = false
  private over = false
  private full = false
  private paused = false
  private error = 'the connection broke'

  /** `createSocket` returns a paused socket that passes its bytes to the receiver. */
  constructor(createSocket: (receiver: ChunkReceiver) => Socket, remote?: string) {
    this.socket = createSocket(this)
    const { remoteAddress, remotePort } = this.socket
    this.remote = remote ?? `${remoteAddress ?? 'unknown'}:${remotePort ?? 0}`
  }

  get unsentBytes(): number | undefined {
    return unsentBytesOf(this.socket)
  }

  receive(chunk: Uint8Array): void {
    if (!this.over) this.handler?.data(chunk)
  }

  /** Sets the handler. A stream that connects calls `opened` itself; for an accepted one the caller does. Data is read only after that. */
  start(handler: ByteHandler): void {
    this.handler = handler
    if (this.socket.connecting) this.socket.once('connect', () => this.opened())
    this.socket.on('drain', () => this.sent())
    this.socket.on('error', (error) => void (this.error = error.message))
    this.socket.on('close', () => {
      if (this.over) return
      this.over = true
      handler.closed(this.error)
    })
  }

  /** Calls `opened` of the handler, then begins to read. */
  opened(): void {
    const { socket, handler } = this
    if (this.over || handler === null) return
    this.isOpen = true
    handler.opened()
    socket.on('end', () => this.finish('closed by the other side'))
    if (this.paused) socket.pause()
    else socket.resume()
  }

  write(parts: readonly Uint8Array[], written?: () => void): boolean {
    if (this.over || parts.length === 0) {
      if (written !== undefined) setImmediate(written)
      return !this.over && !this.full
    }
    const { socket } = this
    const last = parts.length - 1
    if (last > 0) socket.cork()
    for (let at = 0; at < last; at++) socket.write(parts[at] as Uint8Array)
    // Node runs the callback in a later turn, also if the socket is destroyed.
    socket.write(parts[last] as Uint8Array, written)
    if (last > 0) socket.uncork()
    if (socket.writableLength > HIGH_WATER_BYTES) this.full = true
    return !this.full
  }

  pause(): void {
    this.paused = true
    if (this.isOpen && !this.over) this.socket.pause()
  }

  resume(): void {
    this.paused = false
    if (this.isOpen && !this.over) this.socket.resume()
  }

  close(): void {
    this.finish('closed by this side')
  }

  /**
   * Sends what was written and half-closes the connection. Incoming data is read and discarded until the other side half-closes
   * too: closing a socket with unread data resets the connection, and the other side might lose the last bytes sent.
   */
  private finish(reason: string): void {
    if (this.over) return
    this.over = true
    const { socket } = this
    setImmediate(() => this.handler?.closed(reason))
    if (socket.connecting) return void socket.destroy()
    const linger = setTimeout(() => socket.destroy(), LINGER_MS)
    socket.once('close', () => clearTimeout(linger))
    const bothEnded = (): void => void socket.end(() => socket.destroy())
    if (!this.isOpen || socket.readableEnded) return bothEnded()
    socket.once('end', bothEnded)
    socket.end()
    socket.resume()
  }

  private sent(): void {
    if (!this.full || this.over) return
    this.full = false
    this.handler?.drained()
  }
}
