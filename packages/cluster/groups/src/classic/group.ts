import { assert, ErrorCode } from '@millrace/base'
import type { GroupDecisionBuilder, CallContext } from '../decision.ts'
import type { RecordNamed } from '../records/kinds.ts'
import type { GroupsConfig, TopicsView } from '../config.ts'
import type { JoinGroupResponse, TopicAccess } from '../requests.ts'
import type { Rebalance, ReportedFailure, RebalanceCause, RebalanceReason } from '../shard-interface.ts'
import { CONSUMER_PROTOCOL } from './consumer-protocol.ts'
import { AssignmentCoverage } from './coverage.ts'
import type { ClassicMember } from './member.ts'
import { JoinPhase } from './join-phase.ts'
import { earliestDueMs, expireMembers, expireUnsynced } from './timeouts.ts'
import { PendingMembers } from './pending-members.ts'
import { ClassicRebalances } from './classic-rebalances.ts'
import { mayExceedRecord, toRecordValue, restore } from './record.ts'
import { joinSucceeded, joinFailed, syncFailed } from './responses.ts'
import { ClassicMembers } from './members.ts'

const NOTHING = new Uint8Array(0)
/**
 * The minimum interval between checks of a group in which no member has rejoined. It prevents a busy loop when clients
 * send a rebalance timeout of 0.
 */
const ABSENT_MS = 1000

export type ClassicState = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable'

/**
 * A classic group: the members agree on a protocol, and their leader assigns the partitions. The coordinator only
 * synchronizes them.
 *
 * | state | what happens | next state |
 * |---|---|---|
 * | Empty | no members; there may be offsets | PreparingRebalance when a member joins |
 * | PreparingRebalance | JoinGroup waits for all members to join | CompletingRebalance with a new generation; |
 * | | | Empty if no members remain |
 * | CompletingRebalance | SyncGroup waits for the leader's request | Stable, which writes a record; |
 * | | | PreparingRebalance when members change |
 * | Stable | members send heartbeats | PreparingRebalance when members, subscriptions |
 * | | | or topics change |
 *
 * Stable and Empty generations are written to the log. A coordinator that takes over during a rebalance knows only the
 * members in the last record, and newer members rejoin. Changes that a rejoin cannot recover are written before any
 * client learns of them: see `writeUnfinished`.
 */
export class ClassicGroup {
  readonly type = 'classic'
  readonly groupId: string
  readonly config: GroupsConfig
  readonly members = new ClassicMembers()
  readonly history = new ClassicRebalances()
  readonly pending = new PendingMembers()
  state: ClassicState = 'Empty'
  generation = 0
  /** The protocol type, which is empty until the first member joins. */
  protocolType = ''
  protocol: string | null = null
  /** The time of the last state change; -1 when an old record does not contain it. */
  stateMs = -1
  /**
   * True while no leader has assigned partitions to the current members. The group's record is then written without a
   * leader, so that a new coordinator also starts a rebalance.
   */
  needsRebalance = false
  /** Whether the log contains a metadata record for this group, as opposed to only its offsets. */
  isWritten = false
  /** The earliest time at which one of the group's timeouts can expire. */
  dueMs = Number.POSITIVE_INFINITY
  /** The current join phase, or null unless the state is PreparingRebalance. */
  joinPhase: JoinPhase | null = null
  /** The deadline for SyncGroup. Members that have not sent it by then are removed. */
  syncDueMs = Number.POSITIVE_INFINITY
  /** The topics that the members subscribe to; null when they are unknown. */
  private topics: ReadonlySet<string> | null = null
  private readonly coverage: AssignmentCoverage

  constructor(config: GroupsConfig, topics: TopicsView, groupId: string) {
    this.config = config
    this.groupId = groupId
    this.coverage = new AssignmentCoverage(topics, this.members)
  }

  get size(): number {
    return this.members.size
  }

  get failures(): readonly ReportedFailure[] {
    return this.history.failures
  }

  get rebalances(): readonly Rebalance[] {
    return this.history.last
  }

  get isConsumerProtocol(): boolean {
    return this.protocolType === CONSUMER_PROTOCOL
  }

  get memberBytes(): number {
    let bytes = 0
    for (const member of this.members) bytes += member.bytes
    return bytes
  }

  /**
   * Whether the group can be removed from memory, because it has no metadata record, members or pending members. It may
   * still have committed offsets.
   */
  get isRemovable(): boolean {
    return !this.isWritten && this.members.size === 0 && this.pending.size === 0
  }

