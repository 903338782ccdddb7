import type { Random, Uuid } from '@millrace/base'
import { type Assignment, type Assignor, NO_PARTITIONS, sameAssignment } from '../assignors/assignment.ts'
import { range } from '../assignors/range.ts'
import { uniform } from '../assignors/uniform.ts'
import type { GroupDecisionBuilder, CallContext } from '../decision.ts'
import type { TopicNames } from '../regex/topic-names.ts'
import type { ConsumerTiming, GroupsConfig, TopicsView } from '../config.ts'
import type { TopicPartitions } from '../requests.ts'
import type { RebalanceCause, RebalanceReason } from '../shard-interface.ts'
import { currentRecord, memberTombstones, targetRecord } from './group-records.ts'
import { ConsumerGroupState } from './group-state.ts'
import { metadataBytes } from '../classic/member.ts'
import type { Member, MemberMetadata } from './member.ts'
import { sameMetadata, sameSubscription } from './member-metadata.ts'
import { reconcile } from './reconciliation.ts'
import type { CurrentAssignment } from './reconciliation.ts'
import { ConsumerRebalances } from './consumer-rebalances.ts'
import { Subscriptions } from './subscriptions.ts'

export interface ConsumerContext {
  readonly config: GroupsConfig
  readonly topics: TopicsView
  readonly random: Random
  /** The list of topic names, shared by all groups of a shard. */
  readonly names: TopicNames
}

type AssignorName = 'uniform' | 'range'

const ASSIGNORS: Readonly<Record<AssignorName, Assignor>> = { uniform, range }

/**
 * The initial group epoch. The first join raises it to 2. This numbering matches Kafka's, because tools compare group
 * epochs.
 */
const FIRST_EPOCH = 1
/**
 * The size limit for downgrading to a classic group, which stores all members in one record. A larger group stays a
 * consumer group.
 */
const MAX_CLASSIC_BYTES = 8 * 1024 * 1024

/** A member after a reconciliation step, and its assignment before the step. */
export interface Reconciled {
  readonly member: Member
  readonly before: CurrentAssignment
}

/** The metadata from a member's request, in either the classic or the consumer protocol. */
export interface MemberUpdate {
  readonly memberId: string
  readonly metadata: MemberMetadata
  /** True if the member was not in the group before. */
  readonly isNew: boolean
}

/**
 * Moves a consumer group from one assignment to the next. A change of members, subscriptions or topics bumps the group
 * epoch. The assignor then computes a target assignment for that epoch, and each request from a member moves that
 * member one step towards its target. This class does not depend on the protocol that a member uses.
 */
export class GroupReconciler {
  readonly groupId: string
  readonly context: ConsumerContext
  /** The state built from the group's records, including records that are not committed yet. */
  readonly replayed: ConsumerGroupState
  readonly subscriptions: Subscriptions
  readonly history = new ConsumerRebalances()
  /** A lower bound for the next time at which `tick` has something to do. */
  dueMs = Number.POSITIVE_INFINITY
  /**
   * True if the partitions of removed members were left unassigned, because the group is about to become a classic
   * group and will rebalance then.
   */
  private hasUnassigned = false

  constructor(context: ConsumerContext, groupId: string) {
    this.context = context
    this.groupId = groupId
    this.replayed = new ConsumerGroupState((topic, partition, before) =>
      this.history.ownerChanged(topic, partition, this.memberIdentity(before)),
    )
    this.subscriptions = new Subscriptions({ groupId, topics: context.topics, names: context.names }, this.replayed)
  }

  get times(): ConsumerTiming {
    const { consumer } = this.context.config
    return consumer.timesOf?.(this.groupId) ?? consumer
  }

  get assignor(): AssignorName {
    return preferredAssignor(this.replayed, this.context.config.consumer.assignors)
  }

