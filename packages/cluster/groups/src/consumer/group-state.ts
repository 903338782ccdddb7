import { unreachable } from '@millrace/base'
import type { Assignment } from '../assignors/assignment.ts'
import type { RecordNamed } from '../records/kinds.ts'
import type { GroupState } from '../shard-interface.ts'
import { PartitionOwners } from './partition-owners.ts'
import type { OnOwnerChange } from './partition-owners.ts'
import { ownedPartitions } from './owned-partitions.ts'
import { Member } from './member.ts'
import type { MemberFacts } from './member.ts'
import { NO_ASSIGNMENT } from './reconciliation.ts'
import type { Current } from './reconciliation.ts'

/** The record types of a consumer group. */
export type ConsumerRecord = RecordNamed<
  | 'consumerGroup'
  | 'consumerPartitions'
  | 'consumerMember'
  | 'targetMetadata'
  | 'targetMember'
  | 'currentAssignment'
  | 'regularExpression'
>

/**
 * The durable state of a consumer group and the indexes derived from it. It changes only through records, whether they
 * are new or replayed from the log.
 */
export class ConsumerGroupState {
  /** Increases whenever the assignment may have to change; 0 when the group does not exist. */
  epoch = 0
  /** A hash of the subscribed topics at this epoch. */
  metadataHash = 0
  /** When the group lost its last member; -1 while it has members, or when this is unknown. */
  emptyMs = -1
  /** The epoch of the target assignment. */
  targetEpoch = 0
  /** When the target assignment was computed; 0 when this is unknown. */
  targetMs = 0
  readonly members = new Map<string, Member>()
  /** Member ids of static members, by instance id. */
  readonly statics = new Map<string, string>()
  readonly targets = new Map<string, Assignment>()
  /** The topics that each regular expression matched when it was last evaluated. */
  readonly regexes = new Map<string, readonly string[]>()
  readonly owners: PartitionOwners
  readonly topicNames = new NameCounts()
  readonly patterns = new NameCounts()
  readonly assignorVotes = new NameCounts()
  /** How many classic members support each protocol. */
  readonly classicProtocols = new NameCounts()
  /** How many members use the classic protocol. */
  classics = 0

  constructor(onOwnerChange: OnOwnerChange) {
    this.owners = new PartitionOwners(onOwnerChange)
  }

  /** False when the log has no records of the group (any more). */
  get exists(): boolean {
    return this.epoch !== 0 || this.members.size > 0
  }

  /** How many members use the consumer protocol. */
  get consumers(): number {
    return this.members.size - this.classics
  }

  /** Whether all classic members support one of these protocols. What `changing` supports does not count. */
  supportsOneOf(protocols: readonly string[], changing: Member | null): boolean {
    const own = changing?.facts.classic ?? null
    const others = this.classics - (own === null ? 0 : 1)
    const supports = (name: string): number => (own?.protocols.some((one) => one.name === name) === true ? 1 : 0)
    return protocols.some((name) => this.classicProtocols.of(name) - supports(name) === others)
  }

  state(): GroupState {
    if (this.members.size === 0) return 'Empty'
    if (this.epoch > this.targetEpoch) return 'Assigning'
    for (const member of this.members.values()) if (!member.isSettled(this.targetEpoch)) return 'Reconciling'
    return 'Stable'
  }

  replay(record: ConsumerRecord): void {
    switch (record.name) {
      case 'consumerGroup':
        this.epoch = record.value?.epoch ?? 0
        this.metadataHash = record.value?.metadataHash ?? 0
        this.emptyMs = record.value?.emptyMs ?? -1
        return
      case 'targetMetadata':
        this.targetEpoch = record.value?.epoch ?? 0
        this.targetMs = record.value?.assignedMs ?? 0
        return
      case 'consumerMember':
        if (record.value === null) this.removeMember(record.key.memberId)
        else this.setFacts(record.key.memberId, { ...record.value, topicRegex: record.value.topicRegex ?? '' })
        return
      case 'targetMember':
        this.setTarget(record)
        return
      case 'currentAssignment':
        this.setCurrent(record)
        return
      case 'regularExpression':
        if (record.value === null) this.regexes.delete(record.key.regex)
        else this.regexes.set(record.key.regex, record.value.topics)
        return
      case 'consumerPartitions':
        return
      default:
        unreachable(record, 'record of a consumer group')
    }
  }

