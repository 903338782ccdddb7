import { getOrInsert, type Random, sum } from '@millrace/base'
import { describeClassicMembers } from './classic/description.ts'
import { ClassicGroup } from './classic/group.ts'
import { ConsumerGroup } from './consumer/group.ts'
import { emptyGroupBytes, Footprint } from './footprint.ts'
import { GroupOffsets, matchesTopicId } from './offsets/group-offsets.ts'
import { PendingOffsets } from './offsets/pending-offsets.ts'
import type { GroupRecord, RecordNamed } from './records/kinds.ts'
import { TopicNames } from './regex/topic-names.ts'
import type { GroupsConfig, TopicsView } from './config.ts'
import type { NamedPartitions } from './requests.ts'
import { partitionsWithState, describeShareMembers } from './share/description.ts'
import { ShareGroup } from './share/group.ts'
import { isShareRecord, type ShareRecord } from './share/group-state.ts'
import type {
  CommittedOffset,
  GroupMemberView,
  GroupState,
  GroupView,
  Rebalance,
  ReportedFailure,
} from './shard-interface.ts'

/** The types of groups that commit offsets. */
export type OffsetGroup = ClassicGroup | ConsumerGroup
export type Group = OffsetGroup | ShareGroup

export interface GroupsContext {
  readonly config: GroupsConfig
  readonly topics: TopicsView
  readonly random: Random
}

/**
 * The groups of a shard and their committed offsets. Offsets are stored separately, because they survive a change of
 * group type. A group exists for every group id with committed or pending offsets, even if no member ever joined.
 */
export class GroupRegistry {
  readonly context: GroupsContext
  readonly pending = new PendingOffsets()
  private readonly names: TopicNames
  private readonly groups = new Map<string, Group>()
  private readonly offsets = new Map<string, GroupOffsets>()
  private readonly footprints = new Map<string, Footprint>()
  private bytes = 0

  constructor(context: GroupsContext) {
    this.context = context
    this.names = new TopicNames(context.topics)
  }

  get size(): number {
    return this.groups.size
  }

  get stateBytes(): number {
    return this.bytes + this.pending.bytes
  }

  heldBytes(groupId: string): number {
    const parts = [this.footprints.get(groupId), this.offsets.get(groupId)]
    // Pending offsets are not measured by group, so their total is the bound.
    const bytes = groupBytes(this.get(groupId)) + (this.pending.hasGroup(groupId) ? this.pending.bytes : 0)
    return bytes + sum(parts.map((part) => (part === undefined ? 0 : part.bytes + part.vacatedBytes)))
  }

  vacatedBytes(groupId: string): number {
    return this.footprints.get(groupId)?.vacatedBytes ?? 0
  }

  /** Updates `stateBytes`. Call this when the members of a group may have changed. */
  measure(groupId: string): void {
    const group = this.groups.get(groupId)
    if (group === undefined) return
    const footprint = getOrInsert(this.footprints, group.groupId, () => new Footprint())
    this.bytes -= footprint.bytes
    footprint.changed(group)
    this.bytes += footprint.bytes
  }

  get(groupId: string): Group | null {
    return this.groups.get(groupId) ?? null
  }

  /** Returns the classic or consumer group with this id, or null if it is missing or is a share group. */
  offsetGroup(groupId: string): OffsetGroup | null {
    const group = this.get(groupId)
    return group?.type === 'share' ? null : group
  }

  isShareGroup(groupId: string): boolean {
    return this.get(groupId)?.type === 'share'
  }

  ids(): Iterable<string> {
    return this.groups.keys()
  }

  [Symbol.iterator](): IterableIterator<Group> {
    return this.groups.values()
  }

  offsetsOf(groupId: string): GroupOffsets | null {
    return this.offsets.get(groupId) ?? null
  }

  /** Whether the group has committed offsets, or an open transaction may commit some. */
  hasOffsets(groupId: string): boolean {
    return this.offsets.has(groupId) || this.pending.hasGroup(groupId)
  }

  /** Whether an open transaction may change the offset of a partition. */
  isUnstable(groupId: string, topic: string, partition: number): boolean {
    const { topics } = this.context
    return this.pending.at(groupId, topic, partition).some(({ topicId }) => matchesTopicId(topics, topic, topicId))
  }

  /** The committed offsets, by group id. */
  allOffsets(): Iterable<readonly [groupId: string, offsets: GroupOffsets]> {
    return this.offsets
  }

  newClassic(groupId: string): ClassicGroup {
    return new ClassicGroup(this.context.config, this.context.topics, groupId)
  }

  newConsumer(groupId: string): ConsumerGroup {
    return new ConsumerGroup({ ...this.context, names: this.names }, groupId)
  }

  /** Replaces the group with the same id. */
  put(group: Group): void {
    this.bytes += groupBytes(group) - groupBytes(this.get(group.groupId))
    this.groups.set(group.groupId, group)
  }

  view(groupId: string): GroupView | null {
    const group = this.groups.get(groupId)
    return group === undefined ? null : new View(group, this.offsets.get(groupId) ?? null, this.pending)
  }

  /** Removes the group if it has no members, records or offsets. Returns whether the group still exists. */
  prune(groupId: string): boolean {
    const group = this.groups.get(groupId)
    if (group === undefined) return false
    const isGone = group.type === 'classic' ? group.isRemovable : !group.exists
    if (!isGone) return true
    const hasOffsets = this.hasOffsets(groupId)
    if (hasOffsets && group.type !== 'classic') this.put(this.newClassic(groupId))
    else if (!hasOffsets) this.remove(groupId)
    return hasOffsets
  }

