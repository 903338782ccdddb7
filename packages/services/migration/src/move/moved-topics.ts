import { ErrorCode, isDeliveryTopic, toChunks } from '@millrace/base'
import { type Client, type ConfigEntry, KafkaError, type TopicMetadata } from '@millrace/client'
import { mirrorOrigin, mirrorSource } from '@millrace/settings'
import { topicSettings } from '../clusters.ts'

/** A mirror topic in this cluster, which may already have been promoted. */
export interface MovedTopic {
  readonly name: string
  readonly topicId: string
  readonly source: string
  /** The id of the topic at the source. */
  readonly sourceId: string
  /** The source's cluster ID, or null if the release that created the mirror did not store it. */
  readonly sourceClusterId: string | null
  readonly partitions: number
  readonly isPromoted: boolean
  /**
   * Each partition's end offset at the time of the promotion. All records below it came from the source. An entry is
   * null if the topic is not promoted, or if the offset was not stored.
   */
  readonly promotedAt: readonly (number | null)[]
  readonly isCompacted: boolean
  readonly maxBatchBytes: number
}

export interface TopicWithSettings extends TopicMetadata {
  readonly settings: readonly ConfigEntry[]
}

export const SOURCE_CLUSTER = 'mirror.source.cluster.id'
export const PROMOTED_OFFSETS = 'mirror.promoted.offsets'

const CHUNK_SIZE = 500
const MAX_VALUE_LENGTH = 0x7fff

/**
 * Whether a topic can be mirrored. Internal topics are excluded, except for schedule and retry topics, which hold
 * application records.
 */
export function isCopyable({ name, internal }: TopicMetadata): boolean {
  return !internal || isDeliveryTopic(name)
}

/** Lists the cluster's current and promoted mirror topics, sorted by name. */
export async function movedTopics(client: Client): Promise<readonly MovedTopic[]> {
  const topics = (await client.admin.listTopics()).filter(isCopyable)
  return (await withSettings(client, topics)).flatMap(({ name, topicId, partitions, settings }) => {
    const values = toValueMap(settings)
    const origin = mirrorOrigin(values)
    if (origin === null) return []
    return {
      name,
      topicId,
      source: origin.topic,
      sourceId: origin.topicId,
      sourceClusterId: values.get(SOURCE_CLUSTER) || null,
      partitions: partitions.length,
      isPromoted: mirrorSource(values) === null,
      promotedAt: parseOffsets(values.get(PROMOTED_OFFSETS) ?? '', partitions.length),
      isCompacted: (values.get('cleanup.policy') ?? '').includes('compact'),
      maxBatchBytes: Number(values.get('max.message.bytes') ?? 0),
    }
  })
}

/**
 * Formats the value of `mirror.promoted.offsets`. Returns an empty string if the value would exceed the length limit,
 * which happens only with thousands of partitions.
 */
export function offsetsText(offsets: readonly (number | null)[]): string {
  const text = offsets.join(',')
  return text.length <= MAX_VALUE_LENGTH ? text : ''
}

function parseOffsets(text: string, partitions: number): readonly (number | null)[] {
  const parts = text.trim().split(',')
  // Use offset 0 for partitions added after the promotion, since none of their records came from the source.
  const added = text.trim() === '' ? '' : '0'
  return Array.from({ length: partitions }, (_, at) => parts[at] ?? added).map((offset) =>
    offset === '' ? null : Number(offset),
  )
}

/** Adds each topic's settings, omitting topics that were deleted since they were listed. */
export async function withSettings(
  client: Client,
  topics: readonly TopicMetadata[],
): Promise<readonly TopicWithSettings[]> {
  const found: TopicWithSettings[] = []
  for (const some of toChunks(topics, CHUNK_SIZE)) {
    const names = some.map(({ name }) => name)
    const answers = await topicSettings(client, names)
    for (const [at, topic] of some.entries()) {
      const settings = answers[at] ?? []
      if (settings instanceof KafkaError && settings.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) continue
      if (settings instanceof Error) throw settings
      found.push({ ...topic, settings })
    }
  }
  return found
}

export function toValueMap(entries: readonly ConfigEntry[]): ReadonlyMap<string, string> {
  return new Map(entries.flatMap(({ name, value }) => (value === null ? [] : [[name, value] as const])))
}
