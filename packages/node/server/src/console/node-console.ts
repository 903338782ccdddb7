import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Address, formatAddress, type Logger, type World } from '@millrace/base'
import { type Console, type ConsolePeers, startConsole } from '@millrace/console'
import { ClusterWatch } from '@millrace/diagnostics'
import type { NodeCluster } from '../cluster/node-cluster.ts'
import { tryConnect } from '../cluster/node-request.ts'
import { HttpConnections, type HttpLimits } from '../http/connections.ts'
import { StreamServer } from '../http/stream-server.ts'
import type { StreamSocket } from '../http/stream-socket.ts'
import type { NodeService, ServiceDeps } from '../service-host.ts'
import { fromCallback } from '../from-callback.ts'
import { clusterFor } from './node-access.ts'
import { openSchemas, type OwnSchemas } from './own-schemas.ts'

/** A browser has up to six connections. */
const LIMITS: HttpLimits = { connections: 600, answers: 100 }
/** A page that waits for the cluster must not block shutdown. */
const SHUTDOWN_GRACE_MS = 1_000
/** After this time a browser whose session is on an unreachable node starts a new one. */
const PEER_TIMEOUT_MS = 3_000

/** The console of a node. It uses the cluster over the connections between nodes, with the permissions of the authenticated user. */
export class NodeConsole implements NodeService {
  private readonly parts: { readonly console: Console; readonly schemas: OwnSchemas; readonly log: Logger }

  private constructor(parts: NodeConsole['parts']) {
    this.parts = parts
  }

  /** Rejects if it cannot listen, or if nobody could log in. */
  static async start({ world, at, openCluster }: ServiceDeps): Promise<NodeConsole> {
    const nodeCluster = await openCluster()
    const own = await openSchemas(world, nodeCluster)
    const { log } = world
    try {
      const cluster = clusterFor(nodeCluster, own)
      const options = { ...at, cluster, peers: consolePeers(nodeCluster), watch: new ClusterWatch(cluster), log }
      const console = await startConsole({ ...options, serve: (...to) => serve(world, nodeCluster, ...to) })
      log.info({ url: console.url }, 'console ready')
      return new NodeConsole({ console, schemas: own, log })
    } catch (error) {
      await own.close()
      throw error
    }
  }

  async stop(): Promise<void> {
    const { console, schemas, log } = this.parts
    const end = Promise.all([console.close(), schemas.close()]).catch((error: unknown) => {
      log.warn({ error }, 'the console stopped with an error')
    })
    await Promise.race([end, sleep(SHUTDOWN_GRACE_MS, undefined, { ref: false })])
  }
}

function consolePeers({ broker: { context, nodeStreams } }: NodeCluster): ConsolePeers {
  return {
    nodeId: context.config.nodeId,
    connect: async (nodeId) => {
      const address = nodeStreams.addressOf(nodeId)
      return address === null ? null : tryConnect(nodeStreams.console, address, PEER_TIMEOUT_MS)
    },
  }
}

/** Serves browsers on the streams of the node, which use the TLS settings of its Kafka listener, and the requests that other nodes forward. */
async function serve(
  world: World,
  { broker, protection, security: { streams } }: NodeCluster,
  server: Server,
  at: Address,
): Promise<{ readonly url: string; close(): Promise<void> }> {
  const connections = new HttpConnections(world, LIMITS)
  server.keepAliveTimeout = 0
  server.prependListener('request', (request: IncomingMessage, response: ServerResponse) => {
    const socket = request.socket as unknown as StreamSocket
    socket.encrypted = protection.tls !== null
    connections.begin(socket, false)
    response.once('close', () => connections.endRequest(socket, false))
  })
  const listener = new StreamServer({ streams, server, connections })
  const bound = await fromCallback<Address>((done) => listener.listen(at, done))
  const forwarded = new StreamServer({ streams: broker.nodeStreams.consoleListener, server, connections })
  await fromCallback<Address>((done) => forwarded.listen(at, done))
  const close = async (): Promise<void> => {
    await forwarded.close()
    await listener.close()
  }
  const scheme = protection.tls === null ? 'http' : 'https'
  return { url: `${scheme}://${formatAddress(bound)}`, close }
}
