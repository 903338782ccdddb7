import type { Cluster } from '@millrace/chaos'
import type { Client, LogDirReplica } from '@millrace/client'
import { readMetric, waitFor } from './cluster-view.ts'
import { FEW_INTERNAL_PARTITIONS, prepareCluster, replicatedOn } from './local-cluster.ts'
import { sum } from '../report/statistics.ts'
import type { Stage } from '../trial/stage.ts'
import { TestBucket } from './test-bucket.ts'

/** Short intervals. With the defaults, a run would end before any local segment is deleted. */
const PROMPT = [
  'remote.log.manager.task.interval.ms=200',
  'log.retention.check.interval.ms=200',
  'log.segment.delete.delay.ms=0',
]

/** Three nodes that have their tiered storage on an S3 server. */
export class TieredCluster {
  readonly bucket: TestBucket
  readonly cluster: Cluster
  readonly client: Client

  private constructor(bucket: TestBucket, { cluster, client }: Pick<TieredCluster, 'cluster' | 'client'>) {
    this.bucket = bucket
    this.cluster = cluster
    this.client = client
  }

  static async start(stage: Stage, lines: readonly string[]): Promise<TieredCluster> {
    const bucket = stage.cleanup.use(await TestBucket.start())
    const settings = [...PROMPT, ...replicatedOn(3), ...FEW_INTERNAL_PARTITIONS, ...lines]
    return new TieredCluster(bucket, await stage.open(prepareCluster(3, settings, bucket.program)))
  }

  /** Sums a tiered storage metric over `nodes`. */
  async metric(name: string, label: string | null = null, nodes = this.cluster.nodes): Promise<number> {
    return sum(await Promise.all(nodes.map((node) => readMetric(node, `millrace_tiered_${name}`, label))))
  }

  /** Waits until all sealed segments of a topic are uploaded, and no replica is larger than `maxLocalBytes`. */
  offloaded(topic: string, maxLocalBytes: number): Promise<readonly LogDirReplica[]> {
    return waitFor(`the uploads and local deletions of ${topic}`, 180_000, async () => {
      const directories = await this.client.admin.logDirs.describe(this.cluster.nodes.map(({ id }) => id))
      const replicas = directories
        .flatMap((directory) => directory.replicas)
        .filter((replica) => replica.topic === topic)
      const late = replicas.find(({ bytes, remote }) => bytes > maxLocalBytes || remote?.pendingBytes !== 0)
      if (late !== undefined) throw new Error(JSON.stringify(late))
      return replicas
    })
  }
}