  /** When the group lost its last member; -1 for a group that never had one. */
  get emptyMs(): number {
    return this.stateMs
  }

  /**
   * Whether a member subscribes to the topic. If a consumer's subscription cannot be decoded, we assume that it
   * includes every topic.
   */
  isSubscribed(topic: string): boolean {
    return this.topics?.has(topic) ?? this.isConsumerProtocol
  }

  get knowsSubscriptions(): boolean {
    return this.topics !== null
  }

  /** Initializes this group as the replacement for an empty consumer group (KIP-848). */
  replaceEmptyGroup({ generation, emptyMs }: { readonly generation: number; readonly emptyMs: number }): void {
    this.protocolType = CONSUMER_PROTOCOL
    this.generation = generation
    this.stateMs = emptyMs
  }

  checkInvariants(): void {
    const { state, members } = this
    members.checkInvariants()
    assert((state === 'PreparingRebalance') === (this.joinPhase !== null), 'the join phase does not match the state')
    assert(this.joinPhase !== null || (state === 'Empty') === (members.size === 0), 'members do not match the state')
    assert(state !== 'CompletingRebalance' || this.syncDueMs < Infinity, 'the sync phase has no deadline')
    assert(this.dueMs <= earliestDueMs(this), 'a classic group would miss a timeout')
    for (const { join, sync, isWaiting, sessionDueMs } of members) {
      assert(join === null || state === 'PreparingRebalance', 'a JoinGroup waits outside the join phase')
      assert(sync === null || state === 'CompletingRebalance', 'a SyncGroup waits outside the sync phase')
      assert(isWaiting || sessionDueMs < Infinity, 'the session of a classic member never expires')
    }
  }

  // Timeouts

  wakeAt(atMs: number): void {
    this.dueMs = Math.min(this.dueMs, atMs)
  }

  /** Restarts a member's session timeout. Called when the member sends a request or is sent a response. */
  restartSession(member: ClassicMember, nowMs: number): void {
    member.sessionDueMs = nowMs + member.joinParams.sessionTimeoutMs
    this.wakeAt(member.sessionDueMs)
  }

  /** Starts the timeouts of the members after the log was replayed. */
  loaded(call: CallContext): void {
    for (const member of this.members) this.restartSession(member, call.nowMs)
    this.history.startFrom(this.members)
    if (this.members.size > this.config.maxSize)
      this.recordCause('removed', null, 'more members than group.max.size', call.nowMs)
    else if (this.needsRebalance)
      this.recordCause('left', null, 'the members changed under the previous coordinator', call.nowMs)
    else return
    this.prepareRebalance(call)
  }

  tick(nowMs: number, out: GroupDecisionBuilder): void {
    if (this.dueMs > nowMs) return
    const call = { nowMs, out }
    expireMembers(this, call)
    if (this.joinPhase !== null && this.joinPhase.dueMs <= nowMs) {
      if (!this.joinPhase.extend(nowMs)) this.completeJoin(call)
    }
    if (this.syncDueMs <= nowMs) expireUnsynced(this, call)
    this.dueMs = earliestDueMs(this)
  }

  // Members

  recordCause(reason: RebalanceReason, member: ClassicMember | null, detail: string, nowMs: number): void {
    const { memberId = '', joinParams } = member ?? {}
    const cause: RebalanceCause = { reason, memberId, clientId: joinParams?.clientId ?? '', detail }
    this.history.addCause(cause, nowMs)
  }

  /** Removes a member. Its waiting requests fail with UNKNOWN_MEMBER_ID. */
  remove(member: ClassicMember, out: GroupDecisionBuilder): void {
    this.respondToJoin(member, out, joinFailed('', ErrorCode.UNKNOWN_MEMBER_ID))
    this.respondToSync(member, out, ErrorCode.UNKNOWN_MEMBER_ID)
    this.members.remove(member)
  }

  get allJoined(): boolean {
    return this.pending.size === 0 && this.members.joined === this.members.size
  }

  /** Call this after members were removed because of a timeout. */
  membersLost(call: CallContext): void {
    if (this.state === 'Stable' || this.state === 'CompletingRebalance') this.prepareRebalance(call)
    else if (this.state === 'PreparingRebalance' && this.allJoined) this.completeJoin(call)
  }

  /** Call this after a change that requires a new generation. */
  membersChanged(call: CallContext): void {
    if (this.state !== 'PreparingRebalance') this.prepareRebalance(call)
    else this.maybeCompleteJoin(call)
  }