  /** Whether only classic members are left and the group may become a classic one. */
  get becomesClassic(): boolean {
    const { members, consumers } = this.replayed
    const { maxSize, consumer } = this.context.config
    if (consumers > 0 || members.size === 0 || members.size > maxSize) return false
    if (consumer.migrationPolicy !== 'bidirectional' && consumer.migrationPolicy !== 'downgrade') return false
    let bytes = 0
    for (const { metadata } of members.values()) bytes += metadataBytes(metadata.classic?.protocols ?? [])
    return bytes <= MAX_CLASSIC_BYTES
  }

  /** Whether all partitions are assigned and every member has reached its target assignment. */
  get isStable(): boolean {
    return !this.hasUnassigned && this.replayed.state() === 'Stable'
  }

  // Members

  /** Transfers a static member's instance id and partitions from its old member id to the new one. */
  replace(oldId: string, newId: string, out: GroupDecisionBuilder): void {
    const old = this.replayed.members.get(oldId) as Member
    const target = this.replayed.targets.get(oldId)
    const { metadata } = old
    for (const record of memberTombstones(this.memberKey(oldId))) out.record(record)
    this.subscriptions.permissions.forget(oldId)
    out.record({ name: 'consumerMember', key: this.memberKey(newId), value: metadata })
    if (target !== undefined) out.record(targetRecord(this.memberKey(newId), target))
  }

  /**
   * Stores the metadata that a member sent. Triggers a new target assignment if the member's subscription, the assignor
   * or the topics have changed.
   */
  update({ memberId, metadata, isNew }: MemberUpdate, call: CallContext): void {
    const { nowMs, out } = call
    const before = this.replayed.members.get(memberId)?.metadata ?? null
    const assignorBefore = this.assignor
    if (before === null || !sameMetadata(before, metadata))
      out.record({ name: 'consumerMember', key: this.memberKey(memberId), value: metadata })
    const resubscribed = before === null || !sameSubscription(before, metadata)
    const otherAssignor = !isNew && this.assignor !== assignorBefore
    const who = { memberId, clientId: metadata.clientId }
    if (resubscribed && !isNew) this.recordCause({ reason: 'subscription-changed', ...who, detail: '' }, nowMs)
    if (otherAssignor) this.recordCause({ reason: 'assignor-changed', ...who, detail: this.assignor }, nowMs)
    if (resubscribed || otherAssignor) this.bumpGroupEpoch(call)
    else this.checkTopics(call)
    this.updateTargetAssignment(call)
  }

  remove(members: readonly Member[], reason: RebalanceReason, call: CallContext): void {
    for (const { memberId, metadata, leaveReason } of members) {
      this.recordCause({ reason, memberId, clientId: metadata.clientId, detail: leaveReason }, call.nowMs)
      for (const record of memberTombstones(this.memberKey(memberId))) call.out.record(record)
      this.subscriptions.permissions.forget(memberId)
    }
    // Do not bump the epoch before a downgrade, so that the remaining classic members can still commit.
    if (this.becomesClassic) {
      this.hasUnassigned = true
      return
    }
    this.bumpGroupEpoch(call)
    this.updateTargetAssignment(call)
    this.completeIfStable(call.nowMs, call.out)
  }

  recordCause(cause: RebalanceCause, nowMs: number): void {
    this.history.addCause(cause, nowMs)
  }

  // Epochs and assignments

  private checkTopics(call: CallContext): void {
    if (!this.subscriptions.needsRefresh(call.out)) return
    const { detail, hasOtherPermissions } = this.subscriptions.refresh(call.nowMs, call.out)
    const isSame = this.subscriptions.topics.hash() === this.replayed.metadataHash
    if (isSame && !hasOtherPermissions) return
    const why = isSame ? 'the permissions of a member have changed' : detail
    this.recordCause({ reason: 'partitions-changed', memberId: '', clientId: '', detail: why }, call.nowMs)
    this.recordEpoch(this.nextEpoch, call.out)
  }

