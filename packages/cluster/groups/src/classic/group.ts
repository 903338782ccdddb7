import { ErrorCode } from '@millrace/base'
import type { GroupDecisionBuilder, Turn } from '../decision.ts'
import type { RecordNamed } from '../records/kinds.ts'
import type { GroupsConfig, TopicsView } from '../config.ts'
import type { JoinGroupResponse, TopicAccess } from '../requests.ts'
import type { Rebalance, RebalanceCause, RebalanceReason } from '../shard-interface.ts'
import { CONSUMER_PROTOCOL } from './consumer-protocol.ts'
import { Coverage } from './coverage.ts'
import type { ClassicMember } from './member.ts'
import { JoinPhase } from './join-phase.ts'
import { earliestDueMs, expireMembers, expireUnsynced } from './timeouts.ts'
import { PendingIds } from './pending-ids.ts'
import { ClassicRebalances } from './classic-rebalances.ts'
import { mayExceedRecord, recorded, restore } from './record.ts'
import { joined, joinFailed, syncFailed } from './responses.ts'
import { Roster } from './roster.ts'

const NOTHING = new Uint8Array(0)
/** The minimum interval between checks of a group in which no member has rejoined. Clients may send a rebalance timeout of 0. */
const ABSENT_MS = 1000

export type ClassicState = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable'

/**
 * A classic group: the members agree on a protocol, and their leader assigns the partitions. The coordinator only brings them together.
 *
 * | state               | what happens                                     | next state                                                     |
 * |---------------------|--------------------------------------------------|----------------------------------------------------------------|
 * | Empty               | no members; there may be offsets                 | PreparingRebalance when a member joins                         |
 * | PreparingRebalance  | JoinGroup requests wait until all members joined | CompletingRebalance with a new generation; Empty without members |
 * | CompletingRebalance | SyncGroup requests wait for the leader's one     | Stable, with a record; PreparingRebalance when members change  |
 * | Stable              | members send heartbeats                          | PreparingRebalance when members, subscriptions or topics change |
 *
 * Stable and Empty generations are written to the log. A coordinator that takes over during a rebalance knows the members of the last record,
 * and the others rejoin. What they cannot correct that way is written before a client is notified: see `writeUnfinished`.
 */
export class ClassicGroup {
  readonly type = 'classic'
  readonly groupId: string
  readonly config: GroupsConfig
  readonly roster = new Roster()
  readonly history = new ClassicRebalances()
  readonly pending = new PendingIds()
  state: ClassicState = 'Empty'
  generation = 0
  /** Empty until the first member joins. */
  protocolType = ''
  protocol: string | null = null
  /** The time of the last state change; -1 when an old record does not contain it. */
  stateMs = -1
  /**
   * The current members have not been assigned their partitions by a leader. The group's record then has no leader, so
   * that a new coordinator starts a rebalance too.
   */
  needsRebalance = false
  /** The log contains a record of the group itself. */
  isWritten = false
  /** A lower bound for the next timeout. */
  dueMs = Number.POSITIVE_INFINITY
  /** Set in the state PreparingRebalance. */
  joinPhase: JoinPhase | null = null
  /** When members that sent no SyncGroup are removed. */
  syncDueMs = Number.POSITIVE_INFINITY
  /** The topics that the members subscribe to; null when they are unknown. */
  private topics: ReadonlySet<string> | null = null
  private readonly coverage: Coverage

  constructor(config: GroupsConfig, topics: TopicsView, groupId: string) {
    this.config = config
    this.groupId = groupId
    this.coverage = new Coverage(topics, this.roster)
  }

  get members(): number {
    return this.roster.size
  }

  get rebalances(): readonly Rebalance[] {
    return this.history.last
  }

  get isConsumerProtocol(): boolean {
    return this.protocolType === CONSUMER_PROTOCOL
  }

  get memberBytes(): number {
    let bytes = 0
    for (const member of this.roster) bytes += member.bytes
    return bytes
  }

