import { formatAddress } from '@millrace/base'
import { readWorkerConfig, startWorker, type Worker } from '@millrace/connect'
import { type DevCluster, LOOPBACK, ownHost } from '../../dev/cluster.ts'
import { devLogger, type DevLogOptions } from '../../dev/logger.ts'
import { type Connector, createConnectors } from './connector.ts'

const GROUP = 'millrace-dev-connect'

/** A connector worker that runs alongside the cluster. */
export interface DevWorker {
  /** The port of the worker's REST API. */
  readonly port: number
  readonly connectors: readonly Connector[]
}

interface DevWorkerOptions extends DevWorker, DevLogOptions {
  readonly bootstrap: readonly string[]
  readonly host: string | undefined
}

/** A development cluster with a connector worker, which stops before the cluster. */
export function withWorker(
  cluster: DevCluster,
  { bootstrap, host = LOOPBACK, port, connectors, ...logging }: DevWorkerOptions,
): DevCluster {
  let worker: Worker | null = null
  return {
    ...cluster,
    async startWorker() {
      const { config } = readWorkerConfig(
        {
          'group.id': GROUP,
          listeners: `http://${formatAddress({ host, port })}`,
          // A development cluster is open to everyone who reaches its host, and says so when it starts.
          'rest.anonymous': 'true',
          'rest.advertised.host.name': ownHost(host),
          'config.storage.topic': 'connect-configs',
          'offset.storage.topic': 'connect-offsets',
          'status.storage.topic': 'connect-status',
          ...Object.fromEntries(
            ['config', 'offset', 'status'].map((topic) => [`${topic}.storage.replication.factor`, '-1']),
          ),
        },
        { bootstrap },
      )
      const log = devLogger(logging)
      worker = await startWorker({ config, log })
      await createConnectors(worker.url, connectors)
      return worker.url
    },
    async stop() {
      await worker?.stop()
      await cluster.stop()
    },
  }
}
