import { estimateRecords, restoreCount } from '@millrace/base'
import type { Cluster } from '../../cluster/cluster.ts'
import { LATEST, listOffsets, type OffsetOptions } from '../../cluster/list-offsets.ts'
import type { OwnedPartition } from '../../consumer/cursor.ts'
import type { ConsumerLag } from '../../telemetry/metrics.ts'
import { sleep } from '../../world.ts'

/** If no fetch response has reported a partition's end offset for this long, the broker is queried for it. */
const MAX_AGE_MS = 5_000

type LagOptions = OffsetOptions & { readonly maxWaitMs: number }

/** Returns the lag as of the last responses. Partitions without a response yet are omitted. */
export function knownLag(cluster: Cluster, owners: readonly OwnedPartition[]): readonly ConsumerLag[] {
  return owners
    .filter(({ cursor }) => cursor.logEnd >= 0)
    .map(({ topic, partition, cursor: { logEnd: end, queue } }) => {
      const lag = estimateRecords([{ start: queue.handled, end, restores: restoreCount(cluster.cachedTopic(topic)) }])
      return { topic, partition, handled: queue.handled, end, lag }
    })
}

/**
 * Periodically looks up the end offsets of partitions that are not being fetched (because they are paused, stuck or
 * short of memory), so that `knownLag` stays current. Runs until the signal is aborted, and never rejects.
 */
export async function followLag(
  cluster: Cluster,
  owners: () => readonly OwnedPartition[],
  options: LagOptions,
): Promise<void> {
  for (;;) {
    await sleep(cluster.world, MAX_AGE_MS, options.signal)
    if (options.signal.aborted) return
    // Query each leader separately, so that an unresponsive one does not hold up the rest. Errors are ignored here,
    // because fetches report them.
    const idle = owners().filter(({ cursor }) => !cursor.inFlight)
    const byLeader = Map.groupBy(idle, ({ topic, partition }) => cluster.leader(topic, partition))
    await Promise.allSettled(
      Array.from(byLeader.values(), (own) => currentLag(cluster, own, { ...options, timeoutMs: MAX_AGE_MS })),
    )
  }
}

/**
 * Returns the current lag. Rejects with `KafkaError` or `TimeoutError` if a broker must be queried and does not
 * respond.
 */
export async function currentLag(
  cluster: Cluster,
  owners: readonly OwnedPartition[],
  options: LagOptions,
): Promise<readonly ConsumerLag[]> {
  const oldest = cluster.world.now() - options.maxWaitMs - MAX_AGE_MS
  const old = owners
    .map(({ cursor }) => cursor)
    .filter(({ range, logEndAt }) => range.unresolvedStart === null && logEndAt < oldest)
  if (old.length > 0) {
    const queries = old.map(({ topic, partition }) => ({ topic, partition, timestamp: LATEST }))
    const ends = await listOffsets(cluster, queries, options)
    for (const [at, cursor] of old.entries()) {
      cursor.logEnd = ends[at]?.offset ?? cursor.logEnd
      cursor.logEndAt = cluster.world.now()
    }
  }
  return knownLag(cluster, owners)
}