  /** Whether the group can be removed: only its committed offsets are left, if any. */
  get isBlank(): boolean {
    return !this.isWritten && this.roster.size === 0 && this.pending.size === 0
  }

  /** When the group lost its last member; -1 for a group that never had one. */
  get emptyMs(): number {
    return this.stateMs
  }

  /** Whether a member reads the topic. A consumer whose subscription cannot be decoded may read any topic. */
  isSubscribed(topic: string): boolean {
    return this.topics?.has(topic) ?? this.isConsumerProtocol
  }

  get knowsSubscriptions(): boolean {
    return this.topics !== null
  }

  /** Takes the place of a group of the consumer protocol that has no members. */
  continueEmpty({ generation, emptyMs }: { readonly generation: number; readonly emptyMs: number }): void {
    this.protocolType = CONSUMER_PROTOCOL
    this.generation = generation
    this.stateMs = emptyMs
  }

  // Timeouts

  wakeAt(atMs: number): void {
    this.dueMs = Math.min(this.dueMs, atMs)
  }

  /** Restarts the session timeout of a member, after a request of it or a response to it. */
  restartSession(member: ClassicMember, nowMs: number): void {
    member.sessionDueMs = nowMs + member.terms.sessionTimeoutMs
    this.wakeAt(member.sessionDueMs)
  }

  /** Starts the timeouts of the members after the log was replayed. */
  loaded(turn: Turn): void {
    for (const member of this.roster) this.restartSession(member, turn.nowMs)
    this.history.startFrom(this.roster)
    if (this.roster.size > this.config.maxSize)
      this.cause('removed', null, 'more members than group.max.size', turn.nowMs)
    else if (this.needsRebalance)
      this.cause('left', null, 'the members changed under the previous coordinator', turn.nowMs)
    else return
    this.prepareRebalance(turn)
  }

  tick(nowMs: number, out: GroupDecisionBuilder): void {
    if (this.dueMs > nowMs) return
    const turn = { nowMs, out }
    expireMembers(this, turn)
    if (this.joinPhase !== null && this.joinPhase.dueMs <= nowMs) {
      if (!this.joinPhase.extend(nowMs)) this.completeJoin(turn)
    }
    if (this.syncDueMs <= nowMs) expireUnsynced(this, turn)
    this.dueMs = earliestDueMs(this)
  }

  // Members

  cause(reason: RebalanceReason, member: ClassicMember | null, detail: string, nowMs: number): void {
    const { memberId = '', terms } = member ?? {}
    const cause: RebalanceCause = { reason, memberId, clientId: terms?.clientId ?? '', detail }
    this.history.addCause(cause, nowMs)
  }

  /** Removes a member. Its waiting requests fail with UNKNOWN_MEMBER_ID. */
  remove(member: ClassicMember, out: GroupDecisionBuilder): void {
    this.respondToJoin(member, out, joinFailed('', ErrorCode.UNKNOWN_MEMBER_ID))
    this.respondToSync(member, out, ErrorCode.UNKNOWN_MEMBER_ID)
    this.roster.remove(member)
  }

  get allJoined(): boolean {
    return this.pending.size === 0 && this.roster.joined === this.roster.size
  }

  /** Call this after members were removed because of a timeout. */
  membersLost(turn: Turn): void {
    if (this.state === 'Stable' || this.state === 'CompletingRebalance') this.prepareRebalance(turn)
    else if (this.state === 'PreparingRebalance' && this.allJoined) this.completeJoin(turn)
  }

  /** Call this after a change that requires a new generation. */
  membersChanged(turn: Turn): void {
    if (this.state !== 'PreparingRebalance') this.prepareRebalance(turn)
    else this.joinedOrLeft(turn)
  }

  /**
   * Completes the rebalance if all members have joined. The first rebalance of a group always waits for its full time,
   * because more members may be starting.
   */
  joinedOrLeft(turn: Turn): void {
    if (this.joinPhase !== null && !this.joinPhase.isInitial && this.allJoined) this.completeJoin(turn)
  }