  private bumpGroupEpoch({ nowMs, out }: CallContext): void {
    this.subscriptions.refresh(nowMs, out)
    this.recordEpoch(this.nextEpoch, out)
  }

  private get nextEpoch(): number {
    return Math.max(this.replayed.epoch, FIRST_EPOCH) + 1
  }

  recordEpoch(epoch: number, out: GroupDecisionBuilder): void {
    const metadataHash = this.subscriptions.topics.hash()
    const emptyMs = this.replayed.members.size === 0 ? out.dateMs : -1
    out.record({ name: 'consumerGroup', key: { groupId: this.groupId }, value: { epoch, metadataHash, emptyMs } })
  }

  /**
   * Computes the target assignment for the current epoch. If the previous assignment is too recent, the work is
   * deferred to `tick`, which handles all accumulated changes at once.
   */
  private updateTargetAssignment({ nowMs, out }: CallContext): void {
    const { replayed, groupId } = this
    if (replayed.epoch <= replayed.targetEpoch || replayed.members.size === 0) return
    const dueMs = this.assignmentDueMs
    if (nowMs < dueMs && nowMs >= replayed.targetMs && !this.hasHiddenTarget) {
      this.wakeAt(dueMs)
      return
    }
    for (const [memberId, target] of changedTargets(replayed, this.subscriptions, this.assignor))
      out.record(targetRecord(this.memberKey(memberId), target))
    out.record({ name: 'targetMetadata', key: { groupId }, value: { epoch: replayed.epoch, assignedMs: nowMs } })
    this.hasUnassigned = false
  }

  /**
   * Whether some member's target assignment includes a topic that the member is no longer authorized to describe. If
   * so, a new assignment is computed at once, without waiting for `assignmentIntervalMs`.
   */
  private get hasHiddenTarget(): boolean {
    for (const { memberId, metadata } of this.replayed.members.values())
      for (const name of metadata.hiddenTopics) {
        const id = this.subscriptions.topics.idOf(name)
        if (id !== null && (this.replayed.targets.get(memberId)?.get(id)?.length ?? 0) > 0) return true
      }
    return false
  }

  private get assignmentDueMs(): number {
    if (this.replayed.targetEpoch === 0) return 0
    return this.replayed.targetMs + this.times.assignmentIntervalMs
  }

  /**
   * Moves the member one step towards its target assignment. `owned` lists the partitions that the member reports
   * owning, or is null if they have not changed since its last report.
   */
  reconcileMember(member: Member, owned: readonly TopicPartitions[] | null, { nowMs, out }: CallContext): Reconciled {
    const { replayed } = this
    const before = member.current
    const goal = {
      epoch: replayed.targetEpoch,
      target: replayed.targets.get(member.memberId) ?? NO_PARTITIONS,
      isFree: (topic: Uuid, partition: number) => this.isFreeFor(member, topic, partition),
    }
    const current = reconcile(before, goal, owned)
    if (current !== before) {
      out.record(currentRecord(this.memberKey(member.memberId), current))
      this.completeIfStable(nowMs, out)
    }
    if (!member.isRevoking) member.revokeDueMs = Number.POSITIVE_INFINITY
    else if (current !== before) member.revokeDueMs = nowMs + member.metadata.rebalanceTimeoutMs
    this.restartSession(member, nowMs)
    if (this.subscriptions.isIncomplete) this.wakeAt(nowMs)
    return { member, before }
  }

  private isFreeFor(member: Member, topic: Uuid, partition: number): boolean {
    const owner = this.replayed.owners.of(topic, partition)
    return owner === null || owner === member.memberId
  }

  /** Whether other members still own partitions in this member's target assignment. */
  waitsForOthers(member: Member): boolean {
    for (const [topic, partitions] of this.replayed.targets.get(member.memberId) ?? NO_PARTITIONS)
      if (partitions.some((partition) => !this.isFreeFor(member, topic, partition))) return true
    return false
  }

