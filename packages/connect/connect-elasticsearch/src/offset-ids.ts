import { RESTORE_GAP, restoreCount, UNDELETE_GAP, undeleteCount } from '@millrace/base'
import type { PartitionOrigin, SinkContext, SinkRecord, TopicDescription, TopicPartition } from '@millrace/connect'
import type { Config } from './config.ts'
import type { Indices, IndexMeta } from './indices.ts'
import type { Target } from './targets.ts'

/** The `_meta` entry that maps each topic name to the ID of the first topic that had this name. */
const TOPIC_IDS = 'topic_ids'
/** The `_meta` entry that maps each topic ID to the lowest leader epoch whose records get a suffix for a restore. */
const SUFFIX_EPOCHS = 'suffix_epochs'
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
   * Copies of the values in `topic_ids` and `suffix_epochs`, keyed by index, entry and topic. They are used to restore
   * those entries if the index is recreated or another task overwrites `_meta`.
   */
  private readonly firstValues = new Map<string, unknown>()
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
    // Restores that precede the entry add no suffix, because version 0.2 has stored their records without one.
    const from = target.isStream
      ? 0
      : await this.firstValue(target, [SUFFIX_EPOCHS, own], lowestEpoch(topic) + UNDELETE_GAP)
    // In an index, an older record keeps its ID. Data streams have released IDs that count all restores of the topic.
    const epoch = (target.isStream ? undefined : record.leaderEpoch) ?? lowestEpoch(topic)
    const restored = epoch < from ? '' : restoreSuffix(epoch)
    const suffix = restored + (hasReuse ? await this.epochSuffix(target, own, record) : '')
    const id = `${source.topic}+${source.partition}+${offset}${suffix}`
    const first = await this.firstValue(target, [TOPIC_IDS, source.topic], own)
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
      await this.indices.putMeta(target, (notes) => ({ [REUSED]: { ...collectEntry(notes, REUSED), [key]: epochs } }))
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

  /** Returns the value that an entry of `_meta` has for a topic. If there is none, `own` becomes that value. */
  private async firstValue<T>(target: Target, [entry, topic]: readonly [string, string], own: T): Promise<T> {
    const key = `${target.name}/${entry}/${topic}`
    const noted = this.indices.metaOf(target).map((meta) => parseEntry(meta, entry)[topic])
    const first = (noted.find((value) => typeof value === typeof own) ?? this.firstValues.get(key) ?? own) as T
    this.firstValues.set(key, first)
    // Write the value to `_meta` again if any backing index lacks it. A data stream's new index starts without the
    // entry after a rollover, and the older indices that have it are eventually deleted.
    if (noted.some((value) => value !== first))
      await this.indices.putMeta(target, (notes) => ({ [entry]: { ...collectEntry(notes, entry), [topic]: first } }))
    return first
  }
}

/** Returns a lower bound on the leader epochs since the topic's last restore or undelete. */
function lowestEpoch({ restores = 0, undeletes = 0 }: TopicDescription): number {
  return restores * RESTORE_GAP + undeletes * UNDELETE_GAP
}

/** Returns the suffix for the restores and undeletes before a leader epoch. */
function restoreSuffix(leaderEpoch: number): string {
  const topic = { partitions: [{ leaderEpoch }] }
  const restores = restoreCount(topic)
  const undeletes = undeleteCount(topic)
  return (restores === 0 ? '' : `+restore${restores}`) + (undeletes === 0 ? '' : `+undelete${undeletes}`)
}

function listsReuse(note: IndexMeta[number]): boolean {
  return REUSED in note
}

function parseReused(note: IndexMeta[number]): Readonly<Record<string, readonly number[]>> {
  return (note[REUSED] ?? {}) as Record<string, readonly number[]>
}

function parseEntry(note: IndexMeta[number], entry: string): Readonly<Record<string, unknown>> {
  return (note[entry] ?? {}) as Record<string, unknown>
}

function collectEntry(notes: IndexMeta, entry: string): Readonly<Record<string, unknown>> {
  return Object.fromEntries(notes.flatMap((meta) => Object.entries(parseEntry(meta, entry))))
}
