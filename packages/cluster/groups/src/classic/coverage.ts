import type { TopicsView } from '../config.ts'
import { TopicSet } from '../consumer/topic-set.ts'
import type { TopicAccess } from '../requests.ts'
import { assignedPartitions } from './consumer-protocol.ts'
import type { ClassicMembers } from './members.ts'

/** The time allowed for a topic change to reach the broker from which the group leader fetches metadata. */
const METADATA_DELAY_MS = 2000
/**
 * How long to wait for a follow-up rebalance. Cooperative assignors leave some partitions unassigned in one rebalance
 * and assign them in the next.
 */
const FOLLOW_UP_MS = 30_000

/** The topics that the members subscribe to; null if they are not consumers, or a subscription cannot be decoded. */
type Subscribed = ReadonlySet<string> | null

interface Gap {
  readonly topic: string
  /** The topic's first unassigned partition. */
  readonly partition: number
}

/** The result of comparing an assignment with the subscribed topics. */
interface Comparison {
  readonly topicsHash: number
  readonly gaps: readonly Gap[]
  /** The latest version of the topic metadata for which this result is known to be valid. */
  version: number
  /** The time at which to start a rebalance for the unassigned partitions, or null if none is scheduled yet. */
  dueMs: number | null
}

/**
 * Finds partitions that a stable classic group subscribes to but has not assigned to any member.
 *
 * Normally the group leader notices that the topics have changed since it computed the assignment. But a leader that
 * restarted as a static member, or was appointed during a protocol conversion, never computed an assignment, so it
 * misses such changes.
 *
 * An assignor may omit partitions deliberately, so the coordinator requests only one rebalance per topic change and
 * then accepts the result.
 */
export class AssignmentCoverage {
  private readonly topics: TopicsView
  private readonly members: ClassicMembers
  private last: Comparison | null = null
  private requested: number | undefined

  constructor(topics: TopicsView, members: ClassicMembers) {
    this.topics = topics
    this.members = members
  }

  /**
   * The hash of the topic metadata at the time of the last rebalance request. It prevents a second request for the same
   * topic change. The hash is stored in the group's record, and cleared once all partitions are assigned.
   */
  get requestedHash(): number | undefined {
    return this.requested
  }

  restore(requestedHash: number | undefined): void {
    this.requested = requestedHash
  }

  /**
   * Checks the members' new assignments for unassigned partitions. Call this before writing the group's record, because
   * it may clear `requestedHash`.
   */
  assigned(subscribed: Subscribed, nowMs: number): void {
    this.last = null
    const comparison = this.compare(subscribed)
    if (comparison.gaps.length === 0) this.requested = undefined
    else comparison.dueMs = nowMs + FOLLOW_UP_MS
  }

  /**
   * Like `requestNow`, but first gives the members time to assign the partitions themselves, and requests only one
   * rebalance per topic change.
   */
  requestIfDue(subscribed: Subscribed, leader: TopicAccess, nowMs: number): string | null {
    const comparison = this.compare(subscribed)
    if (firstVisible(comparison.gaps, leader) === null) {
      this.requested = undefined
      comparison.dueMs = null
      return null
    }
    comparison.dueMs ??= nowMs + METADATA_DELAY_MS
    if (nowMs < comparison.dueMs || this.requested === comparison.topicsHash) return null
    return this.requestNow(subscribed, leader)
  }

  /**
   * Returns the reason to start a rebalance, or null if all partitions are assigned. Ignores topics for which `member`
   * lacks the Describe permission.
   */
  requestNow(subscribed: Subscribed, member: TopicAccess): string | null {
    const { gaps, topicsHash } = this.compare(subscribed)
    const gap = firstVisible(gaps, member)
    if (gap === null) return null
    this.requested = topicsHash
    return `${gap.topic} has no owner for partition ${gap.partition}`
  }

  /** Compares the assignments with the subscribed topics. The result is cached until a subscribed topic changes. */
  private compare(subscribed: Subscribed): Comparison {
    const { topics, last } = this
    const names = subscribed ?? []
    const isCurrent = last !== null && !this.mayHaveChanged(subscribed, last.version)
    const topicsHash = isCurrent ? last.topicsHash : new TopicSet(names, topics).hash()
    if (last?.topicsHash === topicsHash) {
      last.version = topics.version
      return last
    }
    const gaps = subscribed === null ? [] : this.findGaps(subscribed)
    this.last = { topicsHash, gaps, version: topics.version, dueMs: null }
    return this.last
  }

  private mayHaveChanged(subscribed: Subscribed, sinceVersion: number): boolean {
    if (subscribed === null || sinceVersion === this.topics.version) return false
    const changed = this.topics.changedSince(sinceVersion)
    return changed === null || [...changed].some((name) => subscribed.has(name))
  }

  /**
   * Finds topics with unassigned partitions. Returns an empty list if any member's assignment cannot be decoded,
   * because that member might own the missing partitions.
   */
  private findGaps(subscribed: ReadonlySet<string>): readonly Gap[] {
    const owned = new Map(Array.from(subscribed, (topic) => [topic, new Set<number>()]))
    for (const { assignment } of this.members) {
      const assigned = assignedPartitions(assignment)
      if (assigned === null) return []
      for (const { topic, partitions } of assigned) for (const partition of partitions) owned.get(topic)?.add(partition)
    }
    return [...owned].flatMap(([topic, partitions]) => {
      let partition = 0
      while (partitions.has(partition)) partition++
      return partition < (this.topics.byName(topic)?.partitions ?? 0) ? [{ topic, partition }] : []
    })
  }
}

/**
 * Returns the first unassigned partition of a topic that the member is authorized to describe. Other topics are
 * ignored, because a group leader cannot assign a topic that it cannot see.
 */
function firstVisible(gaps: readonly Gap[], { mayDescribe }: TopicAccess): Gap | null {
  return gaps.find(({ topic }) => mayDescribe?.(topic) ?? true) ?? null
}