  private completeIfStable(nowMs: number, out: GroupDecisionBuilder): void {
    if (!this.history.inProgress) return
    const state = this.replayed.state()
    if (state !== 'Stable' && state !== 'Empty') return
    const rebalance = this.history.finish(
      { groupId: this.groupId, generation: this.replayed.epoch, members: this.replayed.members.size, endedMs: nowMs },
      (topic, partition) => this.memberIdentity(this.replayed.owners.of(topic, partition)),
    )
    if (rebalance !== null) out.rebalanced(rebalance)
  }

  // Timeouts

  /** Starts all timeouts after the log was replayed. The topics may have changed in the meantime. */
  loaded(nowMs: number): void {
    for (const member of this.replayed.members.values()) this.restartTimers(member, nowMs)
    if (this.replayed.members.size > 0) this.dueMs = nowMs
  }

  restartTimers(member: Member, nowMs: number): void {
    member.restartTimers(nowMs)
    this.restartSession(member, nowMs)
  }

  restartSession(member: Member, nowMs: number): void {
    member.sessionDueMs = nowMs + member.sessionTimeoutMs(this.times.sessionTimeoutMs)
    this.wakeAt(member.dueMs)
  }

  wakeAt(atMs: number): void {
    this.dueMs = Math.min(this.dueMs, atMs)
  }

  /**
   * Removes members whose session or rebalance timeout has expired, checks for changed topics, and computes a postponed
   * assignment.
   */
  tick(call: CallContext): void {
    const silent: Member[] = []
    const stuck: Member[] = []
    for (const member of this.replayed.members.values()) {
      if (member.sessionDueMs <= call.nowMs) silent.push(member)
      else if (member.dueMs <= call.nowMs) stuck.push(member)
    }
    if (silent.length > 0) this.remove(silent, 'session-timeout', call)
    if (stuck.length > 0) this.remove(stuck, 'rebalance-timeout', call)
    this.topicsChanged(call)
  }

  /** Updates the assignment if the subscribed topics have changed. Does not expire any sessions. */
  topicsChanged(call: CallContext): void {
    this.dueMs = Number.POSITIVE_INFINITY
    if (this.replayed.members.size === 0 || this.becomesClassic) return
    this.checkTopics(call)
    this.updateTargetAssignment(call)
    this.completeIfStable(call.nowMs, call.out)
    for (const member of this.replayed.members.values()) this.wakeAt(member.dueMs)
    if (this.subscriptions.isIncomplete) this.wakeAt(call.nowMs)
  }

  memberKey(memberId: string): { readonly groupId: string; readonly memberId: string } {
    return { groupId: this.groupId, memberId }
  }

  private memberIdentity(memberId: string | null): string | null {
    return memberId === null ? null : (this.replayed.members.get(memberId)?.identity ?? memberId)
  }
}

/** The allowed assignor that most members ask for; the first allowed one when no member has a preference. */
function preferredAssignor(state: ConsumerGroupState, allowed: readonly AssignorName[]): AssignorName {
  let best = allowed[0] ?? 'uniform'
  for (const name of allowed) if (state.assignorVotes.of(name) > state.assignorVotes.of(best)) best = name
  return best
}

/** The target assignments that have changed, by member id. */
function changedTargets(
  state: ConsumerGroupState,
  subscriptions: Subscriptions,
  assignor: AssignorName,
): Map<string, Assignment> {
  const topics = subscriptions.topicsByMember(state.members.values())
  const members = [...state.members.values()].map(({ memberId, metadata }) => ({
    memberId,
    instanceId: metadata.instanceId,
    topics: topics.get(memberId) ?? new Set<string>(),
    previous: state.targets.get(memberId) ?? NO_PARTITIONS,
  }))
  const changed = new Map<string, Assignment>()
  for (const [memberId, target] of ASSIGNORS[assignor](members, subscriptions.topics.counts())) {
    const before = state.targets.get(memberId)
    if (before === undefined || !sameAssignment(before, target)) changed.set(memberId, target)
  }
  return changed
}
