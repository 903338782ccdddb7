import { argument } from '@millrace/base'

const { objectOf, text, whole } = argument

/** A partition of a topic. */
export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

export const PARTITION = objectOf<TopicPartition>(
  'an object with topic and partition',
  { topic: text, partition: whole },
  { open: true },
)

/** Sorts by topic and partition. */
export function sortPartitions<T extends TopicPartition>(partitions: readonly T[]): readonly T[] {
  return partitions.toSorted((a, b) => (a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1))
}

/** The partitions of each topic, in input order. */
export function byTopic<T extends TopicPartition>(
  partitions: readonly T[],
): readonly (readonly [string, readonly T[]])[] {
  return [...Map.groupBy(partitions, ({ topic }) => topic)]
}
