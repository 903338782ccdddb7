import type { TopicsView } from '../config.ts'
import { TopicSet } from '../consumer/topic-set.ts'
import type { TopicAccess } from '../requests.ts'
import { assignedPartitions } from './consumer-protocol.ts'
import type { ClassicMembers } from './members.ts'

/** The time for a change of topics to reach the broker that the leader asks for metadata. */
const METADATA_DELAY_MS = 2000
/** The time for the members to assign what the leader has just left out, as cooperative assignors do in a second round. */
const FOLLOW_UP_MS = 30_000

/** The topics that the members subscribe to; null if they are not consumers, or a subscription cannot be decoded. */
type Subscribed = ReadonlySet<string> | null

interface Gap {
  readonly topic: string
  /** The first partition of the topic that no member has. */
  readonly partition: number
}

/** The result of comparing an assignment with the subscribed topics. */
interface Comparison {
  readonly topicsHash: number
  readonly gaps: readonly Gap[]
  /** The version of the cluster's topics up to which it is known to hold. */
  version: number
  /** When the gaps cause a rebalance; null until they are noticed. */
  dueMs: number | null
}

/**
 * Finds the subscribed partitions that no member of a stable classic group has. The protocol leaves that to the leader,
 * which watches for changes since it assigned. A leader that has restarted as a static member, or was appointed in a
 * conversion, has not assigned and misses them.
 *
 * An assignor may leave partitions out on purpose, so the coordinator requests one rebalance for each state of the
 * topics and then accepts the result.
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

  /** The hash of the topics for which a rebalance was requested, until their partitions are assigned. It is part of the group's record. */
  get requestedHash(): number | undefined {
    return this.requested
  }

  restore(requestedHash: number | undefined): void {
    this.requested = requestedHash
  }

  /** Call this when the members have new assignments, before they are written. */
  assigned(subscribed: Subscribed, nowMs: number): void {
    this.last = null
    const comparison = this.compare(subscribed)
    if (comparison.gaps.length === 0) this.requested = undefined
    else comparison.dueMs = nowMs + FOLLOW_UP_MS
  }

  /** Like `requestNow`, but only once, and after the members have had time to close the gap themselves. */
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

  /** Returns why the caller must start a rebalance; null if the topics that this member may describe are covered. */
  requestNow(subscribed: Subscribed, member: TopicAccess): string | null {
    const { gaps, topicsHash } = this.compare(subscribed)
    const gap = firstVisible(gaps, member)
    if (gap === null) return null
    this.requested = topicsHash
    return `${gap.topic} has no owner for partition ${gap.partition}`
  }

  /** Decodes the assignments again only if a subscribed topic has changed. */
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

  /** An assignment that cannot be decoded may have any partition. */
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

/** A leader cannot assign a topic that it may not describe. */
function firstVisible(gaps: readonly Gap[], { mayDescribe }: TopicAccess): Gap | null {
  return gaps.find(({ topic }) => mayDescribe?.(topic) ?? true) ?? null
}
