import { assert, ErrorCode, type Reply, type Uuid } from '@millrace/base'
import { type Assignment, NO_PARTITIONS, sameAssignment } from '../assignors/assignment.ts'
import { shareAssignor } from '../assignors/share.ts'
import type { GroupsConfig, ShareStateRound, ShareTiming, TopicInfo, TopicsView } from '../config.ts'
import { targetPartitions } from '../consumer/owned-partitions.ts'
import { TopicSet } from '../consumer/topic-set.ts'
import type { GroupDecisionBuilder, CallContext } from '../decision.ts'
import { Moves } from '../moves.ts'
import { RebalanceHistory } from '../rebalance-history.ts'
import type { ValueOf } from '../records/kinds.ts'
import type { GroupState, Rebalance, ReportedFailure, RebalanceReason } from '../shard-interface.ts'
import { ShareGroupState } from './group-state.ts'
import type { ShareOutcome } from '../share-requests.ts'
import { StateChanges } from './state-changes.ts'
import { newTopicState, type TopicState } from './topic-states.ts'

export interface ShareContext {
  readonly config: GroupsConfig
  readonly topics: TopicsView
}

type Respond = (outcome: ShareOutcome, out: GroupDecisionBuilder) => void

/** The initial group epoch. As in consumer groups, the first join raises it to 2. */
const FIRST_EPOCH = 1
/** How long a request waits for its reset or deletion to complete. Clients time out after 30 s. */
const MAX_WAIT_MS = 15_000

export const DONE: ShareOutcome = { error: ErrorCode.NONE, message: null }
const NOT_DONE: ShareOutcome = {
  error: ErrorCode.COORDINATOR_NOT_AVAILABLE,
  message: '__share_group_state is not available: the change is recorded, and will be completed when it is',
}

/**
 * A share group (KIP-932). A partition can be assigned to several members, so nothing has to be revoked: every change
 * of members, subscriptions or topics leads to a new assignment at once, and each member gets its part with its next
 * heartbeat. Only partitions whose delivery state exists are assigned.
 */
export class ShareGroup {
  readonly type = 'share'
  readonly groupId: string
  readonly context: ShareContext
  readonly replayed = new ShareGroupState()
  readonly history = new ShareRebalances()
  readonly changes: StateChanges
  /** When the session of each member expires. */
  private readonly sessions = new Map<string, number>()
  /** A lower bound for the earliest session expiry. */
  private sessionsDueMs = Number.POSITIVE_INFINITY
  private assignable = new TopicSet()
  /** The request for the reset or deletion in progress. */
  private waiting: { readonly respond: Respond; readonly dueMs: number } | null = null

  constructor(context: ShareContext, groupId: string) {
    this.context = context
    this.groupId = groupId
    this.changes = new StateChanges(groupId, this.replayed, context.config.share.states)
  }

  get exists(): boolean {
    return this.replayed.exists
  }

  get state(): GroupState {
    return this.size === 0 ? 'Empty' : 'Stable'
  }

  get generation(): number {
    return this.replayed.epoch
  }

  get size(): number {
    return this.replayed.members.size
  }

  get memberBytes(): number {
    let bytes = 0
    for (const { topicNames } of this.replayed.members.values()) for (const name of topicNames) bytes += name.length
    return bytes
  }

  get failures(): readonly ReportedFailure[] {
    return this.history.failures
  }

  get rebalances(): readonly Rebalance[] {
    return this.history.last
  }

  get times(): ShareTiming {
    return this.context.config.share.timesOf(this.groupId)
  }

  /** A lower bound for the next time at which `tick` has something to do. */
  get dueMs(): number {
    return Math.min(this.sessionsDueMs, this.changes.dueMs, this.waiting?.dueMs ?? Number.POSITIVE_INFINITY)
  }

