import { getOrInsert } from '@millrace/base'
import type { TopicAccess } from '../requests.ts'
import type { Member } from './member.ts'

/** The maximum time to cache a member's authorization decisions, as in Kafka. */
const TTL_MS = 10 * 60_000

/** The topics that a member is authorized to describe, based on its recent requests. */
interface MemberPermissions extends TopicAccess {
  readonly untilMs: number
  readonly decisions: Map<string, boolean>
  /** The topic list that was last passed to `hiddenAmong` for this member, or null before the first call. */
  checked: readonly string[] | null
}

/**
 * Tracks which topics each member's principal is authorized to describe. A new coordinator learns this only from the
 * member's next request. Until then, the member is limited to the topics that it was allowed before.
 */
export class TopicPermissions {
  private readonly known = new Map<string, MemberPermissions>()
  /** True if the cluster has no authorizer. This becomes known when a request arrives without `mayDescribe`. */
  private isOpen = false
  /** A counter that increases whenever an authorization decision may have changed. */
  version = 0

  /**
   * Stores the permissions that came with a member's request. Returns true if the caller must check again which topics
   * the member may describe.
   */
  update(memberId: string, { mayDescribe, aclVersion }: TopicAccess, nowMs: number): boolean {
    const before = this.known.get(memberId)
    if (before !== undefined && nowMs < before.untilMs && before.aclVersion === aclVersion) return false
    this.known.set(memberId, { mayDescribe, aclVersion, untilMs: nowMs + TTL_MS, decisions: new Map(), checked: null })
    if (this.isOpen && mayDescribe === undefined) return false
    this.isOpen = mayDescribe === undefined
    this.version++
    return true
  }

  /** Drops a member's cached permissions when it leaves or rejoins, because its principal may change. */
  forget(memberId: string): void {
    if (this.known.delete(memberId) && !this.isOpen) this.version++
  }

  /**
   * Returns a predicate for the topics that the member may describe. While the member's permissions are unknown, the
   * predicate accepts only topics that were already allowed: those in `offered` (the previous matches) and not in the
   * member's `hiddenTopics`.
   */
  of({ memberId, metadata }: Member, offered: ReadonlySet<string>): (topic: string) => boolean {
    const known = this.known.get(memberId)
    if (known === undefined && !this.isOpen) {
      const hidden = new Set(metadata.hiddenTopics)
      return (topic) => offered.has(topic) && !hidden.has(topic)
    }
    if (known?.mayDescribe === undefined) return () => true
    const { mayDescribe, decisions } = known
    return (topic) => {
      return getOrInsert(decisions, topic, () => mayDescribe(topic))
    }
  }

  /**
   * Returns the subset of `topics` that the member may not describe. If the result equals the member's stored
   * `hiddenTopics`, returns that same array.
   */
  hiddenAmong(topics: readonly string[], member: Member, offered: ReadonlySet<string>): readonly string[] {
    const stored = member.metadata.hiddenTopics
    const known = this.known.get(member.memberId)
    if (known?.checked === topics) return stored
    if (known !== undefined) known.checked = topics
    const mayDescribe = this.of(member, offered)
    const hidden = topics.filter((topic) => !mayDescribe(topic))
    return hidden.length === stored.length && hidden.every((name, at) => name === stored[at]) ? stored : hidden
  }
}
