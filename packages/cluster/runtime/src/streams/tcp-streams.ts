import { connect, createServer } from 'node:net'
import type { AddressInfo, Server, Socket } from 'node:net'
import { setImmediate } from 'node:timers'
import {
  type Address,
  formatAddress,
  type ByteHandler,
  type ByteStream,
  type ByteStreams,
  type Done,
  type Listener,
} from '@millrace/base'
import { addressProblem } from '../address-problem.ts'
import { ioError } from '../io-error.ts'
import { TcpStream } from './tcp-stream.ts'

/** Options of {@link TcpStreams}. */
export interface TcpOptions {
  /**
   * The maximum number of connections per listener. Excess connections are closed silently. There is no limit by
   * default, because nodes limit client connections themselves.
   */
  readonly maxConnections?: number
}

export const NO_DELAY = { noDelay: true, keepAlive: true, keepAliveInitialDelay: 60_000 }

/**
 * Byte streams over TCP. When the other side half-closes, pending writes are still sent before the stream closes.
 * Closing a listener does not close accepted streams. If file descriptors run out, new connections are closed, but the
 * listener keeps running.
 */
export class TcpStreams implements ByteStreams {
  private readonly maxConnections: number

  constructor(options: TcpOptions = {}) {
    this.maxConnections = options.maxConnections ?? Infinity
  }

  listen(at: Address, accept: (stream: ByteStream) => ByteHandler, done: Done<Listener>): void {
    const accepted = (socket: Socket): void => {
      const stream = new TcpStream(socket)
      stream.start(accept(stream))
      setImmediate(() => stream.opened())
    }
    const server = createServer({ ...NO_DELAY, allowHalfOpen: true, pauseOnConnect: true }, accepted)
    server.maxConnections = this.maxConnections
    bindServer(server, at, done)
  }

  connect(to: Address, handler: ByteHandler): ByteStream {
    const problem = addressProblem(to)
    if (problem !== null) return unconnected(to, problem, handler)
    const { host, port } = to
    const stream = new TcpStream(connect({ ...NO_DELAY, host, port, allowHalfOpen: true }), formatAddress(to))
    stream.start(handler)
    return stream
  }
}

/** Binds a server to an address. Closing the listener does not close accepted connections. */
export function bindServer(server: Server, at: Address, done: Done<Listener>): void {
  const failed = (error: Error): void => done(ioError(formatAddress(at), error), undefined as unknown as Listener)
  const close = (closed: Done<void>): void => {
    server.close()
    setImmediate(() => closed(null))
  }
  server.once('error', failed)
  server.listen({ host: at.host, port: at.port }, () => {
    server.removeListener('error', failed)
    // Ignore errors after the bind, such as running out of file descriptors. Each only closes one connection.
    server.on('error', () => {})
    done(null, { address: { host: at.host, port: (server.address() as AddressInfo).port }, close })
  })
}

/** A stream that could not be opened. */
function unconnected(to: Address, problem: string, handler: ByteHandler): ByteStream {
  const nothing = (): void => {}
  setImmediate(() => handler.closed(problem))
  const write: ByteStream['write'] = (_parts, written) => {
    if (written !== undefined) setImmediate(written)
    return false
  }
  return { remote: formatAddress(to), write, pause: nothing, resume: nothing, close: nothing }
}
