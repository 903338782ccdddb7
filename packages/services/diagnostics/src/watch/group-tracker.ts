import { estimateRecords, partitionKey, restoreCount, sum } from '@millrace/base'
import type { CommittedOffset, FirstRecord, GroupListing, ShareOffset } from '@millrace/client'
import { readStopMark, type WaitingRetries } from '@millrace/client/internal'
import type { Finding } from '../finding.ts'
import type { GroupFacts, Position, Timeouts } from '../judge/groups.ts'
import { chooseFinding, diagnoseStopMarks } from '../judge/stopped-groups.ts'
import type { GroupState, LostMember, TopicLag } from '../snapshot.ts'
import { Samples } from './samples.ts'
import { isRead, stillRead, type Subscription } from './subscriptions.ts'
import type { TopicTracker } from './topic-tracker.ts'

const MINUTE_MS = 60_000
const TREND_MS = 5 * MINUTE_MS
/** The maximum number of transaction markers expected at the end of a partition. */
const MAX_MARKERS = 5
/**
 * How long to wait before looking up a group's first unread record again, depending on the outcome of the last lookup.
 * Even a successful lookup is repeated, because compaction may remove the record.
 */
const RECHECK_MS = { open: 0, denied: MINUTE_MS, found: 10 * MINUTE_MS }
/**
 * Tiered topics are rechecked rarely: they are not compacted, and each fetch may make the broker download megabytes.
 */
const TIERED_RECHECK_MS = { ...RECHECK_MS, found: 24 * 60 * MINUTE_MS }

export type GroupOffset = CommittedOffset | ShareOffset

export interface TrackedPosition extends Position {
  /** The topic ID, which reveals when the topic has been recreated. */
  readonly topicId: string
  readonly isTiered: boolean
  readonly end: number
  /**
   * The committed offset. If it points to transaction markers or aborted records, `offset` is higher, because consumers
   * skip those.
   */
  readonly committed: number
  /** Whether the committed offset was not seen to change at this refresh. */
  readonly hasStayed: boolean
  /** When to check next whether there is a record at `offset`; 0 if it was never checked. */
  readonly checkAtMs: number
  /** The timestamp of the record at `offset`, if it has been read. */
  readonly timestamp: number | null
  /** The topic's `restoreCount`. */
  readonly restores: number
}

/** What the coordinator reports about a group besides its offsets. */
export interface GroupMembership {
  readonly members: number
  readonly coordinator: number
  /** The topics that the group's members subscribe to, and that must exist. */
  readonly topics?: readonly string[]
  readonly subscription?: Subscription
}

/** Tracks a group's members, offsets and lag across refreshes. */
export class GroupTracker {
  listing: GroupListing
  membership: GroupMembership | null = null
  timeouts: Timeouts | null = null
  lostMember: LostMember | null = null
  /**
   * The failure that a coordinator has reported. It is kept until the group commits, because a new one does not know
   * it.
   */
  failure: Finding | null = null
  hasFinished = false
  retries: WaitingRetries | undefined
  readonly unreadSamples = new Samples(MINUTE_MS)
  readonly behindSamples = new Samples(MINUTE_MS)
  private positions: Map<string, TrackedPosition> | null = null
  /** The last known positions, kept so that a failed offset fetch does not reset how long a group has been stuck. */
  private lastPositions: ReadonlyMap<string, TrackedPosition> = new Map()
  /** The topics that have a partition with an unknown end offset. `unread` and `behindMs` exclude such partitions. */
  private withoutEnd = new Set<string>()
  /** The committed offsets that have a stop mark. */
  private marked: readonly CommittedOffset[] = []
  private behindMs: number | null = null
  /** The lag of every topic, also of those to which no member subscribes. */
  private lagByTopic: readonly TopicLag[] = []
  private emptySinceMs: number | null = null
  private lastMemberMs: number | null = null
  private lastCommitMs: number | null = null
  /** The lag a few minutes ago, from which the trend is computed. */
  private before: { readonly atMs: number; readonly unread: number } | null = null
  private growth: number | null = null

  constructor(listing: GroupListing) {
    this.listing = listing
  }

  get isShare(): boolean {
    return this.listing.type === 'share'
  }

  /**
   * The number of members, or null if unknown. A group in the Empty state has 0 members, even if the client cannot
   * describe it.
   */
  get members(): number | null {
    return this.listing.state === 'Empty' ? 0 : (this.membership?.members ?? null)
  }

  private get subscription(): Subscription {
    return this.members === 0 ? null : (this.membership?.subscription ?? null)
  }

