import { createServer } from 'node:net'
import type { AddressInfo, Server as NetServer, Socket } from 'node:net'
import { Metadata, Server, ServerCredentials, status } from '@grpc/grpc-js'
import type { ConnectionInjector, ServerDuplexStream } from '@grpc/grpc-js'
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
import { DEDICATED_PREFACE, DedicatedConnection } from './dedicated/dedicated-connection.ts'
import { MAX_STREAMS, SERVER_OPTIONS, STREAM_LIMIT_HEADER } from './peer-service.ts'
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

const NOT_A_NODE =
  'closed a connection that does not come from a node: this port is only for nodes; clients and tools must connect to a Kafka listener (--bootstrap-server, not --bootstrap-controller)'
const CROWDED =
  'the port between nodes is nearly full, so schedulers, registries and consoles cannot open more connections: check what connects to it'

type FrameCall = ServerDuplexStream<Uint8Array, Uint8Array>

interface Connection {
  readonly socket: Socket
  readonly idle: NodeJS.Timeout
  isReserved: boolean
  streams: number
  dedicated: DedicatedConnection | null
}

/**
 * The port on which other nodes open streams. Connections are accepted here and then passed to gRPC, so that this
 * class can handle a port in use, a lack of file descriptors and connections that send nothing.
 */
export class PeerListener {
  private readonly service: ReturnType<typeof peerService>
  private readonly accept: AcceptPeer
  /** The gRPC server of all connections that are not dedicated. */
  private readonly shared: ConnectionInjector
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
    this.service = service
    this.accept = accept
    this.shared = this.grpcServer((call) => this.connections.get(call.getPeer()))
    const connected = (socket: Socket): void => this.readPreface(this.track(socket))
    this.sockets = security === null ? createServer({ noDelay: true }, connected) : security.createServer(connected)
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

  private grpcServer(connectionOf: (call: FrameCall) => Connection | undefined): ConnectionInjector {
    const server = new Server(SERVER_OPTIONS)
    const method = (lane: Lane) => (call: FrameCall) => this.accepted(call, lane, connectionOf(call))
    const methods = { control: method('control'), replication: method('replication'), bulk: method('bulk') }
    server.addService(this.service, methods)
    return server.createConnectionInjector(ServerCredentials.createInsecure())
  }

  private track(socket: Socket): Connection {
    const name = `${socket.remoteAddress}:${socket.remotePort}`
    const idle = setTimeout(() => connection.streams === 0 && socket.destroy(), IDLE_TIMEOUT_MS)
    const isReserved = this.connections.size >= UNRESERVED_CONNECTIONS
    const connection: Connection = { socket, idle, isReserved, streams: 0, dedicated: null }
    this.connections.set(name, connection)
    socket.on('error', () => {})
    socket.on('close', () => {
      clearTimeout(idle)
      this.connections.delete(name)
    })
    return connection
  }

  /** Reads until the first bytes show what kind of connection this is. */
  private readPreface(connection: Connection): void {
    const { socket } = connection
    let first = Buffer.alloc(0)
    const listen = (): void => {
      const chunk = socket.read() as Buffer | null
      if (chunk === null) return
      first = Buffer.concat([first, chunk])
      const differsAt = DEDICATED_PREFACE.findIndex((byte, at) => first[at] !== byte)
      if (differsAt === first.length) return listen()
      socket.removeListener('readable', listen)
      // Neither a Kafka request nor TLS begins like HTTP/2.
      if (differsAt === 0) return this.refuse(socket)
      socket.unshift(differsAt < 0 ? first.subarray(DEDICATED_PREFACE.length) : first)
      if (differsAt > 0) return this.shared.injectConnection(socket)
      connection.dedicated = new DedicatedConnection(socket, 'server')
      // The connection gets a server of its own, because grpc-js cannot name the peer of a stream that is no socket.
      this.grpcServer(() => connection).injectConnection(connection.dedicated.control)
    }
    socket.on('readable', listen)
  }

  /**
   * Closes a connection that does not speak HTTP/2, such as a Kafka client on the wrong port, and logs which address to
   * use. Nothing is sent to the client, because it could misread the bytes as a Kafka response.
   */
  private refuse(socket: Socket): void {
    const { remoteAddress, remotePort, localPort } = socket
    this.log?.warn('not a node', { remote: `${remoteAddress}:${remotePort}`, port: localPort }, NOT_A_NODE)
    socket.destroy()
  }

  private accepted(call: FrameCall, lane: Lane, connection: Connection | undefined): void {
    // A shared connection can outlive the listener.
    if (!this.sockets.listening)
      return void call.emit('error', { code: status.UNAVAILABLE, details: 'the node has stopped listening' })
    if (connection !== undefined) connection.streams++
    call.once('close', () => {
      // The next stream of a shared connection may already be on its way.
      if (connection !== undefined && --connection.streams === 0) connection.idle.refresh()
    })
    if (connection !== undefined && this.connections.size <= UNRESERVED_CONNECTIONS) connection.isReserved = false
    const usesReserve = connection?.isReserved === true
    if (usesReserve) this.log?.warn('crowded', { connections: this.connections.size }, CROWDED)
    if (lane === 'bulk') call.sendMetadata(Metadata.fromHttp2Headers({ [STREAM_LIMIT_HEADER]: `${MAX_STREAMS}` }))
    void new AcceptedStream(call, { lane, usesReserve, dedicated: connection?.dedicated ?? null }, this.accept)
  }
}
