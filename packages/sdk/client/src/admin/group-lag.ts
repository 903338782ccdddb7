import { partitionKey, restoreCount, withoutRestoreGaps } from '@millrace/base'
import type { CommittedOffset, NewOffset } from '../cluster/committed-offsets.ts'
import { LATEST, listAvailableOffsets, startOffsets } from '../cluster/list-offsets.ts'
import { sortPartitions, type TopicPartition } from '../records/topic-partition.ts'
import { type AdminCall, offsetOptions } from './calls.ts'
import { firstRecords } from './first-records.ts'
import type { GroupDescription, GroupMember } from './group-descriptions.ts'

/** The position of a group in a partition. */
export interface PartitionLag extends TopicPartition {
  /** The committed offset, or the start offset of a share group; null if the group has none. */
  readonly offset: number | null
  /** The offset after the last record; null if the partition was deleted or has no leader. */
  readonly end: number | null
  /**
   * The number of offsets from the first unread record to `end`. It is 0 if only transaction markers or aborted records
   * remain. For a share group, it counts the unfinished records. Null if `offset` or `end` is null.
   */
  readonly lag: number | null
  /**
   * The member that currently owns the partition, or null if the partition is unassigned. Always null in a share group,
   * where partitions have no single owner.
   */
  readonly member: GroupMember | null
}

/** The progress of a share group in a partition. */
export interface ShareOffset extends TopicPartition {
  /** The start offset: all records before it are finished. Later ones may be finished too. */
  readonly offset: number
  /** The leader epoch, or -1 if unknown. */
  readonly leaderEpoch: number
  /** How many records are not finished; null if the broker does not report it (before Kafka 4.2). */
  readonly lag: number | null
}

/** How many records a group has not handled yet. */
export interface GroupLag {
  /** The sum over the partitions whose lag is known. */
  readonly total: number
  /** The lag of each partition, sorted by topic and partition. */
  readonly partitions: readonly PartitionLag[]
}

/** The target of an offset reset, and the topics that it applies to. */
export interface OffsetReset {
  /** The position to reset to. A timestamp is in milliseconds since the Unix epoch. */
  readonly to: 'earliest' | 'latest' | { readonly timestamp: number }
  /** The topics whose offsets are reset. Default: the partitions for which the group has committed an offset. */
  readonly topics?: readonly string[]
}

/**
 * Computes a group's lag. `committed` is read before the end offsets, so that a concurrent commit cannot make the lag
 * negative.
 */
export async function computeLag(
  call: AdminCall,
  { type, members }: GroupDescription,
  committed: readonly (CommittedOffset | ShareOffset)[],
): Promise<GroupLag> {
  const offsets = new Map(committed.map((one) => [partitionKey(one), one.offset]))
  const reported = new Map(committed.map((one) => [partitionKey(one), 'lag' in one ? one.lag : null]))
  const owners = type === 'share' ? [] : members
  const readers = new Map(
    owners.flatMap((member) => member.assignment.map((one) => [partitionKey(one), member] as const)),
  )
  const topicPartitions = new Map(
    [...committed, ...members.flatMap(({ assignment }) => assignment)].map((one) => [partitionKey(one), one]),
  )
  const queries = sortPartitions([...topicPartitions.values()]).map(({ topic, partition }) => ({
    topic,
    partition,
    timestamp: LATEST,
  }))
  const ends = await listAvailableOffsets(call.cluster, queries, offsetOptions(call))
  const known = queries.map(({ topic, partition }, at) => ({
    topic,
    partition,
    offset: offsets.get(partitionKey({ topic, partition })) ?? null,
    end: ends[at]?.offset ?? null,
  }))
  const behind = known.flatMap(({ offset, end, ...topicPartition }) =>
    offset !== null && offset < (end ?? 0) ? [{ ...topicPartition, offset }] : [],
  )
  const firsts = await firstRecords(call, behind)
  const nexts = new Map(behind.map((topicPartition, at) => [partitionKey(topicPartition), firsts[at]?.offset]))
  const partitions = known.map((entry) => {
    const { offset, end } = entry
    const next = nexts.get(partitionKey(entry)) ?? offset
    const restores = restoreCount(call.cluster.cachedTopic(entry.topic))
    const lag = next === null || end === null ? null : withoutRestoreGaps(Math.max(0, end - next), restores)
    const unfinished = lag === null ? null : Math.min(lag, reported.get(partitionKey(entry)) ?? lag)
    return { ...entry, lag: unfinished, member: readers.get(partitionKey(entry)) ?? null }
  })
  return { total: partitions.reduce((sum, { lag }) => sum + (lag ?? 0), 0), partitions }
}

/** The offsets to commit for a reset. */
export async function resetTargets(
  call: AdminCall,
  { to, topics }: OffsetReset,
  committed: readonly TopicPartition[],
): Promise<readonly NewOffset[]> {
  const topicPartitions: TopicPartition[] = committed.map(({ topic, partition }) => ({ topic, partition }))
  for (const topic of new Set(topics)) {
    const { partitions } = await call.cluster.topicWith(Number.POSITIVE_INFINITY, topic, call.retryPolicy.signal)
    topicPartitions.push(...partitions.map(({ partition }) => ({ topic, partition })))
  }
  const starts = topicPartitions.map((topicPartition) => ({ ...topicPartition, from: to }))
  const offsets = await startOffsets(call.cluster, starts, offsetOptions(call))
  return topicPartitions.map((topicPartition, at) => ({ ...topicPartition, offset: offsets[at] as number }))
}
