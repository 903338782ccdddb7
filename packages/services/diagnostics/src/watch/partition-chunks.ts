import type { PartitionMetadata } from '@millrace/client'
import type { TopicTrack } from './topic-track.ts'

/** A partition to ask for, with the track of its topic. */
export interface TrackedPartition {
  readonly track: TopicTrack
  readonly topic: string
  readonly partition: number
}

/** Finds the partitions that a broker must be asked for, chunk by chunk: a list of all would hold up the event loop in a large cluster. */
export function* partitionChunks(
  tracks: Iterable<TopicTrack>,
  size: number,
  isAsked: (partition: PartitionMetadata) => boolean,
): Generator<readonly TrackedPartition[], void, undefined> {
  let chunk: TrackedPartition[] = []
  for (const track of tracks)
    for (const partition of track.metadata.partitions) {
      if (!isAsked(partition)) continue
      chunk.push({ track, topic: track.metadata.name, partition: partition.partition })
      if (chunk.length < size) continue
      yield chunk
      chunk = []
    }
  if (chunk.length > 0) yield chunk
}

/** Without the track, for a call of the client. */
export function named({ topic, partition }: TrackedPartition): { readonly topic: string; readonly partition: number } {
  return { topic, partition }
}
