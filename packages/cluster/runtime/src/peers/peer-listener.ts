import { createServer } from 'node:net'
import type { AddressInfo, Server as NetServer, Socket } from 'node:net'
import { Server, ServerCredentials, status } from '@grpc/grpc-js'
import type { ServerDuplexStream } from '@grpc/grpc-js'
import {
  type AcceptPeer,
  type Address,
  formatAddress,
  type Done,
  type Lane,
  type Listener,
  type RateLimitedLog,
} from '@millrace/base'
import { ioError } from '../io-error.ts'
import type { PeerSecurity } from '../tls/peer-security.ts'
import { AcceptedStream } from './accepted-stream.ts'
import { SERVER_OPTIONS } from './peer-service.ts'
import type { peerService } from './peer-service.ts'

/**
 * The connection limit. It leaves room for every node of a large cluster to open each kind of stream, plus reconnects
 * and TLS handshakes.
 */
const MAX_CONNECTIONS = 2048
/** Connections beyond this number are reserved for the cluster itself (see `PeerStream.usesReserve`). */
const UNRESERVED_CONNECTIONS = 1536
/** A connection without a stream is closed after this time. */
const IDLE_TIMEOUT_MS = 10_000
/** The first byte of every HTTP/2 connection. Neither a Kafka request nor TLS begins with it. */
const HTTP2_FIRST_BYTE = 'P'.charCodeAt(0)

const NOT_A_NODE =
  'closed a connection that does not come from a node: this port is only for nodes; clients and tools must connect to a Kafka listener (--bootstrap-server, not --bootstrap-controller)'
const CROWDED =
  'the port between nodes is nearly full, so schedulers, registries and consoles cannot open more connections: check what connects to it, and upgrade older nodes'

type FrameCall = ServerDuplexStream<Uint8Array, Uint8Array>

interface Connection {
  readonly socket: Socket
  readonly idle: NodeJS.Timeout
  isReserved: boolean
  streams: number
}

/**
 * The port on which other nodes open streams. Connections are accepted here and then passed to gRPC, so that this
 * class can handle a port in use, a lack of file descriptors and connections that send nothing.
 */
export class PeerListener {
  private readonly grpc = new Server(SERVER_OPTIONS)
  private readonly sockets: NetServer
  private readonly log: RateLimitedLog | null
  /** The connections by remote `host:port`, with their number of streams. */
  private readonly connections = new Map<string, Connection>()

  constructor(
    service: ReturnType<typeof peerService>,
    accept: AcceptPeer,
    { log, security }: { readonly log: RateLimitedLog | null; readonly security: PeerSecurity | null },
  ) {
    this.log = log
    const method = (lane: Lane) => (call: FrameCall) => this.accepted(call, lane, accept)
    const methods = { control: method('control'), replication: method('replication'), bulk: method('bulk') }
    this.grpc.addService(service, methods)
    const injector = this.grpc.createConnectionInjector(ServerCredentials.createInsecure())
    const unencrypted = (socket: Socket): void => {
      this.connected(socket)
      this.checkFirstByte(socket, () => injector.injectConnection(socket))
    }
    const fromNode = (socket: Socket): void => {
      this.connected(socket)
      injector.injectConnection(socket)
    }
    this.sockets = security === null ? createServer({ noDelay: true }, unencrypted) : security.createServer(fromNode)
    this.sockets.maxConnections = MAX_CONNECTIONS
  }

  listen(at: Address, done: Done<Listener>): void {
    const failed = (error: Error): void => done(ioError(formatAddress(at), error), undefined as unknown as Listener)
    this.sockets.once('error', failed)
    this.sockets.listen({ host: at.host, port: at.port }, () => {
      this.sockets.removeListener('error', failed)
      // Ignore errors after the bind, such as running out of file descriptors. Each only closes one connection.
      this.sockets.on('error', () => {})
      const { port } = this.sockets.address() as AddressInfo
      done(null, { address: { host: at.host, port }, close: (closed) => this.close(closed) })
    })
  }

  private close(done: Done<void>): void {
    this.sockets.close()
    for (const { socket, streams } of this.connections.values()) if (streams === 0) socket.destroy()
    setImmediate(() => done(null))
  }

  private connected(socket: Socket): void {
    const name = `${socket.remoteAddress}:${socket.remotePort}`
    const idle = setTimeout(() => connection.streams === 0 && socket.destroy(), IDLE_TIMEOUT_MS)
    const isReserved = this.connections.size >= UNRESERVED_CONNECTIONS
    const connection: Connection = { socket, idle, isReserved, streams: 0 }
    this.connections.set(name, connection)
    socket.on('error', () => {})
    socket.on('close', () => {
      clearTimeout(idle)
      this.connections.delete(name)
    })
  }

  /**
   * Closes a connection that does not speak HTTP/2, such as a Kafka client on the wrong port, and logs which address to
   * use. Nothing is sent to the client, because it could misread the bytes as a Kafka response.
   */
  private checkFirstByte(socket: Socket, asNode: () => void): void {
    const listen = (): void => {
      const first = socket.read() as Buffer | null
      if (first === null) return
      socket.removeListener('readable', listen)
      if (first[0] === HTTP2_FIRST_BYTE) {
        socket.unshift(first)
        return asNode()
      }
      const { remoteAddress, remotePort, localPort } = socket
      this.log?.warn('not a node', { remote: `${remoteAddress}:${remotePort}`, port: localPort }, NOT_A_NODE)
      socket.destroy()
    }
    socket.on('readable', listen)
  }

  private accepted(call: FrameCall, lane: Lane, accept: AcceptPeer): void {
    // A shared connection can outlive the listener.
    if (!this.sockets.listening)
      return void call.emit('error', { code: status.UNAVAILABLE, details: 'the node has stopped listening' })
    const connection = this.connections.get(call.getPeer())
    if (connection !== undefined) connection.streams++
    call.once('close', () => {
      // The next stream of a shared connection may already be on its way.
      if (connection !== undefined && --connection.streams === 0) connection.idle.refresh()
    })
    if (connection !== undefined && this.connections.size <= UNRESERVED_CONNECTIONS) connection.isReserved = false
    const usesReserve = connection?.isReserved === true
    if (usesReserve) this.log?.warn('crowded', { connections: this.connections.size }, CROWDED)
    void new AcceptedStream(call, { lane, usesReserve }, accept)
  }
}
