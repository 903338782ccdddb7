import type { CoordinatorMachine, Decision, StateClaim, Uuid } from '@millrace/base'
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
  /** The generation or group epoch that the rebalance produced. */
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
  /** The topic name for classic groups, or else null. */
  readonly topic: string | null
  /** The topic id for consumer groups, or else null. */
  readonly topicId: Uuid | null
  readonly partitions: readonly number[]
  /**
   * The previous owner: the instance id for a static member, or the member id otherwise. Null if the partition had no
   * owner.
   */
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
  /** The member that caused the rebalance, or an empty string if no member did. */
  readonly memberId: string
  readonly clientId: string
  /** The reason that the member sent, or the topic that changed; may be empty. */
  readonly detail: string
}

/** The departure of a member that gave an error as its reason. */
export interface ReportedFailure {
  readonly cause: RebalanceCause
  readonly atMs: number
}

/** The state machine of one partition of `__consumer_offsets`: its groups and their offsets. */
export interface GroupShard extends CoordinatorMachine<GroupRequest> {
  /** The approximate heap size of the groups, with their members and offsets. */
  readonly stateBytes: number
  /** The number of groups. */
  readonly size: number
  /** Estimates the memory that a request would add, or returns null if it adds none. */
  claim(request: GroupRequest): Omit<StateClaim, 'owner'> | null
  /** Returns the memory of a group, including what it may take again without a claim. */
  heldBytes(groupId: string): number
  loaded(nowMs: number, wallMs?: number): GroupDecision
  handle(request: GroupRequest, nowMs: number, wallMs?: number): GroupDecision
  /** Times out sessions and rebalances, removes expired offsets, and reacts to changed topics. */
  tick(nowMs: number, wallMs?: number, earliestMs?: number): GroupDecision
  /** Removes the committed offsets of these partitions. */
  partitionsDeleted(gone: readonly MissingPartitions[]): GroupDecision
  /**
   * Receives the result of `ShareStateStore.change`. For the topics in `failed`, the changes may or may not have been
   * committed. For all other topics they have.
   */
  shareRoundEnded(round: ShareStateRound, failed: ReadonlySet<Uuid>, nowMs: number): GroupDecision
  /** Recreates delivery state that is missing although the share group has recorded it as ready. */
  shareStateMissing(groupId: string, topicId: Uuid, nowMs: number): GroupDecision
  /** Returns live views of the groups, for metrics and lag. Callers must not keep them. */
  groups(): Iterable<GroupView>
  group(groupId: string): GroupView | null
}

/** Partitions of a topic that do not exist (any more). */
export interface MissingPartitions {
  readonly topic: string
  /** The topic id. If absent, all offsets under this topic name match, whatever their topic id. */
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
  /** The protocol type, or an empty string for a group that has no members and only stores offsets. */
  readonly protocolType: string
  /** The generation or group epoch. */
  readonly generation: number
  readonly members: number
  /** The total size of the subscriptions and assignments that clients have sent for the members. */
  readonly memberBytes: number
  readonly offsetCount: number
  /**
   * When the group last had a member or a commit. It is null while the group has members, even pending ones, or
   * offsets in an open transaction. It is also null if the time is unknown. For a share group, it is the time of the
   * last assignment, which its last member caused by leaving.
   */
  readonly idleSinceMs: number | null
  /** Whether the group has lost its members, and nobody has committed offsets for it since. */
  readonly isAbandoned: boolean
  offsets(): Iterable<CommittedOffset>
  /** Returns the committed offset of a partition, or null if there is none. */
  offset(topic: string, partition: number): CommittedOffset | null
  /** The members and their assignments, as in DescribeGroups and ConsumerGroupDescribe. */
  describeMembers(): Iterable<GroupMemberView>
  /** The partitions for which a share group has delivery state. Share groups have no committed offsets. */
  sharePartitions(): readonly NamedPartitions[]
  /** The last completed rebalances, oldest first; at most 20. */
  readonly rebalances: readonly Rebalance[]
  /** The last two errors that made members leave, oldest first. */
  readonly failures: readonly ReportedFailure[]
}

export interface GroupMemberView extends ClientInfo {
  readonly memberId: string
  readonly groupInstanceId: string | null
  /** The assigned partitions. Empty while a classic group rebalances, or if the assignment cannot be decoded. */
  readonly assigned: readonly { readonly topic: string; readonly partitions: readonly number[] }[]
}

export interface CommittedOffset {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  /** The leader epoch of the offset, or -1 if unknown. */
  readonly leaderEpoch: number
  readonly metadata: string
  readonly commitMs: number
}
