import type { Timer, World } from '@millrace/base'
import type { StreamSocket } from './stream-socket.ts'

export interface HttpLimits {
  /**
   * The maximum number of connections. At the limit, a new connection evicts the longest-idle one or, if none is idle,
   * the one that has waited longest for a response.
   */
  readonly connections: number
  /**
   * The maximum number of concurrent requests, excluding health probes. This limit keeps requests from occupying every
   * connection, so there is always a connection that can be evicted.
   */
  readonly answers: number
}

/** How long a client has to send its next complete request, or to read a response. */
const TIMEOUT_US = 30_000_000

interface Connection {
  timer: Timer
  /**
   * `requests` is the number of requests in progress. `counted` excludes health probes, which are exempt from the limit
   * on concurrent requests.
   */
  requests: number
  counted: number
}

/** Tracks and limits the connections of an HTTP server, so that slow or idle clients cannot lock out health probes. */
export class HttpConnections {
  private readonly world: Pick<World, 'timers'>
  private readonly limits: HttpLimits
  /** The open connections, longest waiting first. */
  private readonly open = new Map<StreamSocket, Connection>()
  private answers = 0

  constructor(world: Pick<World, 'timers'>, limits: HttpLimits) {
    this.world = world
    this.limits = limits
  }

  add(socket: StreamSocket): void {
    if (this.open.size >= this.limits.connections) this.closeLongestWaiting()
    this.open.set(socket, { timer: this.startTimeout(socket), requests: 0, counted: 0 })
    socket.on('error', () => {})
    socket.on('close', () => this.remove(socket))
  }

  /**
   * Registers a new request. Returns false if the server is too busy. Otherwise the caller must call `endRequest`
   * later.
   */
  begin(socket: StreamSocket, isProbe: boolean): boolean {
    if (!isProbe && this.answers >= this.limits.answers) return false
    const connection = this.open.get(socket)
    if (connection === undefined) return false
    if (connection.requests++ === 0) this.restart(socket, connection)
    if (isProbe) return true
    connection.counted++
    this.answers++
    return true
  }

  /** Ends a request, once its response is complete or its connection has closed. */
  endRequest(socket: StreamSocket, isProbe: boolean): void {
    const connection = this.open.get(socket)
    if (connection === undefined) return
    connection.requests--
    this.restart(socket, connection)
    if (isProbe) return
    connection.counted--
    this.answers--
  }

  closeAll(): void {
    for (const socket of this.open.keys()) socket.destroy()
  }

  private closeLongestWaiting(): void {
    const all = [...this.open]
    const [socket] = all.find(([, { counted }]) => counted === 0) ?? all[0] ?? []
    if (socket === undefined) return
    this.remove(socket)
    socket.destroy()
  }

  private restart(socket: StreamSocket, connection: Connection): void {
    connection.timer.cancel()
    connection.timer = this.startTimeout(socket)
    this.open.delete(socket)
    this.open.set(socket, connection)
  }

  private startTimeout(socket: StreamSocket): Timer {
    return this.world.timers.after(TIMEOUT_US, () => void socket.destroy())
  }

  private remove(socket: StreamSocket): void {
    const connection = this.open.get(socket)
    if (connection === undefined) return
    connection.timer.cancel()
    this.answers -= connection.counted
    this.open.delete(socket)
  }
}
