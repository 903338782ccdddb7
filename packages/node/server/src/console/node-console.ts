import { type ConsolePeers, startConsole } from '@millrace/console'
import { ClusterWatch } from '@millrace/diagnostics'
import { tryConnect } from '../cluster/node-request.ts'
import type { HttpLimits } from '../http/connections.ts'
import type { NodeSettings } from '../services/protocol.ts'
import { ServiceCluster } from '../services/service-cluster.ts'
import type { RunningService, ServiceContext } from '../services/service.ts'
import { clusterFor } from './node-access.ts'
import { openSchemas } from './own-schemas.ts'

/** The console's HTTP limits. Each browser opens up to six connections. */
const LIMITS: HttpLimits = { connections: 600, answers: 100 }
/**
 * How long to wait for a response from the node that stores a browser's session. After that, the browser starts a new
 * session.
 */
const PEER_TIMEOUT_MS = 3_000

/**
 * Starts a node's console. The console sends its requests over inter-node connections, with the permissions of the
 * authenticated user.
 */
export async function startNodeConsole(context: ServiceContext, settings: NodeSettings): Promise<RunningService> {
  const serviceCluster = new ServiceCluster(context, settings)
  const schemas = await openSchemas(context, serviceCluster)
  try {
    const cluster = clusterFor(serviceCluster, schemas)
    const console = await startConsole({
      host: '',
      port: 0,
      cluster,
      peers: consolePeers(context, serviceCluster),
      watch: new ClusterWatch({ ...cluster, clientAddress: (broker) => context.node.call('clientAddressOf', broker) }),
      log: context.world.log,
      serve: (server) => context.serve(server, { limits: LIMITS, socket: { encrypted: settings.hasTls } }),
    })
    return { close: async () => void (await Promise.all([console.close(), schemas.close()])) }
  } catch (error) {
    await schemas.close()
    throw error
  }
}

function consolePeers({ node }: ServiceContext, cluster: ServiceCluster): ConsolePeers {
  return {
    nodeId: cluster.settings.nodeId,
    connect: async (nodeId) => {
      const address = await node.call('addressOf', nodeId)
      return address === null ? null : tryConnect(cluster.connector('console'), address, PEER_TIMEOUT_MS)
    },
  }
}
