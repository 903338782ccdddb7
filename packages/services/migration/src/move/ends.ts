import { partitionName, ZERO_UUID } from '@millrace/base'
import type { Client, TopicMetadata, TopicPartition } from '@millrace/client'
import { deniedTopics } from '../authorization.ts'
import { readClusterId, otherCluster } from './identity.ts'
import type { MovedTopic } from './moved-topics.ts'

/** A partition of a mirror topic or of its source. */
export interface MovedPartition {
  readonly topic: MovedTopic
  readonly partition: number
}

/**
 * A partition's end offsets in the source and target clusters. An offset is null if the partition has no leader in that
 * cluster, or does not exist in the mirror yet.
 */
export interface PartitionEnds extends MovedPartition {
  readonly source: number | null
  readonly own: number | null
  /** Whether the partition was added only to the mirror. It then counts as empty at the source. */
  readonly isOnlyHere: boolean
}

export interface Ends {
  readonly ends: readonly PartitionEnds[]
  /** The mirror topics whose source topic is missing, each with the reason. They are not in `ends`. */
  readonly orphans: ReadonlyMap<MovedTopic, string>
}

/**
 * Reads the end offsets of all partitions in both clusters, including new source partitions that the mirror does not
 * have yet.
 */
export async function readEnds(source: Client, target: Client, topics: readonly MovedTopic[]): Promise<Ends> {
  const originOf = await findOrigins(source, topics)
  const orphans = new Map<MovedTopic, string>()
  const topicPartitions = topics.flatMap((topic) => {
    const found = originOf(topic)
    if (typeof found === 'string') {
      orphans.set(topic, found)
      return []
    }
    const { length } = found.partitions
    return Array.from({ length: Math.max(length, topic.partitions) }, (_, partition) => ({
      topic,
      partition,
      isOnlyHere: partition >= length,
    }))
  })
  // Read the mirror's offsets first. If the source were read first, records that are written and mirrored in between
  // would make the mirror appear to be ahead.
  const own = await target.admin.partitionOffsets(topicPartitions.map(targetPartition), 'latest')
  const there = await source.admin.partitionOffsets(topicPartitions.map(sourcePartition), 'latest')
  const ends = topicPartitions.map((moved, at) => ({
    ...moved,
    own: own[at] ?? null,
    source: moved.isOnlyHere ? 0 : (there[at] ?? null),
  }))
  return { ends, orphans }
}

/** Returns a function that finds a mirror's source topic, or the reason why it is missing. */
export async function findOrigins(
  source: Client,
  topics: readonly MovedTopic[],
): Promise<(topic: MovedTopic) => TopicMetadata | string> {
  const clusterId = await readClusterId(source)
  const theirs = new Map((await source.admin.listTopics()).map((metadata) => [metadata.name, metadata]))
  const unlisted = topics.filter((topic) => !theirs.has(topic.source) && otherCluster(topic, clusterId) === null)
  const denied = await deniedTopics(source, [...new Set(unlisted.map((topic) => topic.source))])
  return (topic) =>
    otherCluster(topic, clusterId) ?? denied.get(topic.source) ?? verifyIdentity(topic, theirs.get(topic.source))
}

/**
 * Checks by topic ID that the source topic is the same topic that was mirrored. The check is skipped if no ID was
 * stored, because Kafka topics have no IDs while `inter.broker.protocol.version` is below 2.8.
 */
function verifyIdentity(topic: MovedTopic, found: TopicMetadata | undefined): TopicMetadata | string {
  const { source, sourceId } = topic
  const otherwise = topic.sourceClusterId === null ? ', or --from names another cluster' : ''
  if (found === undefined) return `the source has no topic ${source}: it was deleted${otherwise}`
  if (sourceId === ZERO_UUID || found.topicId === sourceId) return found
  return `topic ${source} of the source is not the one that was copied: it was recreated${otherwise}`
}

export function partitionsOf(topics: readonly MovedTopic[]): readonly MovedPartition[] {
  return topics.flatMap((topic) => Array.from({ length: topic.partitions }, (_, partition) => ({ topic, partition })))
}

export function targetPartition({ topic, partition }: MovedPartition): TopicPartition {
  return { topic: topic.name, partition }
}

export function sourcePartition({ topic, partition }: MovedPartition): TopicPartition {
  return { topic: topic.source, partition }
}

export function movedPartitionName({ topic, partition }: MovedPartition): string {
  return partitionName({ topic: topic.name, partition })
}
