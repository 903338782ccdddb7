import { assert } from '@millrace/base'
import { protocolBytes } from '../classic/member.ts'
import type { GroupDecisionBuilder } from '../decision.ts'
import type { ConsumerHeartbeat, DescribeConsumerGroupResponse } from '../requests.ts'
import type { GroupMemberView, GroupState, Rebalance, ReportedFailure } from '../shard-interface.ts'
import { GroupReconciler } from './group-reconciler.ts'
import type { ConsumerContext } from './group-reconciler.ts'
import { describeConsumerMembers, describeGroup } from './description.ts'
import { groupTombstones } from './group-records.ts'
import type { ConsumerGroupState, ConsumerRecord } from './group-state.ts'
import { handleHeartbeat } from './heartbeats.ts'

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

  get replayed(): ConsumerGroupState {
    return this.reconciler.replayed
  }

  /** Whether the log currently holds any records for this group. */
  get exists(): boolean {
    return this.replayed.exists
  }

  get state(): GroupState {
    return this.replayed.state()
  }

  get generation(): number {
    return this.replayed.epoch
  }

  get size(): number {
    return this.replayed.members.size
  }

  get memberBytes(): number {
    let bytes = 0
    for (const { metadata } of this.replayed.members.values()) {
      bytes += protocolBytes(metadata.classic?.protocols ?? [])
      for (const name of metadata.topicNames) bytes += name.length
    }
    return bytes
  }

  get failures(): readonly ReportedFailure[] {
    return this.reconciler.history.failures
  }

  /** The last completed rebalances, oldest first; at most 20. */
  get rebalances(): readonly Rebalance[] {
    return this.reconciler.history.last
  }

  describeMembers(): GroupMemberView[] {
    return describeConsumerMembers(this.replayed, this.reconciler.context.topics)
  }

  /** A lower bound for the next time at which `tick` has something to do. */
  get dueMs(): number {
    return this.reconciler.dueMs
  }

  checkInvariants(): void {
    this.replayed.checkInvariants()
    for (const member of this.replayed.members.values()) {
      assert(member.sessionDueMs < Infinity, 'the session of a consumer never expires')
      assert(!member.isRevoking || member.revokeDueMs < Infinity, 'a revocation has no deadline')
      assert(this.dueMs <= member.dueMs, 'a consumer group would miss a timeout')
    }
  }

  replay(record: ConsumerRecord): void {
    this.replayed.replay(record)
  }

  /** Starts all timeouts after the log was replayed. */
  loaded(nowMs: number): void {
    this.reconciler.loaded(nowMs)
  }

  describe(): DescribeConsumerGroupResponse {
    return describeGroup(this.replayed, this.reconciler.context.topics, this.reconciler.assignor)
  }

  /** When the group lost its last member. */
  get emptyMs(): number {
    return this.replayed.emptyMs
  }

  /**
   * If an empty group has no record of when it became empty, stores the current time. Earlier versions did not store
   * this time.
   */
  backfillEmptyTime(out: GroupDecisionBuilder): void {
    if (this.exists && this.size === 0 && this.emptyMs === -1) this.reconciler.recordEpoch(this.generation, out)
  }

  /** Whether every subscription pattern has been matched against all topic names. */
  get knowsSubscriptions(): boolean {
    return !this.reconciler.subscriptions.isIncomplete
  }

  /** Whether a member subscribes to the topic, by name or by regular expression. */
  isSubscribed(topic: string): boolean {
    return this.reconciler.subscriptions.isSubscribed(topic)
  }

  /** Removes all records of the group itself; its offsets stay. */
  writeTombstones(out: GroupDecisionBuilder): void {
    for (const record of groupTombstones(this.groupId, this.replayed)) out.record(record)
  }

  heartbeat(request: ConsumerHeartbeat, nowMs: number, out: GroupDecisionBuilder): void {
    out.respond(this.groupId, request.reply, handleHeartbeat(this.reconciler, request, { nowMs, out }))
  }

  tick(nowMs: number, out: GroupDecisionBuilder): void {
    this.reconciler.tick({ nowMs, out })
  }

  topicsChanged(nowMs: number, out: GroupDecisionBuilder): void {
    this.reconciler.topicsChanged({ nowMs, out })
  }
}
