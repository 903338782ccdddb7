import type { Socket } from 'node:net'
import { clearTimeout, setImmediate, setTimeout } from 'node:timers'
import { createServer, type Server, type TLSSocket, type TlsOptions } from 'node:tls'
import type { RateLimitedLog } from '@millrace/base'
import { closeAfterFailure } from './handshake-failures.ts'
import { allowPartialTrustChain } from './key-files.ts'
import type { KeyWatch } from './key-watch.ts'

/** The limits for the handshakes of one listener. */
export interface HandshakeLimits {
  /**
   * The timeout for a client's first message. The rest of the handshake gets the same timeout, not counting its time in
   * the queue.
   */
  readonly handshakeTimeoutMs: number
  /**
   * The maximum number of pending handshakes. When a connection arrives at the limit, the oldest handshake is evicted
   * if it has taken at least `slowHandshakeMs`. If no handshake is that slow, the new connection is closed.
   */
  readonly maxHandshakes: number
  readonly slowHandshakeMs: number
}

export const HANDSHAKE_LIMITS: HandshakeLimits = {
  handshakeTimeoutMs: 10_000,
  // Roughly the number of handshakes that one core completes per second.
  maxHandshakes: 1000,
  slowHandshakeMs: 2000,
}

/**
 * The number of event loop turns to wait between two handshakes, which is enough to serve a request. If there is no
 * other work, the wait takes only microseconds.
 */
const TURNS_BETWEEN_HANDSHAKES = 3

interface HandshakeDeps {
  /** The listener's name, for log messages. */
  readonly listener: string
  readonly keys: KeyWatch
  readonly log: RateLimitedLog
  readonly limits: HandshakeLimits
  readonly options: TlsOptions
}

interface Unfinished {
  readonly socket: Socket
  readonly startMs: number
  readonly finished: (socket: TLSSocket) => void
}

/** The pending TLS handshakes of a listener. */
export class Handshakes {
  private readonly deps: HandshakeDeps
  /** The TLS server that runs the handshakes. It does not listen, but is handed accepted connections. */
  private readonly server: Server
  /** The pending handshakes by client address, oldest first. */
  private readonly unfinished = new Map<string, Unfinished>()
  /** The connections that have sent their first message and are waiting for their handshake to start, oldest first. */
  private readonly queue: Socket[] = []

  constructor(deps: HandshakeDeps) {
    this.deps = deps
    const { listener, keys, log, limits, options } = deps
    this.server = createServer({ ...keys.options, ...options, handshakeTimeout: limits.handshakeTimeoutMs })
    allowPartialTrustChain(this.server)
    this.server.on('tlsClientError', (error, socket) => closeAfterFailure(log, listener, error, socket))
    this.server.on('secureConnection', (socket) => this.finish(socket))
  }

  keysChanged(): void {
    this.server.setSecureContext(this.deps.keys.options)
    allowPartialTrustChain(this.server)
  }

  /** Starts a handshake. On success, `finished` receives the TLS socket. On failure, the connection is closed. */
  begin(socket: Socket, finished: Unfinished['finished']): void {
    if (socket.destroyed || !this.evictFor(socket)) return
    const remote = remoteEndpoint(socket)
    const timeout = setTimeout(() => this.expire(socket), this.deps.limits.handshakeTimeoutMs).unref()
    this.unfinished.set(remote, { socket, finished, startMs: performance.now() })
    socket.once('close', () => {
      clearTimeout(timeout)
      this.unfinished.delete(remote)
    })
    // Queue the handshake only once data arrives, so that silent clients delay nobody. The TLS socket reads the
    // buffered data later.
    socket.once('readable', () => {
      clearTimeout(timeout)
      if (socket.readableLength === 0) socket.destroy()
      else if (this.queue.push(socket) === 1) setImmediate(this.admit, 0)
    })
  }

  /**
   * Starts the next handshake after a few event loop turns, so that requests are served in between. Each handshake
   * blocks the thread for a millisecond or two to sign its response.
   */
  private readonly admit = (turnsToWait: number): void => {
    if (turnsToWait > 0) return void setImmediate(this.admit, turnsToWait - 1)
    const socket = this.queue.shift() as Socket
    if (this.queue.length > 0) setImmediate(this.admit, TURNS_BETWEEN_HANDSHAKES)
    if (!socket.destroyed) this.server.emit('connection', socket)
  }

  private expire(socket: Socket): void {
    const { listener, log } = this.deps
    const fields = { listener, remote: socket.remoteAddress, reason: 'TLS handshake timeout' }
    log.warn(`tls/${listener}/timeout`, fields, 'closed a connection whose TLS handshake failed')
    socket.destroy()
  }

  /**
   * Enforces the limit on pending handshakes. It evicts a slow handshake, so that clients cannot lock others out by
   * holding connections open. If none is slow, it closes the new connection.
   */
  private evictFor(socket: Socket): boolean {
    const { listener, log, limits } = this.deps
    if (this.unfinished.size < limits.maxHandshakes) return true
    const [oldest] = this.unfinished.values()
    const isSlow = oldest !== undefined && performance.now() - oldest.startMs >= limits.slowHandshakeMs
    const victim = isSlow ? oldest.socket : socket
    const remote = remoteEndpoint(victim)
    const reason = `${this.unfinished.size} connections have not finished their handshakes`
    log.warn(`tls/${listener}/handshakes`, { listener, remote, reason }, 'closed a connection before its TLS handshake')
    this.unfinished.delete(remote)
    victim.destroy()
    return isSlow
  }

  private finish(socket: TLSSocket): void {
    const remote = remoteEndpoint(socket)
    const finished = this.unfinished.get(remote)?.finished
    this.unfinished.delete(remote)
    // The client has closed the connection already.
    if (finished === undefined) socket.destroy()
    else finished(socket)
  }
}

/** The address of the other side, `host:port`. */
export function remoteEndpoint({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress ?? 'unknown'}:${remotePort ?? 0}`
}