  /** Whether a reset or deletion is in progress. */
  get isChanging(): boolean {
    const { topics, isDeletingGroup } = this.replayed.states
    return isDeletingGroup || [...topics.values()].some(({ resets, isDeleting }) => isDeleting || resets.length > 0)
  }

  /** Whether delivery state is being created, so that more partitions will be assigned soon. */
  get isCreatingState(): boolean {
    return [...this.replayed.states.topics.values()].some(
      ({ ready, known, isDeleting }) => !isDeleting && ready < known,
    )
  }

  checkInvariants(): void {
    const { replayed, sessions } = this
    assert(replayed.targetEpoch <= replayed.epoch, 'the target assignment is ahead of the group epoch')
    assert(sessions.size === this.size, 'the sessions of a share group do not match its members')
    for (const memberId of replayed.members.keys()) {
      assert(this.dueMs <= (sessions.get(memberId) ?? -Infinity), 'a share group would miss a timeout')
      assert(
        replayed.currentAssignment(memberId).memberEpoch <= replayed.targetEpoch,
        'a member is ahead of its target',
      )
    }
    for (const { ready, known } of replayed.states.topics.values())
      assert(ready <= known, 'a partition has delivery state that the group would never delete')
  }

  // Members

  /** Stores the metadata from a member's heartbeat. */
  update(memberId: string, metadata: ValueOf<'shareMember'>, call: CallContext): void {
    const before = this.replayed.members.get(memberId)
    const isSubscriptionKept = before !== undefined && sameNames(before.topicNames, metadata.topicNames)
    const { rackId, clientId, clientHost } = metadata
    if (
      !isSubscriptionKept ||
      before.rackId !== rackId ||
      before.clientId !== clientId ||
      before.clientHost !== clientHost
    )
      call.out.record({ name: 'shareMember', key: this.memberKey(memberId), value: metadata })
    this.restartSession(memberId, call.nowMs)
    if (isSubscriptionKept) return
    const reason = before === undefined ? 'joined' : 'subscription-changed'
    this.history.addCause({ reason, memberId, clientId, detail: '' }, call.nowMs)
    this.reassign(call)
  }

  /** Moves a member to its target assignment. `knownEpoch` is the last epoch that the member has received. */
  reconcileMember(memberId: string, knownEpoch: number, call: CallContext): void {
    const { targetEpoch, targets } = this.replayed
    const before = this.replayed.currentAssignment(memberId)
    if (before.memberEpoch === targetEpoch) return
    const target = targets.get(memberId) ?? NO_PARTITIONS
    const value = { memberEpoch: targetEpoch, previousEpoch: knownEpoch, state: 0, assigned: targetPartitions(target) }
    call.out.record({ name: 'shareAssignment', key: this.memberKey(memberId), value })
    this.history.assigned(memberId, before.assigned, target)
    this.completeIfStable(call)
  }

  remove(memberIds: readonly string[], reason: RebalanceReason, call: CallContext): void {
    for (const memberId of memberIds) {
      const clientId = this.replayed.members.get(memberId)?.clientId ?? ''
      this.history.addCause({ reason, memberId, clientId, detail: '' }, call.nowMs)
      for (const name of ['shareAssignment', 'shareTargetMember', 'shareMember'] as const)
        call.out.record({ name, key: this.memberKey(memberId), value: null })
      this.sessions.delete(memberId)
    }
    this.reassign(call)
    this.completeIfStable(call)
  }

  private restartSession(memberId: string, nowMs: number): void {
    const dueMs = nowMs + this.times.sessionTimeoutMs
    this.sessions.set(memberId, dueMs)
    this.sessionsDueMs = Math.min(this.sessionsDueMs, dueMs)
  }

  // Events

  /**
   * Starts all timeouts after the log has been replayed. Also schedules an immediate tick, because the topics may have
   * changed since the records were written.
   */
  loaded(nowMs: number): void {
    for (const memberId of this.replayed.members.keys()) this.restartSession(memberId, nowMs)
    this.changes.loaded(nowMs)
    this.sessionsDueMs = nowMs
  }

