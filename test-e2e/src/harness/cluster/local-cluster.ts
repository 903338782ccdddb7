// The chaos package's cluster of plain processes, as tests use it.
import { type Cluster, createEnvironment, type NodeProgram } from '@millrace/chaos'
import { MILLRACE } from './node-program.ts'

/**
 * Gives the offsets and transaction topics few partitions. With the default of 50, each node would create and open 100
 * logs.
 */
export const FEW_INTERNAL_PARTITIONS = [
  'offsets.topic.num.partitions=3',
  'transaction.state.log.num.partitions=3',
  'share.coordinator.state.topic.num.partitions=3',
]

/** Returns settings that replicate all topics on up to three nodes. Kafka's internal topics need three by default. */
export function replicatedOn(nodes: number): string[] {
  const internal = ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic']
  const minIsr = ['min.insync.replicas', ...internal.slice(1).map((topic) => `${topic}.min.isr`)]
  return [
    ...['default', ...internal].map((topic) => `${topic}.replication.factor=${Math.min(3, nodes)}`),
    ...minIsr.map((name) => `${name}=${nodes < 3 ? 1 : 2}`),
  ]
}

/** Writes the properties files, with `lines` added, but does not start the nodes. */
export async function prepareCluster(nodes = 3, lines: readonly string[] = [], program = MILLRACE): Promise<Cluster> {
  const cluster = await createEnvironment({ kind: 'processes', nodes, overrides: lines, program })
  if (process.env['MILLRACE_KEEP'] !== undefined) sayWhere(cluster)
  return cluster
}

export async function startCluster(nodes = 3, lines: readonly string[] = [], program?: NodeProgram): Promise<Cluster> {
  const cluster = await prepareCluster(nodes, lines, program)
  await cluster.startAll().catch(async (error: unknown) => {
    await cluster.close()
    throw error
  })
  return cluster
}

/** Closes a cluster, and says where its files are if they are kept. */
export async function closeCluster(cluster: Cluster, keep = false): Promise<void> {
  await cluster.close({ keep })
  if (keep) sayWhere(cluster)
}

function sayWhere({ directory }: Cluster): void {
  process.stderr.write(`The files and logs of the cluster are in ${directory}\n`)
}
