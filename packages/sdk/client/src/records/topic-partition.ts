import { argument, partitionKey } from '@millrace/base'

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

/** Lists the partition numbers of each topic, as requests do. */
export function groupPartitions(partitions: readonly TopicPartition[]): { topic: string; partitions: number[] }[] {
  return byTopic(partitions).map(([topic, own]) => ({ topic, partitions: own.map(({ partition }) => partition) }))
}

/** The inverse of `groupPartitions`. */
export function flattenPartitions(
  topics: readonly { readonly topic: string; readonly partitions: readonly number[] }[],
): readonly TopicPartition[] {
  return topics.flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition })))
}

/** Indexes the partitions of a response by `partitionKey`. The APIs call the name of a topic in three ways. */
export function indexResults<P extends { readonly partitionIndex: number }>(
  topics: readonly (({ name: string } | { topicName: string } | { topic: string }) & { partitions: readonly P[] })[],
): ReadonlyMap<string, P> {
  return new Map(
    topics.flatMap((entry) => {
      const topic = 'name' in entry ? entry.name : 'topicName' in entry ? entry.topicName : entry.topic
      return entry.partitions.map((one) => [partitionKey({ topic, partition: one.partitionIndex }), one] as const)
    }),
  )
}
