import type { PartitionOrigin, SinkContext, SinkRecord, TopicDescription, TopicPartition } from '@millrace/connect'
import type { Config } from './config.ts'
import type { Indices, IndexMeta } from './indices.ts'
import type { Target } from './targets.ts'

/** The entry in `_meta` of an index that has, by name, the id of the first topic with that name. */
const TOPIC_IDS = 'topic_ids'

/**
 * The IDs of documents whose records have no key: topic+partition+offset. A recreated topic reuses these, so the index stores the first topic
 * of each name, and documents of later ones end with their topic ID. An index without the entry has its documents from the current topic.
 * A record that a migration has copied keeps the ID that it had in its origin.
 */
export class OffsetIds {
  private readonly indices: Indices
  private readonly context: SinkContext<Config>
  /** The partition of a recreated topic is a different object. */
  private readonly topics = new WeakMap<TopicPartition, TopicDescription>()
  private readonly origins = new WeakMap<TopicPartition, PartitionOrigin | null>()
  /** The partitions whose origin is from before their promotion. */
  private unpromoted: TopicPartition[] = []
  /** By index and topic. It restores the entry in a recreated index, or where another task has overwritten it. */
  private readonly firstIds = new Map<string, string>()

  constructor(indices: Indices, context: SinkContext<Config>) {
    this.indices = indices
    this.context = context
  }

  /** Call it for each batch: a copy may have been promoted, so that the records are its own. */
  forgetUnpromotedOrigins(): void {
    for (const source of this.unpromoted) this.origins.delete(source)
    this.unpromoted = []
  }

  /** Call it when the offsets of a partition go back: its topic may have been undeleted while the task ran. */
  forgetTopic(source: TopicPartition): void {
    this.topics.delete(source)
  }

  /** Call it before anything that can take long, during which another topic can get the name. */
  async identify({ source }: SinkRecord): Promise<void> {
    if (!this.topics.has(source)) this.topics.set(source, await this.context.topic(source.topic))
  }

  /** The record must be identified, and the index prepared. */
  async of(target: Target, { source, offset }: SinkRecord): Promise<string> {
    const { id: own, restores, undeletes } = this.topics.get(source) as TopicDescription
    // Restores and undeletes reuse offsets. An index replaces the lost record, but a data stream drops the new one.
    const suffix =
      (restores === undefined ? '' : `+restore${restores}`) + (undeletes === undefined ? '' : `+undelete${undeletes}`)
    const id = `${source.topic}+${source.partition}+${offset}${target.isStream ? suffix : ''}`
    const first = await this.firstId(target, source.topic, own)
    if (first === own) return id
    const origin = await this.fetchOrigin(source)
    const topicId = origin !== null && offset < origin.endOffset ? origin.id : own
    return topicId === first ? id : `${id}+${topicId}`
  }

  private async fetchOrigin(source: TopicPartition): Promise<PartitionOrigin | null> {
    const known = this.origins.get(source)
    if (known !== undefined) return known
    const origin = await this.context.origin(source)
    this.origins.set(source, origin)
    if (origin?.endOffset === Number.POSITIVE_INFINITY) this.unpromoted.push(source)
    return origin
  }

  private async firstId(target: Target, topic: string, own: string): Promise<string> {
    const key = `${target.name}/${topic}`
    const noted = this.indices.metaOf(target).map((one) => parseTopicIds(one)[topic])
    const first = noted.find((id) => typeof id === 'string') ?? this.firstIds.get(key) ?? own
    this.firstIds.set(key, first)
    // The next index of a data stream starts without the entry, and the older ones are eventually deleted.
    if (noted.some((id) => id !== first))
      await this.indices.putMeta(target, (notes) => ({ [TOPIC_IDS]: { ...collectTopicIds(notes), [topic]: first } }))
    return first
  }
}

function parseTopicIds(note: IndexMeta[number]): Readonly<Record<string, string>> {
  return (note[TOPIC_IDS] ?? {}) as Record<string, string>
}

function collectTopicIds(notes: IndexMeta): Readonly<Record<string, string>> {
  return Object.fromEntries(notes.flatMap((one) => Object.entries(parseTopicIds(one))))
}