  tick(nowMs: number, out: GroupDecisionBuilder): void {
    const expired = [...this.sessions].flatMap(([memberId, dueMs]) => (dueMs <= nowMs ? [memberId] : []))
    if (expired.length > 0) this.remove(expired, 'session-timeout', { nowMs, out })
    this.sessionsDueMs = Math.min(...this.sessions.values())
    this.topicsChanged(nowMs, out)
    this.changes.tick({ nowMs, out })
  }

  /** Updates the assignment after topics or their delivery state have changed. */
  topicsChanged(nowMs: number, out: GroupDecisionBuilder): void {
    if (!this.exists) return
    const call = { nowMs, out }
    const before = this.assignable
    this.refreshTopics(call)
    const { epoch, targetEpoch, metadataHash, members, targets } = this.replayed
    // Also reassign if the stored assignment is incomplete. An assignment can span several batches, and the previous
    // coordinator may have written only some of them.
    const isComplete = epoch === targetEpoch && members.size === targets.size
    if (members.size > 0 && (!isComplete || this.assignable.hash() !== metadataHash)) {
      const detail = this.assignable.differenceFrom(before)
      this.history.addCause({ reason: 'partitions-changed', memberId: '', clientId: '', detail }, nowMs)
      this.bumpGroupEpoch(call)
    }
    this.completeIfStable(call)
    this.completeChange(call)
  }

  roundEnded(round: ShareStateRound, failed: ReadonlySet<Uuid>, call: CallContext): void {
    this.changes.ended(round, failed, call)
    this.topicsChanged(call.nowMs, call.out)
  }

  /** Recreates the missing delivery state of a topic's partitions. */
  stateMissing(topicId: Uuid, call: CallContext): void {
    const topic = this.replayed.states.topics.get(topicId)
    if (topic === undefined || topic.ready === 0) return
    this.changes.request([[topicId, { ...topic, ready: 0 }]], call)
    this.topicsChanged(call.nowMs, call.out)
  }

  // Resets and deletions

  /** Responds when the reset or deletion that was just requested is complete. */
  respondWhenChanged<R>(reply: Reply<ShareOutcome & R>, rest: R, call: CallContext): void {
    const respond: Respond = (outcome, out) => out.respond(this.groupId, reply, { ...outcome, ...rest })
    this.waiting = { respond, dueMs: call.nowMs + MAX_WAIT_MS }
    this.completeChange(call)
  }

  private completeChange({ nowMs, out }: CallContext): void {
    const { waiting, groupId } = this
    const { topics, isDeletingGroup } = this.replayed.states
    if (isDeletingGroup && topics.size === 0)
      for (const name of ['shareTargetMetadata', 'shareGroup', 'shareTopics'] as const)
        out.record({ name, key: { groupId }, value: null })
    if (waiting === null || (this.isChanging && nowMs < waiting.dueMs)) return
    this.waiting = null
    waiting.respond(this.isChanging ? NOT_DONE : DONE, out)
  }

  // Assignments

  /** Starts a new epoch with a new assignment, and creates the group if it does not exist yet. */
  reassign(call: CallContext): void {
    this.refreshTopics(call)
    this.bumpGroupEpoch(call)
  }

