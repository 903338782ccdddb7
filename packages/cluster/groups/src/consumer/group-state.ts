import { assert, getOrInsert, unreachable } from '@millrace/base'
import type { Assignment } from '../assignors/assignment.ts'
import type { RecordNamed } from '../records/kinds.ts'
import type { GroupState } from '../shard-interface.ts'
import { PartitionOwners } from './partition-owners.ts'
import type { OnOwnerChange } from './partition-owners.ts'
import { ownedPartitions } from './owned-partitions.ts'
import { Member } from './member.ts'
import type { MemberMetadata } from './member.ts'
import { NO_ASSIGNMENT } from './reconciliation.ts'
import type { CurrentAssignment } from './reconciliation.ts'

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
 * The replayed state of a consumer group and the indexes derived from it. It changes only through records, whether they
 * are new or replayed from the log.
 */
export class ConsumerGroupState {
  /**
   * The group epoch, which increases whenever the assignment may have to change. It is 0 if the group does not exist.
   */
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
  readonly staticMembers = new Map<string, string>()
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

  /** Whether the log currently holds any records for this group. */
  get exists(): boolean {
    return this.epoch !== 0 || this.members.size > 0
  }

  /** How many members use the consumer protocol. */
  get consumers(): number {
    return this.members.size - this.classics
  }

  /** Whether at least one of these protocols is supported by every classic member except `changing`. */
  supportsOneOf(protocols: readonly string[], changing: Member | null): boolean {
    const own = changing?.metadata.classic ?? null
    const others = this.classics - (own === null ? 0 : 1)
    const supports = (name: string): number =>
      own?.protocols.some((protocol) => protocol.name === name) === true ? 1 : 0
    return protocols.some((name) => this.classicProtocols.of(name) - supports(name) === others)
  }

  state(): GroupState {
    if (this.members.size === 0) return 'Empty'
    if (this.epoch > this.targetEpoch) return 'Assigning'
    for (const member of this.members.values()) if (!member.isReconciledTo(this.targetEpoch)) return 'Reconciling'
    return 'Stable'
  }

  checkInvariants(): void {
    assert(this.targetEpoch <= this.epoch, 'the target assignment is ahead of the group epoch')
    let owned = 0
    let classics = 0
    for (const { memberId, identity, metadata, current, isRevoking, isClassic } of this.members.values()) {
      assert(current.memberEpoch <= this.targetEpoch, 'a member is ahead of the target assignment')
      assert(isRevoking === current.revoking.size > 0, 'the state of a member does not match what it must revoke')
      assert(metadata.instanceId === null || this.staticMembers.get(identity) === memberId, 'an instance id is shared')
      if (isClassic) classics++
      for (const [topic, partitions] of [...current.assigned, ...current.revoking]) {
        owned += partitions.size
        for (const partition of partitions.keys())
          assert(this.owners.of(topic, partition) === memberId, 'a partition has two owners')
      }
    }
    assert(owned === this.owners.size, 'a partition that no member holds is not free')
    assert(classics === this.classics, 'the count of classic members is wrong')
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
        else this.setMetadata(record.key.memberId, { ...record.value, topicRegex: record.value.topicRegex ?? '' })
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

  private setMetadata(memberId: string, metadata: MemberMetadata): void {
    const member = this.getOrCreateMember(memberId)
    this.unindexMetadata(member)
    member.metadata = metadata
    if (metadata.instanceId !== null) this.staticMembers.set(metadata.instanceId, memberId)
    for (const name of metadata.topicNames) this.topicNames.add(name)
    if (metadata.topicRegex !== '') this.patterns.add(metadata.topicRegex)
    if (metadata.serverAssignor !== null) this.assignorVotes.add(metadata.serverAssignor)
    if (metadata.classic === null) return
    this.classics++
    for (const name of protocolNames(metadata.classic.protocols)) this.classicProtocols.add(name)
  }

  private unindexMetadata({ memberId, metadata }: Member): void {
    if (metadata.instanceId !== null && this.staticMembers.get(metadata.instanceId) === memberId)
      this.staticMembers.delete(metadata.instanceId)
    for (const name of metadata.topicNames) this.topicNames.remove(name)
    if (metadata.topicRegex !== '') this.patterns.remove(metadata.topicRegex)
    if (metadata.serverAssignor !== null) this.assignorVotes.remove(metadata.serverAssignor)
    if (metadata.classic === null) return
    this.classics--
    for (const name of protocolNames(metadata.classic.protocols)) this.classicProtocols.remove(name)
  }

  private removeMember(memberId: string): void {
    const member = this.members.get(memberId)
    if (member === undefined) return
    this.changeCurrent(member, NO_ASSIGNMENT)
    this.unindexMetadata(member)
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
    this.changeCurrent(this.getOrCreateMember(key.memberId), { memberEpoch, previousEpoch, state, assigned, revoking })
  }

  private changeCurrent(member: Member, current: CurrentAssignment): void {
    const before = member.current
    member.current = current
    this.owners.move(member.memberId, [before.assigned, before.revoking], [current.assigned, current.revoking])
  }

  private getOrCreateMember(memberId: string): Member {
    return getOrInsert(this.members, memberId, () => new Member(memberId))
  }
}

function protocolNames(protocols: readonly { readonly name: string }[]): Set<string> {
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

  /** The number of distinct names. */
  get size(): number {
    return this.counts.size
  }

  of(text: string): number {
    return this.counts.get(text) ?? 0
  }

  names(): Iterable<string> {
    return this.counts.keys()
  }
}
