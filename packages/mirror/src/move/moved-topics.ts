import { ErrorCode } from '@millrace/base'
import { type Client, type ConfigEntry, KafkaError, type TopicMetadata } from '@millrace/client'
import { mirrorOrigin, mirrorSource } from '@millrace/settings'
import { outcomes } from '../clusters.ts'

/** A topic of this cluster that copies one of another cluster, or did so until it was promoted. */
export interface MovedTopic {
  readonly name: string
  readonly topicId: string
  readonly source: string
  /** The id of the topic at the source. */
  readonly sourceId: string
  readonly partitions: number
  readonly isPromoted: boolean
  readonly isCompacted: boolean
  readonly maxBatchBytes: number
}

export interface TopicWithSettings extends TopicMetadata {
  readonly settings: readonly ConfigEntry[]
}

const AT_ONCE = 500

/** All topics of the cluster that were or are copied, sorted by name. */
export async function movedTopics(client: Client): Promise<readonly MovedTopic[]> {
  const topics = (await client.admin.listTopics()).filter(({ internal }) => !internal)
  return (await withSettings(client, topics)).flatMap(({ name, topicId, partitions, settings }) => {
    const values = valuesOf(settings)
    const origin = mirrorOrigin(values)
    if (origin === null) return []
    return {
      name,
      topicId,
      source: origin.topic,
      sourceId: origin.topicId,
      partitions: partitions.length,
      isPromoted: mirrorSource(values) === null,
      isCompacted: (values.get('cleanup.policy') ?? '').includes('compact'),
      maxBatchBytes: Number(values.get('max.message.bytes') ?? 0),
    }
  })
}

/** Leaves out the topics that were deleted since they were listed. */
export async function withSettings(
  { admin }: Client,
  topics: readonly TopicMetadata[],
): Promise<readonly TopicWithSettings[]> {
  const found: TopicWithSettings[] = []
  for (let from = 0; from < topics.length; from += AT_ONCE) {
    const some = topics.slice(from, from + AT_ONCE)
    const resources = some.map(({ name }) => ({ type: 'topic' as const, name }))
    const answers = await outcomes(admin.configs.describe(resources, { documentation: false }))
    for (const [at, topic] of some.entries()) {
      const settings = answers[at] ?? []
      if (settings instanceof KafkaError && settings.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) continue
      if (settings instanceof Error) throw settings
      found.push({ ...topic, settings })
    }
  }
  return found
}

export function valuesOf(entries: readonly ConfigEntry[]): ReadonlyMap<string, string> {
  return new Map(entries.flatMap(({ name, value }) => (value === null ? [] : [[name, value] as const])))
}
