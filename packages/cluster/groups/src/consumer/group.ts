import { protocolBytes } from '../classic/member.ts'
import type { GroupDecisionBuilder, Turn } from '../decision.ts'
import type {
  ConsumerHeartbeat,
  DescribeConsumerGroupResponse,
  Heartbeat,
  JoinGroup,
  LeaveGroup,
  SyncGroup,
} from '../requests.ts'
import type { GroupMemberView, GroupState, Rebalance } from '../shard-interface.ts'
import { heartbeatClassic, joinClassic, leaveClassic, syncClassic } from './classic-members.ts'
import { GroupReconciler } from './group-reconciler.ts'
import type { ConsumerContext } from './group-reconciler.ts'
import { consumerRoster, describeGroup } from './description.ts'
import { groupTombstones } from './group-records.ts'
import type { ConsumerGroupState, ConsumerRecord } from './group-state.ts'
import { respond } from './heartbeats.ts'

/**
 * A consumer group (KIP-848). With each heartbeat a member sends its subscription and the partitions that it owns, and
 * receives the partitions that it may own. `GroupReconciler` computes the assignments.
 *
 * While clients are upgraded one by one, the group can also have classic members (see `classic-members.ts`).
 *
 * Durable state changes only in `replay`. Timeouts and the history of the rebalances are lost when the coordinator
 * changes.
 */
export class ConsumerGroup {
  readonly type = 'consumer'
  readonly groupId: string
  readonly reconciler: GroupReconciler

  constructor(context: ConsumerContext, groupId: string) {
    this.groupId = groupId
    this.reconciler = new GroupReconciler(context, groupId)
  }

  get durable(): ConsumerGroupState {
    return this.reconciler.durable
  }

  /** False when the log has no records of the group (any more). */
  get exists(): boolean {
    return this.durable.exists
  }

  get state(): GroupState {
    return this.durable.state()
  }

  get generation(): number {
    return this.durable.epoch
  }

  get members(): number {
    return this.durable.members.size
  }

  get memberBytes(): number {
    let bytes = 0
    for (const { facts } of this.durable.members.values()) {
      bytes += protocolBytes(facts.classic?.protocols ?? [])
      for (const name of facts.topicNames) bytes += name.length
    }
    return bytes
  }

  /** The last completed rebalances, oldest first; at most 20. */
  get rebalances(): readonly Rebalance[] {
    return this.reconciler.history.last
  }

  roster(): GroupMemberView[] {
    return consumerRoster(this.durable, this.reconciler.context.topics)
  }

  /** A lower bound for the next time at which `tick` has something to do. */
  get dueMs(): number {
    return this.reconciler.dueMs
  }

  replay(record: ConsumerRecord): void {
    this.durable.replay(record)
  }

  /** Starts all timeouts after the log was replayed. */
  loaded(nowMs: number): void {
    this.reconciler.loaded(nowMs)
  }

  describe(): DescribeConsumerGroupResponse {
    return describeGroup(this.durable, this.reconciler.context.topics, this.reconciler.assignor)
  }

  /** When the group lost its last member. */
  get emptyMs(): number {
    return this.durable.emptyMs
  }

  /** Earlier versions did not write when a group lost its last member. Such a group is treated as empty from now. */
  dateEmptiness(out: GroupDecisionBuilder): void {
    if (this.exists && this.members === 0 && this.emptyMs === -1) this.reconciler.recordEpoch(this.generation, out)
  }

  /** Whether all patterns have been compared with all topics. */
  get knowsSubscriptions(): boolean {
    return !this.reconciler.subscriptions.isIncomplete
  }

  /** Whether a member subscribes to the topic, by name or by regular expression. */
  isSubscribed(topic: string): boolean {
    return this.reconciler.subscriptions.isSubscribed(topic)
  }

  /** Removes all records of the group itself; its offsets stay. */
  tombstones(out: GroupDecisionBuilder): void {
    for (const record of groupTombstones(this.groupId, this.durable)) out.record(record)
  }

  heartbeat(request: ConsumerHeartbeat, nowMs: number, out: GroupDecisionBuilder): void {
    out.answer(this.groupId, request.reply, respond(this.reconciler, request, { nowMs, out }))
  }

  // Classic members

  joinClassic(request: JoinGroup, turn: Turn): void {
    joinClassic(this.reconciler, request, turn)
  }

  syncClassic(request: SyncGroup, turn: Turn): void {
    syncClassic(this.reconciler, request, turn)
  }

  heartbeatClassic(request: Heartbeat, turn: Turn): void {
    heartbeatClassic(this.reconciler, request, turn)
  }

  leaveClassic(request: LeaveGroup, turn: Turn): void {
    leaveClassic(this.reconciler, request, turn)
  }

  tick(nowMs: number, out: GroupDecisionBuilder): void {
    this.reconciler.tick({ nowMs, out })
  }

  topicsChanged(nowMs: number, out: GroupDecisionBuilder): void {
    this.reconciler.topicsChanged({ nowMs, out })
  }
}
