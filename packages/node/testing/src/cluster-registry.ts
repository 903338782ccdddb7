import { VERSION } from '@millrace/base'
import { type ConnectionOptions, createClient } from '@millrace/client'
import type { RegistryAccess } from '@millrace/registry-server'
import { MemoryLogger } from '@millrace/runtime'
import type { Node } from '@millrace/server'

interface ClusterRegistryOptions {
  readonly connection: ConnectionOptions
  readonly closeTimeoutMs: number
  /**
   * A function that returns a running node, from which the registry takes its users and ACLs. Null if the registry
   * requires no authentication.
   */
  readonly authorizingNode: (() => Node) | null
}

export interface ClusterRegistry {
  readonly url: string
  close(): Promise<void>
}

/**
 * Starts a schema registry on the cluster's `_schemas` topic. It runs outside the nodes, so that its URL keeps working
 * whichever node is killed. Its package is loaded lazily, because most tests do not need it.
 */
export async function startClusterRegistry(options: ClusterRegistryOptions): Promise<ClusterRegistry> {
  const { connection, closeTimeoutMs, authorizingNode } = options
  const { startRegistry, topicLog } = await import('@millrace/registry-server')
  const client = createClient({ ...connection, clientId: 'test-cluster-registry' })
  const log = new MemoryLogger()
  try {
    const { clusterId } = await client.admin.describeCluster()
    const topic = topicLog({ client, log })
    const registry = await startRegistry({
      topic,
      log,
      host: '127.0.0.1',
      port: 0,
      info: { clusterId, version: VERSION },
      access: authorizingNode === null ? null : nodeAccess(authorizingNode),
    })
    const close = async (): Promise<void> => {
      await registry.close()
      await client.close({ timeoutMs: closeTimeoutMs })
    }
    return { url: registry.url, close }
  } catch (error) {
    await client.close({ timeoutMs: closeTimeoutMs })
    throw error
  }
}

/** Checks access directly against a node's state, so that ACL and password changes apply immediately. */
function nodeAccess(runningNode: () => Node): RegistryAccess {
  return {
    authenticate: async (source) => {
      const { listenerAccess, subjectAuthorizer } = await import('@millrace/registry-server')
      const { httpAuthenticator, broker } = await runningNode().openCluster()
      const { config, image } = broker.context
      return listenerAccess(httpAuthenticator, subjectAuthorizer(config.properties, image.acls)).authenticate(source)
    },
  }
}