  /**
   * Completes the join phase if all members have joined. Does nothing in a group's first join phase, because more
   * members may still be starting. Only its deadline or a member's timeout (see `membersLost`) can end that phase.
   */
  maybeCompleteJoin(call: CallContext): void {
    if (this.joinPhase !== null && !this.joinPhase.isInitial && this.allJoined) this.completeJoin(call)
  }

  // Rebalances

  /**
   * Starts a rebalance if a partition has no owner, without writing a record. Call this on a heartbeat from the leader,
   * which shows that the leader is alive to compute the assignment.
   */
  checkCoverage(leader: TopicAccess, call: CallContext): void {
    if (this.state === 'Stable') this.closeGap(this.coverage.requestIfDue(this.topics, leader, call.nowMs), call)
  }

  /**
   * Like `checkCoverage`, but rebalances without a delay. Called when a member restarts. The member's old process may
   * have noticed an unassigned partition, but stopped before it could rejoin to trigger a rebalance.
   */
  checkCoverageAfterRestart(member: TopicAccess, call: CallContext): void {
    if (this.state === 'Stable') this.closeGap(this.coverage.requestNow(this.topics, member), call)
  }

  private closeGap(detail: string | null, call: CallContext): void {
    if (detail === null) return
    this.recordCause('partitions-changed', null, detail, call.nowMs)
    this.prepareRebalance(call)
  }

  prepareRebalance(call: CallContext): void {
    const { nowMs, out } = call
    const isInitial = this.state === 'Empty'
    if (this.state === 'CompletingRebalance')
      for (const member of this.members) {
        member.assignment = NOTHING
        if (this.respondToSync(member, out, ErrorCode.REBALANCE_IN_PROGRESS)) this.restartSession(member, nowMs)
      }
    this.syncDueMs = Number.POSITIVE_INFINITY
    this.state = 'PreparingRebalance'
    this.stateMs = out.dateMs
    const timeoutMs = this.members.rebalanceTimeoutMs
    this.joinPhase = isInitial
      ? JoinPhase.initial(nowMs, this.config.initialRebalanceDelayMs, timeoutMs)
      : JoinPhase.untilMs(nowMs + timeoutMs)
    this.wakeAt(this.joinPhase.dueMs)
    const over = isInitial ? this.joinPhase.dueMs <= nowMs : this.allJoined
    if (over) this.completeJoin(call)
  }

  completeJoin(call: CallContext): void {
    assert(this.state === 'PreparingRebalance', 'a generation begins without a join phase')
    const { nowMs, out } = call
    for (const member of this.members) {
      if (member.join !== null || member.groupInstanceId !== null) continue
      this.recordCause('rebalance-timeout', member, 'it did not rejoin in time', nowMs)
      this.remove(member, out)
    }
    if (!this.members.electJoinedLeader() && this.members.size > 0) {
      // Only static members are left and none of them has joined. Wait until their sessions expire.
      this.joinPhase = JoinPhase.untilMs(nowMs + Math.max(this.members.rebalanceTimeoutMs, ABSENT_MS))
      this.wakeAt(this.joinPhase.dueMs)
      return
    }
    this.joinPhase = null
    this.generation++
    this.stateMs = out.dateMs
    if (this.members.size === 0) this.becomeEmpty(call)
    else this.initNextGeneration(call)
  }

  private becomeEmpty({ nowMs, out }: CallContext): void {
    this.protocol = null
    this.coverage.assigned(null, nowMs)
    this.needsRebalance = false
    // Writing the record also applies it, which sets the state to Empty.
    this.write(out)
    this.completeRebalance(nowMs, out)
  }

  private initNextGeneration({ nowMs, out }: CallContext): void {
    this.state = 'CompletingRebalance'
    this.needsRebalance = false
    this.protocol = this.members.selectProtocol() ?? ''
    this.topics = this.isConsumerProtocol ? this.members.topics(this.protocol) : null
    if (this.members.hasStatic) this.writeUnfinished(out)
    for (const member of this.members) {
      this.respondToJoin(member, out, joinSucceeded(this, member))
      member.isNew = false
      member.synced = false
      this.restartSession(member, nowMs)
    }
    this.syncDueMs = nowMs + this.members.rebalanceTimeoutMs
    this.wakeAt(this.syncDueMs)
  }

