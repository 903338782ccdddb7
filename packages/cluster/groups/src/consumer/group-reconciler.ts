import type { Random, Uuid } from '@millrace/base'
import { NO_PARTITIONS } from '../assignors/assignment.ts'
import type { GroupDecisionBuilder, Turn } from '../decision.ts'
import type { TopicNames } from '../regex/topic-names.ts'
import type { ConsumerTimes, GroupsConfig, TopicsView } from '../config.ts'
import type { TopicPartitions } from '../requests.ts'
import type { RebalanceCause, RebalanceReason } from '../shard-interface.ts'
import { currentRecord, memberTombstones, targetRecord } from './group-records.ts'
import { ConsumerGroupState } from './group-state.ts'
import { metadataBytes } from '../classic/member.ts'
import type { Member, MemberFacts } from './member.ts'
import { sameFacts, subscribesAlike } from './member-facts.ts'
import { reconcile } from './reconciliation.ts'
import type { Current } from './reconciliation.ts'
import { ConsumerRebalances } from './consumer-rebalances.ts'
import { Subscriptions } from './subscriptions.ts'
import { changedTargets, preferredAssignor } from './targets.ts'
import type { AssignorName } from './targets.ts'

export interface ConsumerContext {
  readonly config: GroupsConfig
  readonly topics: TopicsView
  readonly random: Random
  /** Shared by all groups of a shard. */
  readonly names: TopicNames
}

/** In Kafka a new group has epoch 2 after its first member has joined. Tools compare this number. */
const FIRST_EPOCH = 1
/**
 * The limit for a group that becomes classic: all its members must fit into one record. A larger group stays a consumer
 * group.
 */
const MAX_CLASSIC_BYTES = 8 * 1024 * 1024

/** A member after a reconciliation step, and its assignment before the step. */
export interface Reconciled {
  readonly member: Member
  readonly before: Current
}

/** What a member of either protocol sent about itself. */
export interface MemberUpdate {
  readonly memberId: string
  readonly facts: MemberFacts
  /** The member was not in the group before. */
  readonly isNew: boolean
}

/**
 * Moves a consumer group from one assignment to the next. A change of members, subscriptions or topics bumps the group
 * epoch. The assignor then computes a target assignment for that epoch, and each member reaches its target step by step
 * with its own requests. This class does not depend on the protocol that a member uses.
 */
export class GroupReconciler {
  readonly groupId: string
  readonly context: ConsumerContext
  readonly durable: ConsumerGroupState
  readonly subscriptions: Subscriptions
  readonly history = new ConsumerRebalances()
  /** A lower bound for the next time at which `tick` has something to do. */
  dueMs = Number.POSITIVE_INFINITY
  /**
   * Members were removed and their partitions not assigned to others, because the group becomes a classic one that
   * rebalances.
   */
  private hasUnassigned = false

  constructor(context: ConsumerContext, groupId: string) {
    this.context = context
    this.groupId = groupId
    this.durable = new ConsumerGroupState((topic, partition, before) =>
      this.history.ownerChanged(topic, partition, this.identityOf(before)),
    )
    this.subscriptions = new Subscriptions({ groupId, topics: context.topics, names: context.names }, this.durable)
  }

  get times(): ConsumerTimes {
    const { consumer } = this.context.config
    return consumer.timesOf?.(this.groupId) ?? consumer
  }

  get assignor(): AssignorName {
    return preferredAssignor(this.durable, this.context.config.consumer.assignors)
  }

  /** Whether only classic members are left and the group may become a classic one. */
  get becomesClassic(): boolean {
    const { members, consumers } = this.durable
    const { maxSize, consumer } = this.context.config
    if (consumers > 0 || members.size === 0 || members.size > maxSize) return false
    if (consumer.migrationPolicy !== 'bidirectional' && consumer.migrationPolicy !== 'downgrade') return false
    let bytes = 0
    for (const { facts } of members.values()) bytes += metadataBytes(facts.classic?.protocols ?? [])
    return bytes <= MAX_CLASSIC_BYTES
  }

  /** All partitions are assigned, and every member has reached its target. */
  get isStable(): boolean {
    return !this.hasUnassigned && this.durable.state() === 'Stable'
  }

  // Members

