import { getOrInsert } from '@millrace/base'
import type { TopicAccess } from '../requests.ts'
import type { Member } from './member.ts'

/** How long the decisions for a member are cached at most, as in Kafka. */
const TTL_MS = 10 * 60_000

/** What one member may describe, as of its recent requests. */
interface MemberPermissions extends TopicAccess {
  readonly untilMs: number
  readonly decisions: Map<string, boolean>
  /** The list from which the member's hidden topics were last computed. */
  checked: readonly string[] | null
}

/**
 * Which topics the members of a group may describe. Each member has the permissions of its own principal. A new coordinator knows them only from the
 * member's next request; until then the member gets no topic that it could not get before.
 */
export class TopicPermissions {
  private readonly known = new Map<string, MemberPermissions>()
  /** A request came without permissions, so the cluster has no authorizer. */
  private isOpen = false
  /** Changes whenever a decision may have changed. */
  version = 0

  /** Takes the permissions from a request of the member. Returns true if they must be evaluated again. */
  update(memberId: string, { mayDescribe, aclVersion }: TopicAccess, nowMs: number): boolean {
    const before = this.known.get(memberId)
    if (before !== undefined && nowMs < before.untilMs && before.aclVersion === aclVersion) return false
    this.known.set(memberId, { mayDescribe, aclVersion, untilMs: nowMs + TTL_MS, decisions: new Map(), checked: null })
    if (this.isOpen && mayDescribe === undefined) return false
    this.isOpen = mayDescribe === undefined
    this.version++
    return true
  }

  /** The member has left, or joins again, possibly as another principal. */
  forget(memberId: string): void {
    if (this.known.delete(memberId) && !this.isOpen) this.version++
  }

  /** Whether the member may describe a topic. `offered` are the topics that its subscription had when its hidden topics were stored. */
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

  /** Those of `topics` that the member may not describe. Returns its stored list if that is still right. */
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