  private setFacts(memberId: string, facts: MemberFacts): void {
    const member = this.memberOf(memberId)
    this.forgetFacts(member)
    member.facts = facts
    if (facts.instanceId !== null) this.statics.set(facts.instanceId, memberId)
    for (const name of facts.topicNames) this.topicNames.add(name)
    if (facts.topicRegex !== '') this.patterns.add(facts.topicRegex)
    if (facts.serverAssignor !== null) this.assignorVotes.add(facts.serverAssignor)
    if (facts.classic === null) return
    this.classics++
    for (const name of namesOf(facts.classic.protocols)) this.classicProtocols.add(name)
  }

  private forgetFacts({ memberId, facts }: Member): void {
    if (facts.instanceId !== null && this.statics.get(facts.instanceId) === memberId)
      this.statics.delete(facts.instanceId)
    for (const name of facts.topicNames) this.topicNames.remove(name)
    if (facts.topicRegex !== '') this.patterns.remove(facts.topicRegex)
    if (facts.serverAssignor !== null) this.assignorVotes.remove(facts.serverAssignor)
    if (facts.classic === null) return
    this.classics--
    for (const name of namesOf(facts.classic.protocols)) this.classicProtocols.remove(name)
  }

  private removeMember(memberId: string): void {
    const member = this.members.get(memberId)
    if (member === undefined) return
    this.changeCurrent(member, NO_ASSIGNMENT)
    this.forgetFacts(member)
    this.members.delete(memberId)
  }

  private setTarget({ key, value }: RecordNamed<'targetMember'>): void {
    if (value === null) this.targets.delete(key.memberId)
    else this.targets.set(key.memberId, new Map(value.topics.map(({ topicId, partitions }) => [topicId, partitions])))
  }

  private setCurrent({ key, value }: RecordNamed<'currentAssignment'>): void {
    if (value === null) {
      const member = this.members.get(key.memberId)
      if (member !== undefined) this.changeCurrent(member, NO_ASSIGNMENT)
      return
    }
    const { memberEpoch, previousEpoch, state } = value
    const assigned = ownedPartitions(value.assigned, memberEpoch)
    const revoking = ownedPartitions(value.revoking, memberEpoch)
    this.changeCurrent(this.memberOf(key.memberId), { memberEpoch, previousEpoch, state, assigned, revoking })
  }

  private changeCurrent(member: Member, current: Current): void {
    const before = member.current
    member.current = current
    this.owners.move(member.memberId, [before.assigned, before.revoking], [current.assigned, current.revoking])
  }

  private memberOf(memberId: string): Member {
    const known = this.members.get(memberId)
    if (known !== undefined) return known
    const member = new Member(memberId)
    this.members.set(memberId, member)
    return member
  }
}

function namesOf(protocols: readonly { readonly name: string }[]): Set<string> {
  return new Set(protocols.map(({ name }) => name))
}

/** Counts how many members use a name: a topic, a regular expression, an assignor or a protocol. */
class NameCounts {
  private readonly counts = new Map<string, number>()

  add(text: string): void {
    this.counts.set(text, this.of(text) + 1)
  }

  remove(text: string): void {
    const left = this.of(text) - 1
    if (left > 0) this.counts.set(text, left)
    else this.counts.delete(text)
  }

  /** How many different names there are. */
  get size(): number {
    return this.counts.size
  }

  of(text: string): number {
    return this.counts.get(text) ?? 0
  }

  texts(): Iterable<string> {
    return this.counts.keys()
  }
}