  /** A new process takes over the instance id and the partitions of the old one. */
  replace(oldId: string, newId: string, out: GroupDecisionBuilder): void {
    const old = this.durable.members.get(oldId) as Member
    const target = this.durable.targets.get(oldId)
    const { facts } = old
    for (const record of memberTombstones(this.keyOf(oldId))) out.record(record)
    this.subscriptions.permissions.forget(oldId)
    out.record({ name: 'consumerMember', key: this.keyOf(newId), value: facts })
    if (target !== undefined) out.record(targetRecord(this.keyOf(newId), target))
  }

  /**
   * Stores what a member sent. Starts a new assignment if its subscription, the assignor or the topics have changed.
   */
  update({ memberId, facts, isNew }: MemberUpdate, turn: Turn): void {
    const { nowMs, out } = turn
    const before = this.durable.members.get(memberId)?.facts ?? null
    const assignorBefore = this.assignor
    if (before === null || !sameFacts(before, facts))
      out.record({ name: 'consumerMember', key: this.keyOf(memberId), value: facts })
    const resubscribed = before === null || !subscribesAlike(before, facts)
    const otherAssignor = !isNew && this.assignor !== assignorBefore
    const who = { memberId, clientId: facts.clientId }
    if (resubscribed && !isNew) this.cause({ reason: 'subscription-changed', ...who, detail: '' }, nowMs)
    if (otherAssignor) this.cause({ reason: 'assignor-changed', ...who, detail: this.assignor }, nowMs)
    if (resubscribed || otherAssignor) this.startEpoch(turn)
    else this.checkTopics(turn)
    this.assign(turn)
  }

  remove(members: readonly Member[], reason: RebalanceReason, turn: Turn): void {
    for (const { memberId, facts } of members) {
      this.cause({ reason, memberId, clientId: facts.clientId, detail: '' }, turn.nowMs)
      for (const record of memberTombstones(this.keyOf(memberId))) turn.out.record(record)
      this.subscriptions.permissions.forget(memberId)
    }
    // The remaining classic members stay in this epoch, so they can still commit.
    if (this.becomesClassic) {
      this.hasUnassigned = true
      return
    }
    this.startEpoch(turn)
    this.assign(turn)
    this.completeIfStable(turn.nowMs, turn.out)
  }

  cause(cause: RebalanceCause, nowMs: number): void {
    this.history.addCause(cause, nowMs)
  }

  // Epochs and assignments

  private checkTopics(turn: Turn): void {
    if (!this.subscriptions.needsRefresh(turn.out)) return
    const { detail, hasOtherPermissions } = this.subscriptions.refresh(turn.nowMs, turn.out)
    const isSame = this.subscriptions.topics.hash() === this.durable.metadataHash
    if (isSame && !hasOtherPermissions) return
    const why = isSame ? 'the permissions of a member have changed' : detail
    this.cause({ reason: 'partitions-changed', memberId: '', clientId: '', detail: why }, turn.nowMs)
    this.recordEpoch(this.nextEpoch, turn.out)
  }

  private startEpoch({ nowMs, out }: Turn): void {
    this.subscriptions.refresh(nowMs, out)
    this.recordEpoch(this.nextEpoch, out)
  }

  private get nextEpoch(): number {
    return Math.max(this.durable.epoch, FIRST_EPOCH) + 1
  }

  recordEpoch(epoch: number, out: GroupDecisionBuilder): void {
    const metadataHash = this.subscriptions.topics.hash()
    const emptyMs = this.durable.members.size === 0 ? out.dateMs : -1
    out.record({ name: 'consumerGroup', key: { groupId: this.groupId }, value: { epoch, metadataHash, emptyMs } })
  }

  /**
   * Computes the target assignment for the current epoch. If the last one is too recent, `tick` does it later, for all
   * changes until then.
   */
  private assign({ nowMs, out }: Turn): void {
    const { durable, groupId } = this
    if (durable.epoch <= durable.targetEpoch || durable.members.size === 0) return
    const dueMs = this.assignmentDueMs
    if (nowMs < dueMs && nowMs >= durable.targetMs && !this.hasHiddenTarget) {
      this.wakeAt(dueMs)
      return
    }
    for (const [memberId, target] of changedTargets(durable, this.subscriptions, this.assignor))
      out.record(targetRecord(this.keyOf(memberId), target))
    out.record({ name: 'targetMetadata', key: { groupId }, value: { epoch: durable.epoch, assignedMs: nowMs } })
    this.hasUnassigned = false
  }

