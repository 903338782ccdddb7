import type { NodeProgram } from '@millrace/chaos'
import { apacheKafka, MILLRACE } from '../../harness/cluster/node-program.ts'
import { prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { coordinatorsReady } from './coordinators.ts'
import { PROPERTIES } from './settings.ts'

/** A long startup timeout, because Java starts slowly on a busy machine. */
const START_MS = 300_000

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
  const node: NodeProgram = program === 'kafka' ? apacheKafka() : MILLRACE
  const cluster = await prepareCluster(brokers, lines, node)
  const stop = (): Promise<void> => cluster.close()
  try {
    for (const server of cluster.nodes) server.launch()
    await Promise.all(cluster.nodes.map((server) => server.listening(START_MS)))
    await cluster.startAll()
  } catch (error) {
    await stop()
    throw error
  }
  return readySystem(
    cluster.nodes.map(({ port }) => port),
    stop,
  )
}

/**
 * Waits until a running cluster's coordinators are ready, and returns the cluster as a `System`. The cluster must have
 * been started with the settings that the comparison needs.
 */
export async function readySystem(ports: readonly number[], stop = async (): Promise<void> => {}): Promise<System> {
  try {
    await coordinatorsReady(ports[0] as number)
  } catch (error) {
    await stop()
    throw error
  }
  return { ports, stop }
}
