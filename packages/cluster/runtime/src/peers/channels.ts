import type { Socket } from 'node:net'
import { type ChannelCredentials, Client, credentials } from '@grpc/grpc-js'
import { type Address, formatAddress, getOrInsert, type Lane } from '@millrace/base'
import type { PeerSecurity } from '../tls/peer-security.ts'
import { DedicatedConnection } from './dedicated/dedicated-connection.ts'
import { CHANNEL_OPTIONS, MAX_STREAMS } from './peer-service.ts'

/** Nodes of every release accept this many streams on one connection. */
const MIN_STREAMS = 16

type Connected = (connection: DedicatedConnection) => void

/** One stream's use of a gRPC channel. */
export interface ChannelLease {
  readonly client: Client
  /** Whether the channel was created for this stream. */
  readonly isNew: boolean
  /** Sets the callback for each connection of the channel. It is null unless the connections are dedicated. */
  readonly onDedicated: ((connected: Connected) => void) | null
  /** Records how many streams the peer accepts on one connection. */
  setStreamLimit(streams: number): void
  /** Keeps new streams off the channel. After a failure, gRPC's own reconnect backoff would delay them. */
  retire(): void
  /** Call this once, when the stream has ended. The channel closes with its last stream. */
  release(): void
}

interface Pool {
  /** The channels that new streams may use. */
  readonly channels: Set<{ readonly client: Client; streams: number }>
  streamLimit: number
}

/**
 * The gRPC channels to other nodes, each of which is one connection. A control or replication stream has its own, so
 * that nothing delays it. Bulk streams share channels and connection attempts, because applications determine their
 * number: every schedule topic has several.
 */
export class Channels {
  private readonly security: PeerSecurity | null
  private readonly shared = new Map<string, Pool>()

  constructor(security: PeerSecurity | null) {
    this.security = security
  }

  lease(to: Address, lane: Lane): ChannelLease {
    const pool = lane === 'bulk' ? getOrInsert(this.shared, formatAddress(to), emptyPool) : emptyPool()
    const available = [...pool.channels].find(({ streams }) => streams < pool.streamLimit)
    const isDedicated = lane === 'replication'
    let connected: Connected | null = null
    const channel = available ?? {
      client: this.connect(to, isDedicated ? (connection) => connected?.(connection) : null),
      streams: 0,
    }
    pool.channels.add(channel)
    channel.streams++
    return {
      client: channel.client,
      isNew: available === undefined,
      onDedicated: isDedicated ? (callback) => void (connected = callback) : null,
      setStreamLimit: (streams) => void (pool.streamLimit = Math.min(streams, MAX_STREAMS)),
      retire: () => void pool.channels.delete(channel),
      release: () => {
        if (--channel.streams > 0) return
        pool.channels.delete(channel)
        channel.client.close()
      },
    }
  }

  private connect(to: Address, connected: Connected | null): Client {
    const security = this.security?.channelTo(to)
    const options = { ...CHANNEL_OPTIONS, ...security?.options }
    const usual = security?.credentials ?? credentials.createInsecure()
    const target = `dns:${formatAddress(to)}`
    return new Client(target, connected === null ? usual : dedicating(usual, connected), options)
  }
}

/** Returns credentials that put a dedicated connection between grpc-js and each socket, after its TLS handshake. */
function dedicating(inner: ChannelCredentials, connected: Connected): ChannelCredentials {
  const outer = Object.create(inner) as ChannelCredentials
  outer._createSecureConnector = (...args) => {
    const connector = inner._createSecureConnector(...args)
    const connect = connector.connect.bind(connector)
    connector.connect = async (tcp) => {
      const { socket, secure } = await connect(tcp)
      const connection = new DedicatedConnection(socket, 'client')
      connected(connection)
      // grpc-js only passes this socket to Node's HTTP/2, which accepts any duplex stream.
      return { socket: connection.control as Socket, secure }
    }
    return connector
  }
  return outer
}

function emptyPool(): Pool {
  return { channels: new Set(), streamLimit: MIN_STREAMS }
}
