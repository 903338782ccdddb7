import type { Timer, World } from '@millrace/base'
import type { StreamSocket } from './stream-socket.ts'

export interface HttpLimits {
  /** At this limit a new connection evicts the one that has been idle longest, or else the one that has waited longest for a response. */
  readonly connections: number
  /** The maximum number of concurrent requests, excluding probes. It ensures that some connection can always be evicted. */
  readonly answers: number
}

/** How long a connection may take for the next complete request, and a client to read a response. */
const TIMEOUT_US = 30_000_000

interface Connection {
  timer: Timer
  /** Requests without a complete response, and those of them that are counted. */
  requests: number
  counted: number
}

/** The connections of an HTTP server. Clients that are slow, or only hold connections open, cannot lock out probes. */
export class HttpConnections {
  private readonly world: Pick<World, 'timers'>
  private readonly limits: HttpLimits
  /** Those that have waited longest come first. */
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

  /** A request has arrived. Returns false if it cannot be handled now, else `endRequest` must follow. */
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

  /** The response is complete, or the connection is closed. */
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
