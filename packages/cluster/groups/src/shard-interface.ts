import type { CoordinatorMachine, Decision, Uuid } from '@millrace/base'
import type { ShareStateRound } from './config.ts'
import type { ClientInfo, CommonRequest, NamedPartitions } from './requests.ts'
import type { ShareRequest } from './share-requests.ts'

export type GroupRequest = CommonRequest | ShareRequest

/** The result of one call of the state machine. */
export interface GroupDecision extends Decision {
  readonly rebalances: readonly Rebalance[]
}

/** A completed rebalance and its causes. */
export interface Rebalance {
  readonly groupId: string
  /** The generation or group epoch that it led to. */
  readonly generation: number
  readonly causes: readonly RebalanceCause[]
  readonly startedMs: number
  readonly endedMs: number
  readonly members: number
  /** How many partitions have a new owner; null when the coordinator cannot read the assignments. */
  readonly moved: number | null
  /** The moved partitions; at most a hundred of them. */
  readonly moves: readonly PartitionMoves[]
}

/** Partitions of a topic that moved from one member to another. */
export interface PartitionMoves {
  /** Set for classic groups, whose members name topics; else null. */
  readonly topic: string | null
  /** Set for consumer groups, which identify topics by id; else null. */
  readonly topicId: Uuid | null
  readonly partitions: readonly number[]
  /** The instance id of a static member, else the member id. Null when the partitions had no owner. */
  readonly from: string | null
  readonly to: string
}

export type RebalanceReason =
  | 'joined'
  | 'left'
  | 'removed'
  | 'session-timeout'
  | 'rebalance-timeout'
  | 'subscription-changed'
  | 'leader-rejoined'
  | 'partitions-changed'
  | 'static-replaced'
  | 'assignor-changed'

export interface RebalanceCause {
  readonly reason: RebalanceReason
  /** Empty when the cause is not a member. */
  readonly memberId: string
  readonly clientId: string
  /** The reason that the member sent, or the topic that changed; may be empty. */
  readonly detail: string
}

/** The state machine of one partition of `__consumer_offsets`: its groups and their offsets. */
export interface GroupShard extends CoordinatorMachine<GroupRequest> {
  loaded(nowMs: number, wallMs?: number): GroupDecision
  handle(request: GroupRequest, nowMs: number, wallMs?: number): GroupDecision
  /** Times out sessions and rebalances, removes expired offsets, and reacts to changed topics. */
  tick(nowMs: number, wallMs?: number, earliestMs?: number): GroupDecision
  /** Removes the committed offsets of these partitions. */
  partitionsDeleted(gone: readonly MissingPartitions[]): GroupDecision
  /** The result of `ShareStateStore.change`: all changes are committed, except perhaps those of the topics in `failed`. */
  shareRoundEnded(round: ShareStateRound, failed: ReadonlySet<Uuid>, nowMs: number): GroupDecision
  /** A partition that a share group has recorded as ready has no delivery state. It is created again. */
  shareStateMissing(groupId: string, topicId: Uuid, nowMs: number): GroupDecision
  /** For metrics and lag. The views are live: do not keep them. */
  groups(): Iterable<GroupView>
  group(groupId: string): GroupView | null
}

/** Partitions of a topic that do not exist (any more). */
export interface MissingPartitions {
  readonly topic: string
  /** Absent when all offsets of this name are meant, whatever topic they were committed for. */
  readonly topicId?: Uuid
  /** The first missing partition; 0 when the topic was deleted. */
  readonly from: number
}

export type GroupState =
  | 'Empty'
  | 'PreparingRebalance'
  | 'CompletingRebalance'
  | 'Assigning'
  | 'Reconciling'
  | 'Stable'
  | 'Dead'

export interface GroupView {
  readonly groupId: string
  readonly type: 'classic' | 'consumer' | 'share'
  readonly state: GroupState
  /** Empty for a group without members that only stores offsets. */
  readonly protocolType: string
  /** The generation or group epoch. */
  readonly generation: number
  readonly members: number
  /** What clients have sent about the members: subscriptions and assignments. */
  readonly memberBytes: number
  offsets(): Iterable<CommittedOffset>
  /** Null if there is none. */
  offset(topic: string, partition: number): CommittedOffset | null
  /** The members and their assignments, as in DescribeGroups and ConsumerGroupDescribe. */
  describeMembers(): Iterable<GroupMemberView>
  /** The partitions for which a share group has delivery state, in place of committed offsets. */
  sharePartitions(): readonly NamedPartitions[]
  /** The last completed rebalances, oldest first; at most 20. */
  readonly rebalances: readonly Rebalance[]
}

export interface GroupMemberView extends ClientInfo {
  readonly memberId: string
  readonly groupInstanceId: string | null
  /** Empty when the coordinator cannot read the assignment, and while a classic group rebalances. */
  readonly assigned: readonly { readonly topic: string; readonly partitions: readonly number[] }[]
}

export interface CommittedOffset {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  /** -1 when it is unknown. */
  readonly leaderEpoch: number
  readonly metadata: string
  readonly commitMs: number
}
