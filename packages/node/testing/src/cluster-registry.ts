import { VERSION } from '@millrace/base'
import { type ClientOptions, createClient } from '@millrace/client'
import { MemoryLogger } from '@millrace/runtime'

/** The schema registry of a test cluster. */
export interface ClusterRegistry {
  readonly url: string
  close(): Promise<void>
}

/**
 * Starts a schema registry over the topic `_schemas` of the cluster. It runs beside the nodes, so that its URL stays the same whichever node is
 * killed. Its package is loaded here, because most tests do not need it.
 */
export async function startClusterRegistry(options: ClientOptions, closeTimeoutMs: number): Promise<ClusterRegistry> {
  const { startRegistry, topicLog } = await import('@millrace/registry-server')
  const client = createClient({ ...options, clientId: 'test-cluster-registry' })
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