  // Rebalances

  /** Rebalances if a partition has no owner. Call this at a heartbeat of the leader, which is then there to assign. It writes no record. */
  checkCoverage(leader: TopicAccess, turn: Turn): void {
    if (this.state === 'Stable') this.closeGap(this.coverage.requestIfDue(this.topics, leader, turn.nowMs), turn)
  }

  /** The same without a delay, after the restart of a member whose previous process would have rejoined for that partition. */
  checkCoverageAfterRestart(member: TopicAccess, turn: Turn): void {
    if (this.state === 'Stable') this.closeGap(this.coverage.requestNow(this.topics, member), turn)
  }

  private closeGap(detail: string | null, turn: Turn): void {
    if (detail === null) return
    this.cause('partitions-changed', null, detail, turn.nowMs)
    this.prepareRebalance(turn)
  }

  prepareRebalance(turn: Turn): void {
    const { nowMs, out } = turn
    const isInitial = this.state === 'Empty'
    if (this.state === 'CompletingRebalance')
      for (const member of this.roster) {
        member.assignment = NOTHING
        if (this.respondToSync(member, out, ErrorCode.REBALANCE_IN_PROGRESS)) this.restartSession(member, nowMs)
      }
    this.syncDueMs = Number.POSITIVE_INFINITY
    this.state = 'PreparingRebalance'
    this.stateMs = out.dateMs
    const timeoutMs = this.roster.rebalanceTimeoutMs
    this.joinPhase = isInitial
      ? JoinPhase.initial(nowMs, this.config.initialRebalanceDelayMs, timeoutMs)
      : JoinPhase.untilMs(nowMs + timeoutMs)
    this.wakeAt(this.joinPhase.dueMs)
    const over = isInitial ? this.joinPhase.dueMs <= nowMs : this.allJoined
    if (over) this.completeJoin(turn)
  }

  completeJoin(turn: Turn): void {
    const { nowMs, out } = turn
    for (const member of this.roster) {
      if (member.join !== null || member.groupInstanceId !== null) continue
      this.cause('rebalance-timeout', member, 'it did not rejoin in time', nowMs)
      this.remove(member, out)
    }
    if (!this.roster.electJoined() && this.roster.size > 0) {
      // Only static members are left and none of them has joined. Wait until their sessions expire.
      this.joinPhase = JoinPhase.untilMs(nowMs + Math.max(this.roster.rebalanceTimeoutMs, ABSENT_MS))
      this.wakeAt(this.joinPhase.dueMs)
      return
    }
    this.joinPhase = null
    this.generation++
    this.stateMs = out.dateMs
    if (this.roster.size === 0) this.becomeEmpty(turn)
    else this.beginGeneration(turn)
  }

  private becomeEmpty({ nowMs, out }: Turn): void {
    this.protocol = null
    this.coverage.assigned(null, nowMs)
    this.needsRebalance = false
    this.write(out)
    this.completeRebalance(nowMs, out)
  }

  private beginGeneration({ nowMs, out }: Turn): void {
    this.state = 'CompletingRebalance'
    this.needsRebalance = false
    this.protocol = this.roster.elected() ?? ''
    this.topics = this.isConsumerProtocol ? this.roster.topics(this.protocol) : null
    if (this.roster.hasStatic) this.writeUnfinished(out)
    for (const member of this.roster) {
      this.respondToJoin(member, out, joined(this, member))
      member.isNew = false
      member.synced = false
      this.restartSession(member, nowMs)
    }
    this.syncDueMs = nowMs + this.roster.rebalanceTimeoutMs
    this.wakeAt(this.syncDueMs)
  }

