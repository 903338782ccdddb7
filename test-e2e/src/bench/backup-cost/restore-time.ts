import { rmSync } from 'node:fs'
import { type Client, createClient } from '@millrace/client'
import type { TieredCluster } from '../../harness/cluster/tiered-cluster.ts'
import { digestWith, fill, type Filled, PARTITIONS } from '../tiered/fill.ts'

/**
 * Shortens a cluster's lease on its bucket. A restore must wait for the lost cluster's lease to expire, and with the
 * default lease that wait would dominate the measured time in a small run.
 */
export const SHORT_LEASE = 'remote.log.owner.lease.ms=10000'
const TOPIC = 'restored'

export interface RestoreTime {
  readonly bytes: number
  readonly backupSeconds: number
  /** The time from the restore request until all three replicas are on disk and the cluster accepts clients. */
  readonly restoreSeconds: number
  /** The part of `restoreSeconds` spent waiting for the lost cluster's lease to expire. */
  readonly takeoverSeconds: number
}

/**
 * Fills an untiered topic with incompressible records, backs it up, wipes all nodes, restores them, and compares every
 * record.
 */
export async function measureRestore(
  { bucket, cluster, client }: TieredCluster,
  bytes: number,
  say: (text: string) => void,
): Promise<RestoreTime> {
  await client.admin.createTopic({ name: TOPIC, partitions: PARTITIONS.length })
  say(`Writing ${bytes / 1e6} MB`)
  const filled = await fill(client, TOPIC, { bytes, bytesPerSecond: Infinity })
  const backupMs = performance.now()
  await client.admin.backUpCluster({ onProgress: say })
  const backupSeconds = secondsSince(backupMs)

  await Promise.all(cluster.nodes.map((node) => node.kill('SIGKILL')))
  for (const { data } of cluster.nodes) rmSync(data, { recursive: true })
  await cluster.startAll()
  await using restored = createClient({ bootstrap: cluster.bootstrap })
  const restoreMs = performance.now()
  let [takeoverSeconds, isWaiting] = [0, false]
  await restored.admin.restoreCluster(bucket.url, {
    onProgress: (progress) => {
      say(progress)
      if (isWaiting) takeoverSeconds = secondsSince(restoreMs)
      isWaiting = progress.includes('for the lease')
    },
  })
  const restoreSeconds = secondsSince(restoreMs)
  say('Comparing the records')
  await compare(restored, filled)
  return { bytes: filled.bytes, backupSeconds, restoreSeconds, takeoverSeconds }
}

async function compare(client: Client, filled: Filled): Promise<void> {
  const digests = PARTITIONS.map(() => 0)
  for await (const records of client.consumer({ assign: [{ topic: TOPIC }], until: 'end' }).batches())
    for (const { partition, offset, value } of records)
      digests[partition] = digestWith(digests[partition] ?? 0, offset, value ?? new Uint8Array())
  if (digests.join() !== filled.digests.join()) throw new Error('the restored records differ from the written ones')
}

function secondsSince(startMs: number): number {
  return Math.round((performance.now() - startMs) / 100) / 10
}
