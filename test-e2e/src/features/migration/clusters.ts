import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Cluster, NodeProgram } from '@millrace/chaos'
import { MILLRACE } from '../../harness/cluster/node-program.ts'
import { replicatedOn, startCluster } from '../../harness/cluster/local-cluster.ts'

export interface Clusters extends AsyncDisposable {
  readonly source: Cluster
  readonly target: Cluster
  /** The file of client settings for the source. */
  readonly from: string
}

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
  await using started = new AsyncDisposableStack()
  const source = started.use(await startCluster(sourceNodes, [...replicatedOn(sourceNodes), ...lines], program))
  const from = join(source.directory, 'source.properties')
  writeFileSync(from, `bootstrap.servers=${source.bootstrap.join()}\n`)
  const target = started.use(await startCluster(targetNodes, [`migration.source.config=${from}`]))
  return Object.assign(started.move(), { source, target, from })
}