  /** Whether a member's target has a topic that it may no longer describe. The next assignment must not wait then. */
  private get hasHiddenTarget(): boolean {
    for (const { memberId, facts } of this.durable.members.values())
      for (const name of facts.hiddenTopics) {
        const id = this.subscriptions.topics.idOf(name)
        if (id !== null && (this.durable.targets.get(memberId)?.get(id)?.length ?? 0) > 0) return true
      }
    return false
  }

  private get assignmentDueMs(): number {
    if (this.durable.targetEpoch === 0) return 0
    return this.durable.targetMs + this.times.assignmentIntervalMs
  }

  /**
   * Takes the member one step towards its target. `owned` is what the member reports as owned; null when it has not
   * changed.
   */
  advance(member: Member, owned: readonly TopicPartitions[] | null, { nowMs, out }: Turn): Reconciled {
    const { durable } = this
    const before = member.current
    const goal = {
      epoch: durable.targetEpoch,
      target: durable.targets.get(member.memberId) ?? NO_PARTITIONS,
      isFree: (topic: Uuid, partition: number) => this.isFreeFor(member, topic, partition),
    }
    const current = reconcile(before, goal, owned)
    if (current !== before) {
      out.record(currentRecord(this.keyOf(member.memberId), current))
      this.completeIfStable(nowMs, out)
    }
    if (!member.isRevoking) member.revokeDueMs = Number.POSITIVE_INFINITY
    else if (current !== before) member.revokeDueMs = nowMs + member.facts.rebalanceTimeoutMs
    this.restartSession(member, nowMs)
    if (this.subscriptions.isIncomplete) this.wakeAt(nowMs)
    return { member, before }
  }

  private isFreeFor(member: Member, topic: Uuid, partition: number): boolean {
    const owner = this.durable.owners.of(topic, partition)
    return owner === null || owner === member.memberId
  }

  /** Whether other members still own partitions that this member is to get. */
  waitsForOthers(member: Member): boolean {
    for (const [topic, partitions] of this.durable.targets.get(member.memberId) ?? NO_PARTITIONS)
      if (partitions.some((partition) => !this.isFreeFor(member, topic, partition))) return true
    return false
  }

  private completeIfStable(nowMs: number, out: GroupDecisionBuilder): void {
    if (!this.history.inProgress) return
    const state = this.durable.state()
    if (state !== 'Stable' && state !== 'Empty') return
    const rebalance = this.history.finish(
      { groupId: this.groupId, generation: this.durable.epoch, members: this.durable.members.size, endedMs: nowMs },
      (topic, partition) => this.identityOf(this.durable.owners.of(topic, partition)),
    )
    if (rebalance !== null) out.rebalanced(rebalance)
  }

  // Timeouts

  /** Starts all timeouts after the log was replayed. The topics may have changed in the meantime. */
  loaded(nowMs: number): void {
    for (const member of this.durable.members.values()) this.restartTimers(member, nowMs)
    if (this.durable.members.size > 0) this.dueMs = nowMs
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
  tick(turn: Turn): void {
    const silent: Member[] = []
    const stuck: Member[] = []
    for (const member of this.durable.members.values()) {
      if (member.sessionDueMs <= turn.nowMs) silent.push(member)
      else if (member.dueMs <= turn.nowMs) stuck.push(member)
    }
    if (silent.length > 0) this.remove(silent, 'session-timeout', turn)
    if (stuck.length > 0) this.remove(stuck, 'rebalance-timeout', turn)
    this.topicsChanged(turn)
  }

  /** Checks for changed topics and assigns them. Does not expire any session. */
  topicsChanged(turn: Turn): void {
    this.dueMs = Number.POSITIVE_INFINITY
    if (this.durable.members.size === 0 || this.becomesClassic) return
    this.checkTopics(turn)
    this.assign(turn)
    this.completeIfStable(turn.nowMs, turn.out)
    for (const member of this.durable.members.values()) this.wakeAt(member.dueMs)
    if (this.subscriptions.isIncomplete) this.wakeAt(turn.nowMs)
  }

  keyOf(memberId: string): { readonly groupId: string; readonly memberId: string } {
    return { groupId: this.groupId, memberId }
  }

  private identityOf(memberId: string | null): string | null {
    return memberId === null ? null : (this.durable.members.get(memberId)?.identity ?? memberId)
  }
}
