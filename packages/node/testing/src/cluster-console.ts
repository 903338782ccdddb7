import { type ConnectionOptions, createClient } from '@millrace/client'
import { MemoryLogger } from '@millrace/runtime'
import type { Node } from '@millrace/server'

interface ConsoleDeps {
  readonly options: ConnectionOptions
  /** The URL of the schema registry; empty if there is none. */
  readonly registry: string
  /** Returns a running node, through which the console can query the other nodes. */
  readonly running: () => Node
}

export interface ClusterConsole {
  readonly url: string
  close(): Promise<void>
}

/**
 * Opens a console for the cluster. It runs outside the nodes, so that it survives when they are killed. Its packages
 * are loaded lazily, because most tests do not need them.
 */
export async function openClusterConsole({ options, registry, running }: ConsoleDeps): Promise<ClusterConsole> {
  const { startConsole } = await import('@millrace/console')
  const { ClusterWatch } = await import('@millrace/diagnostics')
  const { schemaRegistry } = await import('@millrace/registry')
  const client = createClient({ ...options, clientId: 'test-cluster-console' })
  const nodes = {
    get: async (node: number, path: string): Promise<string> => (await running().openCluster()).get(node, path),
  }
  return startConsole({
    cluster: {
      client,
      nodes,
      schemas: registry === '' ? null : schemaRegistry({ url: registry, connection: options }),
      authenticator: { kind: 'open', mayChange: true },
    },
    watch: new ClusterWatch({ client, nodes }),
    log: new MemoryLogger(),
    host: '127.0.0.1',
    port: 0,
  })
}
