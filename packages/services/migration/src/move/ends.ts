import { partitionName, ZERO_UUID } from '@millrace/base'
import type { Client, TopicMetadata, TopicPartition } from '@millrace/client'
import { deniedTopics } from '../authorization.ts'
import { readClusterId, otherCluster } from './identity.ts'
import type { MovedTopic } from './moved-topics.ts'

/** A partition of a copy, or of its source. */
export interface MovedPartition {
  readonly topic: MovedTopic
  readonly partition: number
}

/** Where a partition ends at the source and here; null without a leader, or if the copy does not have it yet. */
export interface PartitionEnds extends MovedPartition {
  readonly source: number | null
  readonly own: number | null
  /** Somebody gave the copy more partitions than the source has. This one counts as empty there. */
  readonly isOnlyHere: boolean
}

export interface Ends {
  readonly ends: readonly PartitionEnds[]
  /** The copies whose topic the source does not have, each with the reason. They have no ends. */
  readonly orphans: ReadonlyMap<MovedTopic, string>
}

/** The ends of all partitions that the topics have here or at the source, which may have got more since. */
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
  // The copy first: it can be further than the source was a moment ago, but not further than it is a moment later.
  const own = await target.admin.partitionOffsets(topicPartitions.map(targetPartition), 'latest')
  const there = await source.admin.partitionOffsets(topicPartitions.map(sourcePartition), 'latest')
  const ends = topicPartitions.map((one, at) => ({
    ...one,
    own: own[at] ?? null,
    source: one.isOnlyHere ? 0 : (there[at] ?? null),
  }))
  return { ends, orphans }
}

/** Finds for a copy its topic at the source, or the reason why the source does not have it. */
export async function findOrigins(
  source: Client,
  topics: readonly MovedTopic[],
): Promise<(topic: MovedTopic) => TopicMetadata | string> {
  const clusterId = await readClusterId(source)
  const theirs = new Map((await source.admin.listTopics()).map((one) => [one.name, one]))
  const unlisted = topics.filter((topic) => !theirs.has(topic.source) && otherCluster(topic, clusterId) === null)
  const denied = await deniedTopics(source, [...new Set(unlisted.map((topic) => topic.source))])
  return (topic) =>
    otherCluster(topic, clusterId) ?? denied.get(topic.source) ?? verifyIdentity(topic, theirs.get(topic.source))
}

/** A name alone does not say that a topic is the one that was copied. Kafka gives topics no ids while its inter.broker.protocol.version is below 2.8. */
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
