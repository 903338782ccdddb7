import type { Socket } from 'node:net'
import { clearTimeout, setImmediate, setTimeout } from 'node:timers'
import { createServer, type Server, type TLSSocket, type TlsOptions } from 'node:tls'
import type { RateLimitedLog } from '@millrace/base'
import { closeAfterFailure } from './handshake-failures.ts'
import type { KeyWatch } from './key-watch.ts'

/** The limits for the handshakes of one listener. */
export interface HandshakeLimits {
  /** A client has this long for its first message, and as long again for the rest once its turn has come. */
  readonly handshakeTimeoutMs: number
  /** The max pending handshakes. A further connection evicts the oldest, or is closed if that is not slow. */
  readonly maxHandshakes: number
  readonly slowHandshakeMs: number
}

export const HANDSHAKE_LIMITS: HandshakeLimits = {
  handshakeTimeoutMs: 10_000,
  // About as many as a core completes per second.
  maxHandshakes: 1000,
  slowHandshakeMs: 2000,
}

/** A request needs several turns of the event loop. A turn without work takes only microseconds. */
const TURNS_BETWEEN_HANDSHAKES = 3

interface HandshakeDeps {
  /** For messages. */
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
  /** Does not listen itself: it is passed accepted connections. */
  private readonly server: Server
  /** By the address of the client, the oldest first. */
  private readonly unfinished = new Map<string, Unfinished>()
  /** The connections whose first message has arrived and waits for its turn, the oldest first. */
  private readonly queue: Socket[] = []

  constructor(deps: HandshakeDeps) {
    this.deps = deps
    const { listener, keys, log, limits, options } = deps
    this.server = createServer({ ...keys.options, ...options, handshakeTimeout: limits.handshakeTimeoutMs })
    this.server.on('tlsClientError', (error, socket) => closeAfterFailure(log, listener, error, socket))
    this.server.on('secureConnection', (socket) => this.finish(socket))
  }

  keysChanged(): void {
    this.server.setSecureContext(this.deps.keys.options)
  }

  /** `finished` gets the TLS socket. Without it the connection is closed. */
  begin(socket: Socket, finished: Unfinished['finished']): void {
    if (socket.destroyed || !this.evictFor(socket)) return
    const remote = remoteEndpoint(socket)
    const timeout = setTimeout(() => this.expire(socket), this.deps.limits.handshakeTimeoutMs).unref()
    this.unfinished.set(remote, { socket, finished, startMs: performance.now() })
    socket.once('close', () => {
      clearTimeout(timeout)
      this.unfinished.delete(remote)
    })
    // A client that sends nothing takes no turn. The TLS socket later reads what this one has buffered.
    socket.once('readable', () => {
      clearTimeout(timeout)
      if (socket.readableLength === 0) socket.destroy()
      else if (this.queue.push(socket) === 1) setImmediate(this.admit, 0)
    })
  }

  /**
   * Begins the next handshake after some turns of the event loop, in which requests are served. Signing the response to
   * a client's first message blocks the thread for a millisecond or two.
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

  /** Closes a connection if there are too many: a slow one, because clients that only hold connections open must not keep others out, else the new one. */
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
