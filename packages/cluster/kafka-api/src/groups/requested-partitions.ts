import { ErrorCode } from '@millrace/base'
import type { Uuid } from '@millrace/base'
import type { OffsetCommitResponse } from '@millrace/groups'
import type { ClusterImage, TopicImage } from '@millrace/metadata'
import type { TopicError } from '../connections/exchange.ts'

/** How a request identifies topics. This depends on the request's version. */
export type TopicKey = 'name' | 'id'

interface RequestedTopic {
  readonly name: string
  readonly topicId: Uuid
}

interface RequestedPartition {
  readonly partitionIndex: number
}

interface TopicWithPartitions<P> extends RequestedTopic {
  readonly partitions: readonly P[]
}

/** A requested topic after lookup. If `found` is null, `error` says why. */
interface FoundTopic<P> extends TopicWithPartitions<P> {
  readonly found: TopicImage | null
  readonly error: ErrorCode
}

/** Whether the request identifies topics by name or by id, and the authorization check for each topic. */
export interface TopicLookup {
  readonly key: TopicKey
  readonly topicError: TopicError | null
}

interface TopicResult extends RequestedTopic {
  readonly partitions: { readonly partitionIndex: number; readonly errorCode: ErrorCode }[]
}

/** The topic that a request names; null when it does not exist. */
export function findTopic(image: ClusterImage, { name, topicId }: RequestedTopic, key: TopicKey): TopicImage | null {
  return key === 'name' ? image.topicByName(name) : (image.topics.get(topicId) ?? null)
}

/** The error for a topic that does not exist. */
export function unknownTopicError(key: TopicKey): ErrorCode {
  return key === 'name' ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.UNKNOWN_TOPIC_ID
}

/** Groups a request's entries by topic, because a client can list a topic several times. */
export function entriesByTopic<T extends RequestedTopic>(topics: readonly T[]): readonly (readonly T[])[] {
  return [...Map.groupBy(topics, ({ topicId, name }) => `${topicId}/${name}`).values()]
}

/** Removes duplicate topics and partitions, keeping the last entry, because clients read the response into a map. */
function deduplicate<P extends RequestedPartition>(
  topics: readonly TopicWithPartitions<P>[],
): readonly TopicWithPartitions<P>[] {
  if (topics.length === 1 && topics.every(({ partitions }) => areDistinct(partitions))) return topics
  return entriesByTopic(topics).map((entries) => {
    const partitions = entries.flatMap((entry) =>
      entry.partitions.map((partition) => [partition.partitionIndex, partition] as const),
    )
    return { ...(entries[0] as TopicWithPartitions<P>), partitions: [...new Map(partitions).values()] }
  })
}

function areDistinct(partitions: readonly RequestedPartition[]): boolean {
  return (
    partitions.length < 2 || new Set(partitions.map((partition) => partition.partitionIndex)).size === partitions.length
  )
}

/**
 * The partitions named in a request about committed offsets. A nonexistent partition fails here and never reaches the
 * coordinator. If a group had an offset for such a partition, Kafka's tools could not describe the group.
 */
export class RequestedPartitions<P extends RequestedPartition> {
  private readonly topics: readonly FoundTopic<P>[]

  constructor(image: ClusterImage, topics: readonly TopicWithPartitions<P>[], { key, topicError }: TopicLookup) {
    this.topics = deduplicate(topics).map((topic) => {
      const found = findTopic(image, topic, key)
      const name = found?.name ?? topic.name
      const denied = name === '' ? ErrorCode.NONE : (topicError?.(name) ?? ErrorCode.NONE)
      if (denied !== ErrorCode.NONE) return { ...topic, found: null, error: denied }
      return { ...topic, found, error: found === null ? unknownTopicError(key) : ErrorCode.NONE }
    })
  }

  /** The existing partitions, which are passed to the coordinator, in request order. */
  get existing(): readonly { readonly topic: TopicImage; readonly partitions: readonly P[] }[] {
    const topics: { readonly topic: TopicImage; readonly partitions: readonly P[] }[] = []
    for (const { found, partitions } of this.topics) {
      const existing = partitions.filter((partition) => exists(found, partition))
      if (found !== null && existing.length > 0) topics.push({ topic: found, partitions: existing })
    }
    return topics
  }

  /** Whether all requested partitions exist, ignoring topics that the client may not use. */
  get allExist(): boolean {
    return this.topics.every(
      ({ found, error, partitions }) =>
        error === ErrorCode.TOPIC_AUTHORIZATION_FAILED || partitions.every((partition) => exists(found, partition)),
    )
  }

  /** The response when all existing partitions have the same error. */
  withError(error: ErrorCode): TopicResult[] {
    return this.results(() => error)
  }

  /** The response with the errors that the coordinator returned for {@link existing}, in that order. */
  withErrorsFrom(topics: OffsetCommitResponse['topics']): TopicResult[] {
    const errors: ErrorCode[] = []
    for (const { partitions } of topics) for (const { error } of partitions) errors.push(error)
    let at = 0
    return this.results(() => errors[at++] ?? ErrorCode.UNKNOWN_SERVER_ERROR)
  }

  private results(nextError: () => ErrorCode): TopicResult[] {
    return this.topics.map(({ name, topicId, partitions, found, error }) => ({
      name,
      topicId,
      partitions: partitions.map((entry) => ({
        partitionIndex: entry.partitionIndex,
        errorCode: exists(found, entry) ? nextError() : found === null ? error : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
      })),
    }))
  }
}

function exists(topic: TopicImage | null, { partitionIndex }: RequestedPartition): boolean {
  return topic !== null && partitionIndex >= 0 && partitionIndex < topic.partitions.length
}
