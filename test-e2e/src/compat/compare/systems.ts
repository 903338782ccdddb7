import { FindCoordinatorApi } from '@millrace/protocol'
import { until, withWire } from '../../harness/cluster/cluster-view.ts'
import { apacheKafka, MILLRACE } from '../../harness/cluster/node-program.ts'
import { startCluster } from '../../harness/cluster/local-cluster.ts'
import { PROPERTIES } from './settings.ts'

/** A running cluster. */
export interface System {
  readonly ports: readonly number[]
  stop(): Promise<void>
}

export async function startSystem(program: 'kafka' | 'millrace', brokers: number): Promise<System> {
  const replicas = Math.min(brokers, 3)
  const lines = Object.entries({
    ...PROPERTIES,
    'default.replication.factor': replicas,
    'offsets.topic.replication.factor': replicas,
    'transaction.state.log.replication.factor': replicas,
    'transaction.state.log.min.isr': 1,
  }).map(([key, value]) => `${key}=${value}`)
  const cluster = await startCluster(brokers, lines, program === 'kafka' ? apacheKafka() : MILLRACE)
  const ports = cluster.nodes.map(({ port }) => port)
  return readySystem(ports, () => cluster.close())
}

/**
 * Waits until a running cluster's coordinators are ready, and returns the cluster as a `System`. The cluster must have
 * been started with the settings that the comparison needs.
 */
export async function readySystem(ports: readonly number[], stop = async (): Promise<void> => {}): Promise<System> {
  // The first FindCoordinator request for groups, and for transactions, creates their internal topic.
  for (const keyType of [0, 1])
    await until(`a coordinator at port ${ports[0]}`, 60_000, async () => {
      const request = { key: '', keyType, coordinatorKeys: ['any'] }
      const { coordinators } = await withWire(ports[0] as number, (wire) => wire.ask(FindCoordinatorApi, 4, request))
      return coordinators[0]?.errorCode === 0
    })
  return { ports, stop }
}
