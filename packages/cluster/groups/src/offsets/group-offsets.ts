import { type Uuid, ZERO_UUID } from '@millrace/base'
import type { TopicsView } from '../config.ts'
import type { RecordNamed } from '../records/kinds.ts'
import type { CommittedOffset } from '../shard-interface.ts'

/** The approximate heap sizes of a commit and of a topic's map of commits, without their texts. */
const COMMIT_BYTES = 180
const TOPIC_BYTES = 400

export function commitBytes(metadata: string): number {
  return COMMIT_BYTES + 2 * metadata.length
}

/** The committed offset of a partition. */
export interface Commit extends CommittedOffset {
  /** The expiry time if the commit specified its own retention time, or else -1. */
  readonly expireMs: number
  readonly topicId: Uuid
  /** The time at which the topic was found to have no subscriber, or -1 if that has not happened. */
  readonly unreadMs: number
}

/**
 * Whether an offset committed for topic `id` belongs to the topic that is currently called `name`. Also true for old
 * records without an id, and for topics that are missing from the metadata.
 */
export function matchesTopicId(topics: TopicsView, name: string, id: Uuid): boolean {
  return id === ZERO_UUID || id === (topics.byName(name)?.id ?? id)
}

/**
 * The committed offsets of a group. Offsets of a deleted topic stay until they are removed, but are not returned for a
 * new topic of the same name.
 */
export class GroupOffsets {
  /** The topics whose offsets may be marked as having no subscriber (see `unreadMs`). */
  readonly unread = new Set<string>()
  private readonly view: TopicsView
  private readonly topics = new Map<string, Map<number, Commit>>()
  private readonly totals = { count: 0, bytes: 0, peakBytes: 0, lastCommitMs: -1 }

  constructor(view: TopicsView) {
    this.view = view
  }

  get count(): number {
    return this.totals.count
  }

  /** The approximate heap size of the offsets. */
  get bytes(): number {
    return this.totals.bytes + this.topics.size * TOPIC_BYTES
  }

  /** How much smaller the offsets are than at their largest. Metadata of varying length can use it without a claim. */
  get vacatedBytes(): number {
    return this.totals.peakBytes - this.totals.bytes
  }

  get lastCommitMs(): number {
    return this.totals.lastCommitMs
  }

  get isEmpty(): boolean {
    return this.topics.size === 0
  }

  get(topic: string, partition: number): Commit | null {
    const commit = this.topics.get(topic)?.get(partition)
    return commit !== undefined && this.isCurrent(commit) ? commit : null
  }

  /**
   * Whether an offset is stored for the partition. An offset left over from a deleted topic of the same name also
   * counts.
   */
  has(topic: string, partition: number): boolean {
    return this.topics.get(topic)?.has(partition) === true
  }

  isCurrent({ topic, topicId }: Commit): boolean {
    return matchesTopicId(this.view, topic, topicId)
  }

  /** Returns the commits by topic and partition, including those of deleted topics. */
  byTopic(): Iterable<readonly [topic: string, commits: ReadonlyMap<number, Commit>]> {
    return this.topics
  }

  of(topic: string): Iterable<Commit> {
    return this.topics.get(topic)?.values() ?? []
  }

  *all(): Iterable<Commit> {
    for (const commits of this.topics.values())
      for (const commit of commits.values()) if (this.isCurrent(commit)) yield commit
  }

  replay({ key, value }: RecordNamed<'offsetCommit'>): void {
    const { partition } = key
    // All commits share the metadata's copies of a topic's name and ID. Decoded copies would double their size.
    const known = this.view.byName(key.topic)
    const topic = known?.name ?? key.topic
    const commits = this.topics.get(topic)
    const replaced = commits?.get(partition)
    if (replaced !== undefined) this.account(replaced, -1)
    if (value === null) {
      commits?.delete(partition)
      if (commits?.size !== 0) return
      this.topics.delete(topic)
      this.unread.delete(topic)
      return
    }
    const { offset, leaderEpoch, metadata, commitMs, unreadMs = -1 } = value
    const topicId = known?.id === value.topicId ? known.id : value.topicId
    const expireMs = Math.max(value.expireMs, value.ownExpireMs)
    const commit: Commit = { topic, partition, offset, leaderEpoch, metadata, commitMs, expireMs, topicId, unreadMs }
    if (unreadMs !== -1) this.unread.add(topic)
    if (commits === undefined) this.topics.set(topic, new Map([[partition, commit]]))
    else commits.set(partition, commit)
    this.account(commit, 1)
  }

  private account({ metadata, commitMs }: Commit, sign: 1 | -1): void {
    const { totals } = this
    totals.count += sign
    totals.bytes += sign * commitBytes(metadata)
    totals.peakBytes = Math.max(totals.peakBytes, totals.bytes)
    totals.lastCommitMs = Math.max(totals.lastCommitMs, commitMs)
  }
}