  /**
   * Requests delivery state for new partitions, and determines which partitions are ready to be assigned. Deleted
   * topics are simply forgotten, because the share coordinator deletes their state.
   */
  private refreshTopics(call: CallContext): void {
    const { replayed, context } = this
    const subscribed = replayed.subscribedTopics()
    const intents = new Map<Uuid, TopicState | null>()
    // Include topics that have delivery state but no subscriber. If such a topic gains partitions, they need state too,
    // so that their records show up in the group's lag.
    const followed = new Set(subscribed)
    for (const [topicId, { name }] of replayed.states.topics) {
      if (context.topics.byId(topicId) === null) intents.set(topicId, null)
      else followed.add(name)
    }
    for (const name of followed) {
      const topicInfo = context.topics.byName(name)
      if (topicInfo === null) continue
      const topic = replayed.states.topics.get(topicInfo.id) ?? newTopicState(name)
      // If a topic grows while its delivery state is still being created, let that creation finish first. The original
      // partitions start at `share.auto.offset.reset` and added ones at offset 0, so one request cannot cover both.
      if (!topic.isDeleting && topic.ready === topic.known && topic.known < topicInfo.partitions)
        intents.set(topicInfo.id, { ...topic, known: topicInfo.partitions })
    }
    if (intents.size > 0) this.changes.request(intents, call)
    this.assignable = new TopicSet(subscribed, { byName: (name) => this.readyPart(name) })
  }

  private readyPart(name: string): TopicInfo | null {
    const topicInfo = this.context.topics.byName(name)
    const partitions = topicInfo === null ? 0 : (this.replayed.states.topics.get(topicInfo.id)?.ready ?? 0)
    return topicInfo === null || partitions === 0 ? null : { ...topicInfo, partitions }
  }

  private bumpGroupEpoch({ out }: CallContext): void {
    const { replayed, groupId, assignable } = this
    const epoch = Math.max(replayed.epoch, FIRST_EPOCH) + 1
    out.record({ name: 'shareGroup', key: { groupId }, value: { epoch, metadataHash: assignable.hash() } })
    const members = Array.from(replayed.members, ([memberId, { topicNames }]) => ({
      memberId,
      instanceId: null,
      topics: new Set(topicNames.flatMap((name) => assignable.idOf(name) ?? [])),
      previous: replayed.targets.get(memberId) ?? NO_PARTITIONS,
    }))
    for (const [memberId, target] of shareAssignor(members, assignable.counts())) {
      const before = replayed.targets.get(memberId)
      if (before !== undefined && sameAssignment(before, target)) continue
      out.record({
        name: 'shareTargetMember',
        key: this.memberKey(memberId),
        value: { topics: targetPartitions(target) },
      })
    }
    out.record({ name: 'shareTargetMetadata', key: { groupId }, value: { epoch, assignedMs: out.dateMs } })
  }

  private completeIfStable({ nowMs, out }: CallContext): void {
    const { replayed, groupId, generation, size: members } = this
    if (!this.history.inProgress || (members > 0 && this.isCreatingState)) return
    if ([...replayed.members.keys()].some((id) => replayed.currentAssignment(id).memberEpoch !== replayed.targetEpoch))
      return
    out.rebalanced(this.history.finish({ groupId, generation, members, endedMs: nowMs }) as Rebalance)
  }

  private memberKey(memberId: string): { readonly groupId: string; readonly memberId: string } {
    return { groupId: this.groupId, memberId }
  }
}

function sameNames(a: readonly string[], b: readonly string[]): boolean {
  return a === b || (a.length === b.length && a.every((name, at) => name === b[at]))
}

/**
 * The rebalances of a share group. A partition can be assigned to several members, so every partition that a member
 * gains counts as a move.
 */
class ShareRebalances extends RebalanceHistory {
  private moves = new Moves()

  assigned(memberId: string, before: Assignment, now: Assignment): void {
    if (!this.inProgress) return
    for (const [topicId, partitions] of now) {
      const had = new Set(before.get(topicId))
      for (const partition of partitions)
        if (!had.has(partition)) this.moves.add({ topicId }, partition, { from: null, to: memberId })
    }
  }

  /** Completes the rebalance; null when none is in progress. */
  finish(what: Pick<Rebalance, 'groupId' | 'generation' | 'members' | 'endedMs'>): Rebalance | null {
    const { count, list } = this.moves
    this.moves = new Moves()
    return this.complete({ ...what, moved: count, moves: list })
  }
}
