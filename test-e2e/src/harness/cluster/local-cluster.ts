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

/** Writes the properties files, with `lines` added, but does not start the nodes. */
export function prepareCluster(nodes = 3, lines: readonly string[] = [], program = MILLRACE): Promise<Cluster> {
  return createEnvironment({ kind: 'processes', nodes, overrides: lines, program })
}

export async function startCluster(nodes = 3, lines: readonly string[] = [], program?: NodeProgram): Promise<Cluster> {
  const cluster = await prepareCluster(nodes, lines, program)
  await cluster.startAll().catch(async (error: unknown) => {
    await cluster.close()
    throw error
  })
  return cluster
}

/** Closes a cluster. Says where its files are if they are kept, as they always are with the variable MILLRACE_KEEP. */
export async function closeCluster(cluster: Cluster, keep = false): Promise<void> {
  await cluster.close({ keep })
  if (keep || process.env['MILLRACE_KEEP'] !== undefined)
    process.stderr.write(`The files and logs are in ${cluster.directory}\n`)
}