  /** Completes the rebalance with the assignments of the leader, by member id. */
  completeSync(assignments: ReadonlyMap<string, Uint8Array>, call: CallContext): void {
    assert(this.state === 'CompletingRebalance', 'an assignment is stored outside the sync phase')
    const { nowMs, out } = call
    for (const member of this.members) member.assignment = assignments.get(member.memberId) ?? NOTHING
    if (mayExceedRecord(this)) {
      for (const member of this.members)
        if (this.respondToSync(member, out, ErrorCode.UNKNOWN_SERVER_ERROR)) this.restartSession(member, nowMs)
      this.recordCause('leader-rejoined', null, 'the assignment is too large for one record', nowMs)
      this.prepareRebalance(call)
      return
    }
    this.stateMs = out.dateMs
    this.coverage.assigned(this.topics, nowMs)
    // Writing the record also applies it, which sets the state to Stable.
    this.write(out)
    for (const member of this.members)
      if (this.respondToSync(member, out, ErrorCode.NONE)) this.restartSession(member, nowMs)
    this.completeRebalance(nowMs, out)
  }

  private completeRebalance(nowMs: number, out: GroupDecisionBuilder): void {
    const { groupId, generation } = this
    const ended = this.history.finish({ groupId, generation, endedMs: nowMs }, this.members, this.isConsumerProtocol)
    if (ended !== null) out.rebalanced(ended)
  }

  // Responses

  respondToJoin(member: ClassicMember, out: GroupDecisionBuilder, response: JoinGroupResponse): void {
    const { join } = member
    if (join === null) return
    member.join = null
    out.respond(this.groupId, join, response)
  }

  /** Responds to the member's waiting SyncGroup request. Returns false if no request was waiting. */
  respondToSync(member: ClassicMember, out: GroupDecisionBuilder, error: ErrorCode): boolean {
    const { sync } = member
    if (sync === null) return false
    member.sync = null
    const { protocolType, protocol: protocolName } = this
    const response =
      error === ErrorCode.NONE
        ? { error, protocolType, protocolName, assignment: member.assignment }
        : syncFailed(error)
    out.respond(this.groupId, sync, response)
    return true
  }

  // Records

  /** Writes the group's record with its current state. */
  write(out: GroupDecisionBuilder): void {
    const value = toRecordValue(this, this.coverage.requestedHash)
    out.record({ name: 'groupMetadata', key: { groupId: this.groupId }, value })
  }

  /**
   * Writes the member list in the middle of a rebalance. The record has no leader, so a new coordinator starts a
   * rebalance. Without this record, the new coordinator would wait for the session of a departed member to expire, or
   * would fence a static member:
   *
   * 1. Instance A, stored as member a1, restarts during a rebalance and is given the member id a2.
   * 2. The coordinator fails before the leader's SyncGroup. Its successor loads a1.
   * 3. A's next request uses a2 and fails with FENCED_INSTANCE_ID, which is fatal for a client.
   */
  writeUnfinished(out: GroupDecisionBuilder): void {
    const { protocolType, generation, stateMs, members } = this
    const unfinished = {
      protocolType,
      generation,
      protocol: members.selectProtocol(),
      stateMs,
      members,
      needsRebalance: true,
    }
    if (!this.isRebalancing || unfinished.protocol === null || mayExceedRecord(unfinished)) return
    const value = toRecordValue(unfinished, this.coverage.requestedHash)
    out.record({ name: 'groupMetadata', key: { groupId: this.groupId }, value })
  }

  private get isRebalancing(): boolean {
    return this.state === 'PreparingRebalance' || this.state === 'CompletingRebalance'
  }

  /** Removes the group's record. Its offsets stay. */
  writeTombstone(out: GroupDecisionBuilder): void {
    if (this.isWritten) out.record({ name: 'groupMetadata', key: { groupId: this.groupId }, value: null })
  }

  /** Replaces the whole state of the group with the state in the record. */
  replay({ value }: RecordNamed<'groupMetadata'>): void {
    if (value === null) return
    this.isWritten = true
    const isUnfinished = value.leader === null && value.members.length > 0
    // This record was just written by `writeUnfinished`. Applying it would overwrite the state of the rebalance in
    // progress.
    if (isUnfinished && this.isRebalancing) return
    this.protocolType = value.protocolType
    this.generation = value.generation
    this.protocol = value.protocol
    this.stateMs = value.stateMs
    this.state = value.members.length === 0 ? 'Empty' : 'Stable'
    this.needsRebalance = isUnfinished
    restore(this.members, value)
    this.coverage.restore(value.requestedHash)
    this.topics = this.isConsumerProtocol ? this.members.topics(this.protocol) : null
  }
}
