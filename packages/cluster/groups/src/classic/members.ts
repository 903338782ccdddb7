import { assert, ErrorCode } from '@millrace/base'
import { subscribedTopics } from './consumer-protocol.ts'
import type { ClassicMember, JoinParams } from './member.ts'

/** The members of a classic group, their leader, and the protocols that they have in common. */
export class ClassicMembers {
  private readonly members = new Map<string, ClassicMember>()
  /** Member ids of static members, by instance id. */
  private readonly staticMembers = new Map<string, string>()
  /** How many members support each protocol. */
  private readonly protocolCounts = new Map<string, number>()
  /** The leader's member id, or null if the group has no members. */
  leader: string | null = null

  get size(): number {
    return this.members.size
  }

  [Symbol.iterator](): IterableIterator<ClassicMember> {
    return this.members.values()
  }

  get(memberId: string): ClassicMember | null {
    return this.members.get(memberId) ?? null
  }

  get hasStatic(): boolean {
    return this.staticMembers.size > 0
  }

  staticMemberId(groupInstanceId: string): string | null {
    return this.staticMembers.get(groupInstanceId) ?? null
  }

  /**
   * Checks that the member is in the group and, for a static member, that the instance id is registered to this member
   * id.
   */
  check(memberId: string, groupInstanceId: string | null): ErrorCode {
    if (groupInstanceId !== null) {
      const known = this.staticMemberId(groupInstanceId)
      if (known !== null && known !== memberId) return ErrorCode.FENCED_INSTANCE_ID
      if (known === null) return ErrorCode.UNKNOWN_MEMBER_ID
    }
    return this.members.has(memberId) ? ErrorCode.NONE : ErrorCode.UNKNOWN_MEMBER_ID
  }

  /** How many members wait for the response to a JoinGroup. */
  get joined(): number {
    let joined = 0
    for (const member of this.members.values()) if (member.join !== null) joined++
    return joined
  }

  get rebalanceTimeoutMs(): number {
    let longest = 0
    for (const { joinParams } of this.members.values()) longest = Math.max(longest, joinParams.rebalanceTimeoutMs)
    return longest
  }

  add(member: ClassicMember): void {
    this.members.set(member.memberId, member)
    if (member.groupInstanceId !== null) this.staticMembers.set(member.groupInstanceId, member.memberId)
    this.count(member, 1)
    this.leader ??= member.memberId
  }

  remove(member: ClassicMember): void {
    const { memberId, groupInstanceId } = member
    if (!this.members.delete(memberId)) return
    if (groupInstanceId !== null && this.staticMembers.get(groupInstanceId) === memberId)
      this.staticMembers.delete(groupInstanceId)
    this.count(member, -1)
    if (this.leader === memberId) this.leader = this.members.keys().next().value ?? null
  }

  /** Replaces a member; the new one becomes leader if the old one was. */
  replace(old: ClassicMember, by: ClassicMember): void {
    const led = this.leader === old.memberId
    this.remove(old)
    this.add(by)
    if (led) this.leader = by.memberId
  }

  clear(): void {
    this.members.clear()
    this.staticMembers.clear()
    this.protocolCounts.clear()
    this.leader = null
  }

  setJoinParams(member: ClassicMember, joinParams: JoinParams): void {
    this.count(member, -1)
    member.joinParams = joinParams
    this.count(member, 1)
  }

  /** Whether at least one of these protocols is supported by every member except `changing`. */
  supportsOneOf(names: readonly string[], changing: ClassicMember | null): boolean {
    const others = this.members.size - (changing === null ? 0 : 1)
    const own = (name: string): number => (changing?.supports(name) === true ? 1 : 0)
    return names.some((name) => (this.protocolCounts.get(name) ?? 0) - own(name) === others)
  }

  /** The protocol that most members prefer, among those that all members support. The first one wins a tie. */
  selectProtocol(): string | null {
    const candidates = new Set<string>()
    for (const [name, count] of this.protocolCounts) if (count === this.members.size) candidates.add(name)
    const votes = new Map<string, number>()
    for (const member of this.members.values()) {
      const vote = member.vote(candidates)
      if (vote !== null) votes.set(vote, (votes.get(vote) ?? 0) + 1)
    }
    let elected: string | null = null
    for (const [name, count] of votes) if (elected === null || count > (votes.get(elected) ?? 0)) elected = name
    return elected
  }

  /**
   * Makes sure that the leader is a member that has joined the current rebalance, electing a new leader if necessary.
   * Returns false if no member has joined.
   */
  electJoinedLeader(): boolean {
    if (this.leader === null) return false
    if (this.get(this.leader)?.join !== null) return true
    for (const member of this.members.values()) {
      if (member.join === null) continue
      this.leader = member.memberId
      return true
    }
    return false
  }

  /** The union of all members' subscribed topics, or null if a subscription cannot be decoded. */
  topics(protocol: string | null): ReadonlySet<string> | null {
    const topics = new Set<string>()
    for (const member of this.members.values()) {
      const subscribed = subscribedTopics(member.metadata(protocol))
      if (subscribed === null) return null
      for (const topic of subscribed) topics.add(topic)
    }
    return topics
  }

  checkInvariants(): void {
    assert(this.leader === null ? this.size === 0 : this.members.has(this.leader), 'the group leader is not a member')
    assert(this.size === 0 || this.selectProtocol() !== null, 'the members have no protocol in common')
    for (const { memberId, groupInstanceId } of this)
      assert(this.check(memberId, groupInstanceId) === ErrorCode.NONE, 'a fenced static member is still in its group')
    for (const memberId of this.staticMembers.values())
      assert(this.members.has(memberId), 'an instance id belongs to a member that has left')
  }

  private count({ joinParams }: ClassicMember, by: 1 | -1): void {
    for (const name of new Set(joinParams.protocols.map((protocol) => protocol.name))) {
      const count = (this.protocolCounts.get(name) ?? 0) + by
      if (count === 0) this.protocolCounts.delete(name)
      else this.protocolCounts.set(name, count)
    }
  }
}