  /** The positions in the topics that the members subscribe to, or null if the offsets are unknown. */
  private get read(): readonly TrackedPosition[] | null {
    return this.positions && stillRead([...this.positions.values()], this.subscription)
  }

  private get unread(): number | null {
    const { read } = this
    return read && sum(read.map(({ unread }) => unread))
  }

  /** Whether the offsets of the group and the ends of their partitions are known. */
  private get isLagKnown(): boolean {
    return this.positions !== null && this.withoutEnd.size === 0
  }

  /** The partitions with lag. */
  get lagging(): readonly TrackedPosition[] {
    return [...(this.positions?.values() ?? [])].filter(({ unread }) => unread > 0)
  }

  /**
   * Returns the positions whose lag should be verified now. Their unread offsets might hold nothing but transaction
   * markers or aborted records.
   */
  uncertainPositions(atMs: number): readonly TrackedPosition[] {
    return [...(this.positions?.values() ?? [])].filter(
      ({ unread, hasStayed, checkAtMs }) => unread > 0 && (unread <= MAX_MARKERS || hasStayed) && checkAtMs <= atMs,
    )
  }

  /** Records the offset of the first unread record for one of the `uncertainPositions`. */
  recordFirstUnread(position: TrackedPosition, { offset, state, timestamp }: FirstRecord, atMs: number): void {
    const unread = Math.min(position.unread, estimateRecords([{ ...position, start: offset }]))
    const stillSinceMs = unread === 0 ? null : position.stillSinceMs
    const checkAtMs = atMs + (position.isTiered ? TIERED_RECHECK_MS : RECHECK_MS)[state]
    this.positions?.set(partitionKey(position), {
      ...position,
      offset,
      unread,
      stillSinceMs,
      checkAtMs,
      timestamp: timestamp ?? null,
    })
  }

  recordMembership(membership: GroupMembership, atMs: number): void {
    this.membership = membership
    if (membership.members > 0) [this.emptySinceMs, this.lastMemberMs] = [null, atMs]
    else if (this.lastMemberMs !== null)
      [this.emptySinceMs, this.lastMemberMs] = [since(this.emptySinceMs, atMs), since(this.lastMemberMs, atMs)]
  }

  /** Records the committed offsets; null if they cannot be read. */
  recordOffsets(offsets: readonly GroupOffset[] | null, topics: ReadonlyMap<string, TopicTracker>, atMs: number): void {
    const positions = new Map<string, TrackedPosition>()
    this.withoutEnd = new Set()
    for (const offset of offsets ?? []) {
      const tracker = topics.get(offset.topic)
      const position = tracker === undefined ? null : this.toPosition(offset, tracker, atMs)
      if (position !== null) positions.set(partitionKey(position), position)
      else if (hasPartition(tracker, offset.partition) && isRead(offset, this.subscription))
        this.withoutEnd.add(offset.topic)
    }
    this.positions = offsets === null ? null : positions
    if (
      positions
        .entries()
        .some(([key, { committed }]) => (this.lastPositions.get(key)?.committed ?? committed) !== committed)
    )
      [this.failure, this.lastCommitMs] = [null, atMs]
    const hasMark = (offset: GroupOffset): offset is CommittedOffset =>
      'metadata' in offset && readStopMark(offset.metadata) !== null
    this.marked = offsets?.filter(hasMark) ?? this.marked
    this.lastPositions = this.positions ?? this.lastPositions
  }

  /** Whether one of these offsets is in a topic to which no member was last known to subscribe. */
  hasUnsubscribed(offsets: readonly GroupOffset[]): boolean {
    return offsets.some((offset) => !isRead(offset, this.subscription))
  }

  /** Computes the age of the first unread record, and adds the lag to the history. */
  updateTimeLag(topics: ReadonlyMap<string, TopicTracker>, atMs: number): void {
    const byTopic = Map.groupBy(this.lagging, ({ topic }) => topic)
    this.lagByTopic = Array.from(byTopic, ([topic, positions]) => ({
      topic,
      unread: sum(positions.map(({ unread }) => unread)),
      behindMs: positions.reduce((oldest, { partition, offset, timestamp }) => {
        const writtenMs = timestamp ?? topics.get(topic)?.offsetHistory(partition).writtenAt(offset) ?? atMs
        return Math.max(oldest, atMs - writtenMs)
      }, 0),
    }))
    const ages = stillRead(this.lagByTopic, this.subscription).map(({ behindMs }) => behindMs)
    this.behindMs = this.positions === null ? null : Math.max(0, ...ages)
    this.trend(atMs)
    this.unreadSamples.add(atMs, this.ofAll(this.unread))
    this.behindSamples.add(atMs, this.ofAll(this.behindMs))
  }

