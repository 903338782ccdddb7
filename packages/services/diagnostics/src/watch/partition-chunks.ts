import type { PartitionMetadata } from '@millrace/client'
import type { TopicTracker } from './topic-tracker.ts'

/** A partition to query, with its topic's tracker. */
export interface TrackedPartition {
  readonly tracker: TopicTracker
  readonly topic: string
  readonly partition: number
}

/**
 * Yields the partitions to query from a broker in chunks, because building the whole list would block the event loop in
 * a large cluster.
 */
export function* partitionChunks(
  trackers: Iterable<TopicTracker>,
  size: number,
  isAsked: (partition: PartitionMetadata) => boolean,
): Generator<readonly TrackedPartition[], void, undefined> {
  let chunk: TrackedPartition[] = []
  for (const tracker of trackers)
    for (const partition of tracker.metadata.partitions) {
      if (!isAsked(partition)) continue
      chunk.push({ tracker, topic: tracker.metadata.name, partition: partition.partition })
      if (chunk.length < size) continue
      yield chunk
      chunk = []
    }
  if (chunk.length > 0) yield chunk
}

export function toTopicPartition({ topic, partition }: TrackedPartition): {
  readonly topic: string
  readonly partition: number
} {
  return { topic, partition }
}