  /** Applies one record. Durable state changes only here. */
  apply(record: GroupRecord): void {
    if (record.name === 'offsetCommit') {
      this.pending.overridden(record)
      return this.storeOffset(record)
    }
    if (record.name === 'groupMetadata') return this.applyClassic(record)
    if (isShareRecord(record)) return this.applyShare(record)
    const { groupId } = record.key
    const group = this.groups.get(groupId)
    if (group?.type === 'consumer') return group.replay(record)
    // Ignore a tombstone for a group that does not exist.
    if (record.value === null) return
    const created = this.newConsumer(groupId)
    this.put(created)
    created.replay(record)
  }

  /** Keeps an offset until the transaction of its producer completes. */
  addPending(producerId: number, record: RecordNamed<'offsetCommit'>): void {
    this.pending.add(producerId, record)
    this.ensure(record.key.groupId)
  }

  /** Applies or discards the offsets of a producer's finished transaction, and returns the affected groups. */
  endTransaction(producerId: number, commit: boolean): readonly string[] {
    const groupIds = [...this.pending.affectedGroups(producerId)]
    for (const record of this.pending.end(producerId, commit)) this.storeOffset(record)
    return groupIds
  }

  private storeOffset(record: RecordNamed<'offsetCommit'>): void {
    const { groupId } = record.key
    let offsets = this.offsets.get(groupId)
    if (offsets === undefined) {
      if (record.value === null) return
      offsets = new GroupOffsets(this.context.topics)
      this.offsets.set(groupId, offsets)
    }
    this.bytes -= offsets.bytes
    offsets.replay(record)
    this.bytes += offsets.bytes
    if (offsets.isEmpty) this.offsets.delete(groupId)
    else this.ensure(groupId)
  }

  private remove(groupId: string): void {
    this.bytes -= groupBytes(this.get(groupId)) + (this.footprints.get(groupId)?.bytes ?? 0)
    this.footprints.delete(groupId)
    this.groups.delete(groupId)
  }

  private ensure(groupId: string): void {
    if (!this.groups.has(groupId)) this.put(this.newClassic(groupId))
  }

  private applyShare(record: ShareRecord): void {
    const { groupId } = record.key
    const group = this.groups.get(groupId)
    if (group?.type === 'share') return group.replayed.replay(record)
    if (record.value === null) return
    const created = new ShareGroup(this.context, groupId)
    this.put(created)
    created.replayed.replay(record)
  }

  private applyClassic(record: GroupRecord & { name: 'groupMetadata' }): void {
    const { groupId } = record.key
    const group = this.groups.get(groupId)
    if (record.value !== null) {
      const classic = group?.type === 'classic' ? group : this.newClassic(groupId)
      this.put(classic)
      classic.replay(record)
    } else if (group?.type === 'classic') {
      this.remove(groupId)
      if (this.hasOffsets(groupId)) this.ensure(groupId)
    }
  }
}

function groupBytes(group: Group | null): number {
  return group === null ? 0 : emptyGroupBytes(group.type, group.groupId)
}

class View implements GroupView {
  readonly groupId: string
  private readonly group: Group
  private readonly committed: GroupOffsets | null
  private readonly pending: PendingOffsets

  constructor(group: Group, offsets: GroupOffsets | null, pending: PendingOffsets) {
    this.pending = pending
    this.groupId = group.groupId
    this.group = group
    this.committed = offsets
  }

  get type(): Group['type'] {
    return this.group.type
  }

  get state(): GroupState {
    return this.group.state
  }

  get protocolType(): string {
    return listedProtocolType(this.group)
  }

  get generation(): number {
    return this.group.generation
  }

  get memberBytes(): number {
    return this.group.memberBytes
  }

  get members(): number {
    return this.group.size
  }

  get failures(): readonly ReportedFailure[] {
    return this.group.failures
  }

  get rebalances(): readonly Rebalance[] {
    return this.group.rebalances
  }

  get offsetCount(): number {
    return this.committed?.count ?? 0
  }

  get isAbandoned(): boolean {
    const { group } = this
    if (group.state !== 'Empty' || this.protocolType === '') return false
    return group.type === 'share' || (this.committed?.lastCommitMs ?? -1) <= group.emptyMs
  }

  get idleSinceMs(): number | null {
    const { group } = this
    if (group.state !== 'Empty' || this.pending.hasGroup(this.groupId)) return null
    if (group.type === 'share') return group.replayed.targetMs
    if (group.type === 'classic' && group.pending.size > 0) return null
    const sinceMs = Math.max(group.emptyMs, this.committed?.lastCommitMs ?? -1)
    return sinceMs < 0 ? null : sinceMs
  }

  offsets(): Iterable<CommittedOffset> {
    return this.committed?.all() ?? []
  }

  offset(topic: string, partition: number): CommittedOffset | null {
    return this.committed?.get(topic, partition) ?? null
  }

  describeMembers(): Iterable<GroupMemberView> {
    if (this.group.type === 'share') return describeShareMembers(this.group)
    return this.group.type === 'classic' ? describeClassicMembers(this.group) : this.group.describeMembers()
  }

  sharePartitions(): readonly NamedPartitions[] {
    return this.group.type === 'share' ? partitionsWithState(this.group) : []
  }
}

/** The protocol type as ListGroups shows it. */
export function listedProtocolType(group: Group): string {
  return group.type === 'classic' ? group.protocolType : group.type
}
