import { restoreCount, undeleteCount } from '@millrace/base'
import type { PartitionOrigin, SinkContext, SinkRecord, TopicDescription, TopicPartition } from '@millrace/connect'
import type { Config } from './config.ts'
import type { Indices, IndexMeta } from './indices.ts'
import type { Target } from './targets.ts'

/** The `_meta` entry that maps each topic name to the ID of the first topic that had this name. */
const TOPIC_IDS = 'topic_ids'
/** The `_meta` entry that lists, for each partition, the leader epochs in which offsets were reused. */
const REUSED = 'reused_offsets'

/**
 * Generates document IDs of the form topic+partition+offset for keyless records.
 *
 * A topic that is deleted and recreated would produce the same IDs again. To prevent that, the index's `_meta` stores
 * the first topic ID seen for each topic name. If a record has a different topic ID, that ID is appended to its
 * document ID. If `_meta` has no entry, the existing documents are assumed to come from the current topic.
 *
 * A record copied by a migration keeps the document ID that it had in the source cluster.
 */
export class OffsetIds {
  private readonly indices: Indices
  private readonly context: SinkContext<Config>
  /** The topic description for each partition. A recreated topic has new partition objects, so it gets new entries. */
  private readonly topics = new WeakMap<TopicPartition, TopicDescription>()
  private readonly origins = new WeakMap<TopicPartition, PartitionOrigin | null>()
  /** The partitions that were still being mirrored from another cluster when they were added to the `origins` cache. */
  private unpromoted: TopicPartition[] = []
  /**
   * The first topic ID seen, keyed by index and topic name. This is a copy of the entry in the index's `_meta`. It is
   * used to restore that entry if the index is recreated or another task overwrites `_meta`.
   */
  private readonly firstIds = new Map<string, string>()
  /** The epochs that this task has added to `reused_offsets`, for the same purpose. */
  private readonly reused = new WeakMap<TopicPartition, readonly number[]>()

  constructor(indices: Indices, context: SinkContext<Config>) {
    this.indices = indices
    this.context = context
  }

  /**
   * Drops the cached `origins` of partitions that were still being mirrored from another cluster. Call this for each
   * batch, because mirroring may have ended, and newer records are then no longer copies.
   */
  forgetUnpromotedOrigins(): void {
    for (const source of this.unpromoted) this.origins.delete(source)
    this.unpromoted = []
  }

  /**
   * Drops a cached topic description. Call this when a partition's offsets go backwards, because the topic may have
   * been undeleted while the task was running.
   */
  forgetTopic(source: TopicPartition): void {
    this.topics.delete(source)
  }

  /** Looks up the record's topic. Call this before any slow step, during which the topic could be recreated. */
  async identify({ source }: SinkRecord): Promise<void> {
    if (!this.topics.has(source)) this.topics.set(source, await this.context.topic(source.topic))
  }

  /** Returns the record's document ID. Call `identify` and prepare the index first. */
  async of(target: Target, record: SinkRecord): Promise<string> {
    const { source, offset } = record
    const topic = this.topics.get(source) as TopicDescription
    const own = topic.id
    // New records can reuse the offsets of lost records. Without a suffix, a data stream would drop them as duplicates,
    // and an index would overwrite what may be the last copy of the lost ones.
    const hasReuse =
      record.reusesOffset === true || this.reused.has(source) || this.indices.metaOf(target).some(listsReuse)
    const suffix = restoreSuffix(target, topic, record) + (hasReuse ? await this.epochSuffix(target, own, record) : '')
    const id = `${source.topic}+${source.partition}+${offset}${suffix}`
    const first = await this.firstId(target, source.topic, own)
    if (first === own) return id
    const origin = await this.fetchOrigin(source)
    const topicId = origin !== null && offset < origin.endOffset ? origin.id : own
    return topicId === first ? id : `${id}+${topicId}`
  }

  /** Returns the suffix for the last unclean leader election before a record, and notes a new one in `_meta`. */
  private async epochSuffix(target: Target, topicId: string, record: SinkRecord): Promise<string> {
    const { source, leaderEpoch = -1, reusesOffset = false } = record
    const key = `${topicId}+${source.partition}`
    const noted = this.indices.metaOf(target).map((meta) => parseReused(meta)[key] ?? [])
    const epochs = [
      ...new Set([...noted.flat(), ...(this.reused.get(source) ?? []), ...(reusesOffset ? [leaderEpoch] : [])]),
    ]
    if (reusesOffset) this.reused.set(source, epochs)
    if (noted.some(({ length }) => length < epochs.length))
      await this.indices.putMeta(target, (notes) => ({
        [REUSED]: { ...Object.fromEntries(notes.flatMap((meta) => Object.entries(parseReused(meta)))), [key]: epochs },
      }))
    const earlier = epochs.filter((epoch) => epoch <= leaderEpoch)
    return earlier.length === 0 ? '' : `+epoch${Math.max(...earlier)}`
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
    const noted = this.indices.metaOf(target).map((meta) => parseTopicIds(meta)[topic])
    const first = noted.find((id) => typeof id === 'string') ?? this.firstIds.get(key) ?? own
    this.firstIds.set(key, first)
    // Write the topic ID to `_meta` again if any backing index lacks it. A data stream's new index starts without the
    // entry after a rollover, and the older indices that have it are eventually deleted.
    if (noted.some((id) => id !== first))
      await this.indices.putMeta(target, (notes) => ({ [TOPIC_IDS]: { ...collectTopicIds(notes), [topic]: first } }))
    return first
  }
}

/**
 * Returns the suffix for restores and undeletes. In an index, it counts those before the record was written, so that an
 * older record keeps its ID. Data streams have released IDs that count all of them.
 */
function restoreSuffix({ isStream }: Target, topic: TopicDescription, { leaderEpoch }: SinkRecord): string {
  const written = isStream || leaderEpoch === undefined ? null : { partitions: [{ leaderEpoch }] }
  const restores = written === null ? (topic.restores ?? 0) : restoreCount(written)
  const undeletes = written === null ? (topic.undeletes ?? 0) : undeleteCount(written)
  return (restores === 0 ? '' : `+restore${restores}`) + (undeletes === 0 ? '' : `+undelete${undeletes}`)
}

function listsReuse(note: IndexMeta[number]): boolean {
  return REUSED in note
}

function parseReused(note: IndexMeta[number]): Readonly<Record<string, readonly number[]>> {
  return (note[REUSED] ?? {}) as Record<string, readonly number[]>
}

function parseTopicIds(note: IndexMeta[number]): Readonly<Record<string, string>> {
  return (note[TOPIC_IDS] ?? {}) as Record<string, string>
}

function collectTopicIds(notes: IndexMeta): Readonly<Record<string, string>> {
  return Object.fromEntries(notes.flatMap((meta) => Object.entries(parseTopicIds(meta))))
}