  state(because: string | null): Omit<GroupState, 'risk'> {
    const { groupId, protocolType, state, type } = this.listing
    return {
      name: groupId,
      type: TYPES.find((known) => known === type) ?? 'classic',
      protocolType,
      state,
      members: this.members,
      coordinator: this.membership?.coordinator ?? null,
      topics: this.topics(),
      unread: this.ofAll(this.unread),
      behindMs: this.ofAll(this.behindMs),
      lagByTopic: stillRead(this.lagByTopic, this.subscription),
      hasNoOffsets: this.isLagKnown && this.read?.length === 0,
      lostMember: this.lostMember ?? undefined,
      because,
      retries: this.retries,
    }
  }

  /** Returns the group's topics, sorted by name. */
  topics(): readonly string[] {
    const known = (this.read ?? []).map(({ topic }) => topic)
    return [...new Set([...known, ...this.withoutEnd])].toSorted()
  }

  toFacts(): GroupFacts {
    const { subscription, marked, members } = this
    const topic = this.failure?.subject?.topic
    const failure = topic === undefined || isRead({ topic }, subscription) ? this.failure : null
    const recorded = diagnoseStopMarks({ group: this.listing.groupId, members }, stillRead(marked, subscription))
    return {
      name: this.listing.groupId,
      isShare: this.isShare,
      members,
      unread: this.unread,
      behindMs: this.behindMs,
      positions: stillRead(this.lagging, subscription),
      unsubscribed: this.lagByTopic.filter((lag) => !isRead(lag, subscription)),
      marked,
      unreadGrowth: this.growth,
      emptySinceMs: this.emptySinceMs,
      lastMemberMs: this.lastMemberMs,
      lastCommitMs: this.lastCommitMs,
      lostMember: this.lostMember,
      failure: chooseFinding(recorded, failure),
      hasFinished: this.hasFinished,
      // A worker group's timeouts are reported by whoever knows the names of its workers.
      timeouts: this.listing.protocolType === 'connect' ? null : this.timeouts,
    }
  }

  /**
   * Returns `value`, a total over the group's partitions. Returns null if the group has no offsets, or if the total is
   * incomplete because some end offsets are unknown.
   */
  private ofAll(value: number | null): number | null {
    return this.isLagKnown && this.read?.length !== 0 ? value : null
  }

  private toPosition(committed: GroupOffset, tracker: TopicTracker, atMs: number): TrackedPosition | null {
    const { topic, partition } = committed
    const end = tracker.ends[partition] ?? null
    if (end === null) return null
    const { topicId } = tracker.metadata
    const last = this.lastPositions.get(partitionKey(committed))
    // Discard the previous position if the log was truncated, because the same offsets may now hold different records.
    const before = last?.topicId === topicId && last.committed === committed.offset && last.end <= end ? last : null
    const offset = before?.offset ?? committed.offset
    // Records below the log start offset do not count as lag. The lag is clamped at 0, because the committed offset was
    // read later than the end offset and can therefore be higher.
    const left = tracker.countRecords(Math.max(offset, tracker.starts[partition] ?? 0), end)
    // Prefer the lag that a share group reports, because it may have finished records beyond its start offset.
    const unread = 'lag' in committed ? Math.min(left, committed.lag ?? left) : left
    const stillSinceMs = unread === 0 ? null : since(before?.stillSinceMs ?? null, atMs)
    const search = {
      committed: committed.offset,
      hasStayed: before !== null || last === undefined,
      checkAtMs: before?.checkAtMs ?? 0,
      timestamp: before?.timestamp ?? null,
    }
    const log = { topic, topicId, isTiered: tracker.isTiered, restores: restoreCount(tracker.metadata) }
    return { ...log, partition, offset, end, unread, stillSinceMs, ...search }
  }

  private trend(atMs: number): void {
    const { before } = this
    const unread = this.ofAll(this.unread)
    if (unread === null) return
    // `Math.abs` also restarts the trend if the clock was set back.
    if (before !== null && Math.abs(atMs - before.atMs) < TREND_MS) return
    this.growth = before === null ? null : unread - before.unread
    this.before = { atMs, unread }
  }
}

/** Returns when a condition began, capped at `atMs` in case the clock was set back. */
function since(knownMs: number | null, atMs: number): number {
  return Math.min(knownMs ?? atMs, atMs)
}

function hasPartition(topic: TopicTracker | undefined, partition: number): boolean {
  return topic !== undefined && partition < Math.max(topic.ends.length, topic.metadata.partitions.length)
}

const TYPES = ['classic', 'consumer', 'share', 'streams'] as const
