import { createServer, type Socket } from 'node:net'
import { setImmediate } from 'node:timers'
import type { TLSSocket } from 'node:tls'
import type {
  Address,
  ByteHandler,
  ByteStream,
  ByteStreams,
  Done,
  Listener,
  RateLimitedLog,
  TlsSettings,
} from '@millrace/base'
import { formatSubject } from '@millrace/certificates'
import { TcpStream, countUnsentBytes } from '../streams/tcp-stream.ts'
import { bindServer, NO_DELAY } from '../streams/tcp-streams.ts'
import { closeAfterFailure } from './handshake-failures.ts'
import { type HandshakeLimits, Handshakes, remoteEndpoint } from './handshakes.ts'
import type { KeyWatch } from './key-watch.ts'

export interface SecureStreamsOptions {
  readonly settings: TlsSettings
  readonly keys: KeyWatch
  readonly log: RateLimitedLog
  readonly maxConnections: number
  readonly limits: HandshakeLimits
}

/**
 * Accepts byte streams over TLS. The node learns of a connection before its handshake, so that it can enforce
 * connection limits. `opened` is called after the handshake.
 */
export class SecureStreams implements Pick<ByteStreams, 'listen'> {
  private readonly options: SecureStreamsOptions

  constructor(options: SecureStreamsOptions) {
    this.options = options
  }

  listen(at: Address, accept: (stream: ByteStream) => ByteHandler, done: Done<Listener>): void {
    const { settings, keys, maxConnections } = this.options
    const { clientAuth, listener: name } = settings
    const options = {
      requestCert: clientAuth !== 'none',
      rejectUnauthorized: clientAuth === 'required',
    }
    const handshakes = new Handshakes({ ...this.options, listener: name, options })
    const server = createServer({ ...NO_DELAY, pauseOnConnect: true }, (socket) => {
      const stream = new SecureStream(socket)
      stream.start(accept(stream))
      // Start the handshake in a later turn, so that it is skipped if the node rejects the connection now.
      setImmediate(() => handshakes.begin(socket, (encrypted) => this.encrypted(stream, encrypted)))
    })
    server.maxConnections = maxConnections
    const changed = (): void => handshakes.keysChanged()
    keys.start(changed)
    bindServer(server, at, (error, listener) => {
      if (error !== null) {
        keys.stop(changed)
        return done(error, listener)
      }
      const close = (closed: Done<void>): void => {
        keys.stop(changed)
        listener.close(closed)
      }
      done(null, { address: listener.address, close })
    })
  }

  private encrypted(stream: SecureStream, socket: TLSSocket): void {
    const { settings, log } = this.options
    // Allow a half-open connection now that the handshake is complete. Until this point, a client that half-closes is
    // disconnected.
    socket.allowHalfOpen = true
    const certificate = settings.clientAuth === 'none' ? undefined : socket.getPeerX509Certificate()
    if (certificate !== undefined && !socket.authorized)
      closeAfterFailure(log, settings.listener, socket.authorizationError, socket)
    else stream.encrypted(socket, certificate === undefined ? undefined : formatSubject(certificate))
  }
}

/** An accepted connection. Until the handshake completes, it can only be paused and closed. */
class SecureStream implements ByteStream {
  readonly remote: string
  certificateSubject?: string | undefined
  private readonly socket: Socket
  private isOver = false
  private handler: ByteHandler | null = null
  private stream: TcpStream | null = null
  private isPaused = false

  constructor(socket: Socket) {
    this.socket = socket
    this.remote = remoteEndpoint(socket)
  }

  /**
   * The unsent bytes of the underlying TCP socket. The TLS socket would count all of a large write as unsent until it
   * completes.
   */
  get unsentBytes(): number | undefined {
    return countUnsentBytes(this.socket)
  }

  start(handler: ByteHandler): void {
    this.handler = handler
    this.socket.on('error', () => {})
    this.socket.once('close', () => this.end('the connection broke before the TLS handshake completed'))
  }

  encrypted(socket: TLSSocket, certificateSubject: string | undefined): void {
    this.certificateSubject = certificateSubject
    const stream = new TcpStream(socket.pause(), this.remote)
    this.stream = stream
    if (this.isPaused) stream.pause()
    stream.start(this.handler as ByteHandler)
    setImmediate(() => stream.opened())
  }

  write(parts: readonly Uint8Array[], written?: () => void): boolean {
    if (this.stream !== null) return this.stream.write(parts, written)
    if (written !== undefined) setImmediate(written)
    return false
  }

  pause(): void {
    this.isPaused = true
    this.stream?.pause()
  }

  resume(): void {
    this.isPaused = false
    this.stream?.resume()
  }

  close(): void {
    if (this.stream !== null) return this.stream.close()
    this.socket.destroy()
    setImmediate(() => this.end('closed by this side'))
  }

  /** Closes a connection whose handshake never completed. */
  private end(reason: string): void {
    if (this.isOver || this.stream !== null) return
    this.isOver = true
    this.handler?.closed(reason)
  }
}