  /** Completes the rebalance with the assignments of the leader, by member id. */
  settle(assignments: ReadonlyMap<string, Uint8Array>, turn: Turn): void {
    const { nowMs, out } = turn
    for (const member of this.roster) member.assignment = assignments.get(member.memberId) ?? NOTHING
    if (mayExceedRecord(this)) {
      for (const member of this.roster)
        if (this.respondToSync(member, out, ErrorCode.UNKNOWN_SERVER_ERROR)) this.restartSession(member, nowMs)
      this.cause('leader-rejoined', null, 'the assignment is too large for one record', nowMs)
      this.prepareRebalance(turn)
      return
    }
    this.stateMs = out.dateMs
    this.coverage.assigned(this.topics, nowMs)
    this.write(out)
    for (const member of this.roster)
      if (this.respondToSync(member, out, ErrorCode.NONE)) this.restartSession(member, nowMs)
    this.completeRebalance(nowMs, out)
  }

  private completeRebalance(nowMs: number, out: GroupDecisionBuilder): void {
    const { groupId, generation } = this
    const ended = this.history.finish({ groupId, generation, endedMs: nowMs }, this.roster, this.isConsumerProtocol)
    if (ended !== null) out.rebalanced(ended)
  }

  // Responses

  respondToJoin(member: ClassicMember, out: GroupDecisionBuilder, response: JoinGroupResponse): void {
    const { join } = member
    if (join === null) return
    member.join = null
    out.answer(this.groupId, join, response)
  }

  /** Returns false when the member was not waiting for its assignment. */
  respondToSync(member: ClassicMember, out: GroupDecisionBuilder, error: ErrorCode): boolean {
    const { sync } = member
    if (sync === null) return false
    member.sync = null
    const { protocolType, protocol: protocolName } = this
    const response =
      error === ErrorCode.NONE
        ? { error, protocolType, protocolName, assignment: member.assignment }
        : syncFailed(error)
    out.answer(this.groupId, sync, response)
    return true
  }

  // Records

  /** Writes the group's record with its current state. */
  write(out: GroupDecisionBuilder): void {
    const value = recorded(this, this.coverage.requestedHash)
    out.record({ name: 'groupMetadata', key: { groupId: this.groupId }, value })
  }

  /**
   * Writes the members during a rebalance, without a leader, so that a new coordinator rebalances them. It would otherwise fence a static member with a
   * new id, or wait for the session of a member that has left.
   */
  writeUnfinished(out: GroupDecisionBuilder): void {
    const { protocolType, generation, stateMs, roster } = this
    const unfinished = { protocolType, generation, protocol: roster.elected(), stateMs, roster, needsRebalance: true }
    if (!this.isRebalancing || unfinished.protocol === null || mayExceedRecord(unfinished)) return
    const value = recorded(unfinished, this.coverage.requestedHash)
    out.record({ name: 'groupMetadata', key: { groupId: this.groupId }, value })
  }

  private get isRebalancing(): boolean {
    return this.state === 'PreparingRebalance' || this.state === 'CompletingRebalance'
  }

  /** Removes the group's record. Its offsets stay. */
  erase(out: GroupDecisionBuilder): void {
    if (this.isWritten) out.record({ name: 'groupMetadata', key: { groupId: this.groupId }, value: null })
  }

  /** A record contains the whole state of the group and replaces it. */
  replay({ value }: RecordNamed<'groupMetadata'>): void {
    if (value === null) return
    this.isWritten = true
    const isUnfinished = value.leader === null && value.members.length > 0
    // The rebalance that has written the record continues.
    if (isUnfinished && this.isRebalancing) return
    this.protocolType = value.protocolType
    this.generation = value.generation
    this.protocol = value.protocol
    this.stateMs = value.stateMs
    this.state = value.members.length === 0 ? 'Empty' : 'Stable'
    this.needsRebalance = isUnfinished
    restore(this.roster, value)
    this.coverage.restore(value.requestedHash)
    this.topics = this.isConsumerProtocol ? this.roster.topics(this.protocol) : null
  }
}
