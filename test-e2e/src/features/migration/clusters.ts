import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Cluster, NodeProgram } from '@millrace/chaos'
import { MILLRACE } from '../../harness/cluster/node-program.ts'
import { prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { cleanAtSignal } from '../../harness/program.ts'

/** A long startup timeout, because Java starts slowly on a busy machine. */
export const START_MS = 300_000

export interface Clusters extends AsyncDisposable {
  readonly source: Cluster
  readonly target: Cluster
  /** The file of client settings for the source. */
  readonly from: string
}

/** Settings for a single broker, since Kafka's internal topics need three by default. */
const ONE_BROKER = [
  'offsets.topic.replication.factor=1',
  'transaction.state.log.replication.factor=1',
  'transaction.state.log.min.isr=1',
]

export interface ClustersOptions {
  readonly sourceNodes: number
  readonly targetNodes: number
  /** The program and settings of the source cluster. */
  readonly program?: NodeProgram
  readonly lines?: readonly string[]
}

/** Starts a source cluster, and a Millrace cluster that is configured to mirror it. */
export async function startClusters({
  sourceNodes,
  targetNodes,
  program = MILLRACE,
  lines = [],
}: ClustersOptions): Promise<Clusters> {
  const replication = sourceNodes < 3 ? ONE_BROKER : ['min.insync.replicas=2']
  const source = await prepareCluster(sourceNodes, [...replication, ...lines], program)
  const from = join(source.directory, 'source.properties')
  writeFileSync(from, `bootstrap.servers=${source.bootstrap.join()}\n`)
  const stopping = [source]
  const stop = async (): Promise<void> => void (await Promise.all(stopping.map((cluster) => cluster.close())))
  cleanAtSignal(stop)
  try {
    await start(source)
    // Prepare the target only after the source has started, so that their ports cannot collide.
    const target = await prepareCluster(targetNodes, [`migration.source.config=${from}`])
    stopping.push(target)
    await start(target)
    return { source, target, from, [Symbol.asyncDispose]: stop }
  } catch (error) {
    await stop()
    throw error
  }
}

async function start(cluster: Cluster): Promise<void> {
  for (const node of cluster.nodes) node.launch()
  await Promise.all(cluster.nodes.map((node) => node.listening(START_MS)))
  await cluster.startAll()
}
