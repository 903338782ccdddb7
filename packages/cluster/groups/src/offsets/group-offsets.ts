import { type Uuid, ZERO_UUID } from '@millrace/base'
import type { TopicsView } from '../config.ts'
import type { RecordNamed } from '../records/kinds.ts'
import type { CommittedOffset } from '../shard-interface.ts'

/** The approximate heap sizes of a commit and of a topic's map of commits, without their texts. */
const COMMIT_BYTES = 250
const TOPIC_BYTES = 250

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
  private readonly totals = { count: 0, bytes: 0, lastCommitMs: -1 }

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
    const { topic, partition } = key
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
    const { offset, leaderEpoch, metadata, commitMs, topicId, unreadMs = -1 } = value
    const expireMs = Math.max(value.expireMs, value.ownExpireMs)
    const commit: Commit = { topic, partition, offset, leaderEpoch, metadata, commitMs, expireMs, topicId, unreadMs }
    if (unreadMs !== -1) this.unread.add(topic)
    if (commits === undefined) this.topics.set(topic, new Map([[partition, commit]]))
    else commits.set(partition, commit)
    this.account(commit, 1)
  }

  private account({ topic, metadata, commitMs }: Commit, sign: 1 | -1): void {
    const { totals } = this
    totals.count += sign
    totals.bytes += sign * (COMMIT_BYTES + topic.length + 2 * metadata.length)
    totals.lastCommitMs = Math.max(totals.lastCommitMs, commitMs)
  }
}
