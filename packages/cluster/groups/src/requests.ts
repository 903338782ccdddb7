import type { ErrorCode, Reply, Uuid } from '@millrace/base'

/** The client id and address of a member, as the listener saw them. */
export interface ClientInfo {
  readonly clientId: string
  readonly clientHost: string
}

/**
 * The topics that the sender of a request is authorized to describe. A consumer group limits regex and classic
 * subscriptions to these topics.
 */
export interface TopicAccess {
  /** Whether the sender may describe a topic. Absent if the cluster has no authorizer. */
  readonly mayDescribe?: ((topic: string) => boolean) | undefined
  /** Changes whenever the ACLs change, which invalidates cached authorization decisions. */
  readonly aclVersion?: number | undefined
}

/** The requests of classic groups and consumer groups, and those about groups of any type. */
export type CommonRequest =
  | JoinGroup
  | SyncGroup
  | Heartbeat
  | LeaveGroup
  | OffsetCommit
  | TxnOffsetCommit
  | OffsetFetch
  | OffsetDelete
  | RestorePositions
  | DescribeGroup
  | ListGroups
  | DeleteGroup
  | ConsumerHeartbeat
  | DescribeConsumerGroup

export interface JoinGroup extends ClientInfo, TopicAccess {
  readonly kind: 'joinGroup'
  readonly groupId: string
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
  readonly protocolType: string
  readonly protocols: readonly { readonly name: string; readonly metadata: Uint8Array }[]
  readonly reason: string | null
  /** Whether a new member must first receive a member ID and then rejoin with it (version 4 and later). */
  readonly requireKnownMemberId: boolean
  /** Whether the leader can be told to skip the assignment, which is possible from version 9. */
  readonly supportsSkippingAssignment: boolean
  readonly reply: Reply<JoinGroupResponse>
}

export interface JoinGroupResponse {
  readonly error: ErrorCode
  readonly generation: number
  readonly protocolType: string | null
  readonly protocolName: string | null
  readonly leader: string
  readonly skipAssignment: boolean
  readonly memberId: string
  readonly members: readonly {
    readonly memberId: string
    readonly groupInstanceId: string | null
    readonly metadata: Uint8Array
  }[]
}

/** How a member of a classic group identifies itself in a request. */
export interface MemberIdentity {
  readonly groupId: string
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly generation: number
}

export interface SyncGroup extends MemberIdentity {
  readonly kind: 'syncGroup'
  readonly protocolType: string | null
  readonly protocolName: string | null
  readonly assignments: readonly { readonly memberId: string; readonly assignment: Uint8Array }[]
  readonly reply: Reply<SyncGroupResponse>
}

export interface SyncGroupResponse {
  readonly error: ErrorCode
  readonly protocolType: string | null
  readonly protocolName: string | null
  readonly assignment: Uint8Array
}

export interface Heartbeat extends MemberIdentity, TopicAccess {
  readonly kind: 'heartbeat'
  readonly reply: Reply<{ readonly error: ErrorCode }>
}

export interface LeaveGroup {
  readonly kind: 'leaveGroup'
  readonly groupId: string
  readonly members: readonly {
    readonly memberId: string
    readonly groupInstanceId: string | null
    readonly reason: string | null
  }[]
  readonly reply: Reply<LeaveGroupResponse>
}

export interface LeaveGroupResponse {
  readonly error: ErrorCode
  /** The result for each member, in request order. */
  readonly members: readonly {
    readonly memberId: string
    readonly groupInstanceId: string | null
    readonly error: ErrorCode
  }[]
}

/** Commits offsets as a part of a producer's transaction. */
export interface TxnOffsetCommit extends Omit<OffsetCommit, 'kind' | 'knowsMemberEpochs' | 'retentionMs'> {
  readonly kind: 'txnOffsetCommit'
  readonly producerId: number
  readonly producerEpoch: number
}

export interface OffsetCommit {
  readonly kind: 'offsetCommit'
  readonly groupId: string
  readonly memberId: string
  readonly groupInstanceId: string | null
  /** The generation or member epoch; -1 for a commit without a member. */
  readonly generation: number
  /**
   * Whether the request is version 9 or later, where `generation` may be a member epoch and an unknown group has its
   * own error code.
   */
  readonly knowsMemberEpochs: boolean
  /** The retention time, or -1 for the broker's setting. Only versions 2 to 4 send it. */
  readonly retentionMs: number
  /** The offsets to commit, for existing topics only. The caller reports the errors for unknown topics. */
  readonly topics: readonly {
    readonly name: string
    readonly id: Uuid
    readonly partitions: readonly {
      readonly partition: number
      readonly offset: number
      readonly leaderEpoch: number
      readonly metadata: string
    }[]
  }[]
  readonly reply: Reply<OffsetCommitResponse>
}

export interface OffsetCommitResponse {
  /** The result for each topic, in request order. */
  readonly topics: readonly {
    readonly name: string
    readonly partitions: readonly { readonly partition: number; readonly error: ErrorCode }[]
  }[]
}

export interface OffsetFetch {
  readonly kind: 'offsetFetch'
  readonly groupId: string
  /** The member id and epoch are null and -1 unless a consumer group member sent the request (version 9+). */
  readonly memberId: string | null
  readonly memberEpoch: number
  /** The partitions to fetch, or null for all committed offsets of the group. */
  readonly topics: readonly { readonly name: string; readonly partitions: readonly number[] }[] | null
  /** If true, the fetch fails for partitions whose offset an open transaction may change (KIP-447). */
  readonly requireStable?: boolean
  readonly reply: Reply<OffsetFetchResponse>
}

export interface OffsetFetchResponse {
  readonly error: ErrorCode
  readonly topics: readonly {
    readonly name: string
    readonly partitions: readonly {
      readonly partition: number
      /** The committed offset, or -1 if there is none. */
      readonly offset: number
      readonly leaderEpoch: number
      readonly metadata: string
      readonly error: ErrorCode
    }[]
  }[]
}

export interface OffsetDelete {
  readonly kind: 'offsetDelete'
  readonly groupId: string
  readonly topics: readonly { readonly name: string; readonly partitions: readonly number[] }[]
  readonly reply: Reply<OffsetCommitResponse & { readonly error: ErrorCode }>
}

export interface DescribeGroup {
  readonly kind: 'describeGroup'
  readonly groupId: string
  readonly reply: Reply<DescribeGroupResponse>
}

export interface DescribeGroupResponse {
  /** GROUP_ID_NOT_FOUND when there is no such group; versions before 6 show the state Dead instead. */
  readonly error: ErrorCode
  readonly state: string
  readonly protocolType: string
  readonly protocol: string
  readonly members: readonly (ClientInfo & {
    readonly memberId: string
    readonly groupInstanceId: string | null
    readonly metadata: Uint8Array
    readonly assignment: Uint8Array
  })[]
}

export interface ListGroups {
  readonly kind: 'listGroups'
  /** The states to filter by, ignoring case. An empty list matches all groups. */
  readonly states: readonly string[]
  readonly types: readonly string[]
  readonly reply: Reply<{
    readonly groups: readonly {
      readonly groupId: string
      readonly protocolType: string
      readonly state: string
      readonly type: string
    }[]
  }>
}

export interface DeleteGroup {
  readonly kind: 'deleteGroup'
  readonly groupId: string
  readonly reply: Reply<{ readonly error: ErrorCode }>
}

/** Partitions of a topic, identified by the topic id. */
export interface TopicPartitions {
  readonly topicId: Uuid
  readonly partitions: readonly number[]
}

export interface ConsumerHeartbeat extends ClientInfo, TopicAccess {
  readonly kind: 'consumerHeartbeat'
  readonly groupId: string
  /** The member id, which is empty in the first heartbeat of version 0. */
  readonly memberId: string
  /** The member epoch, or 0 to join, -1 to leave, or -2 for a static member to leave temporarily. */
  readonly memberEpoch: number
  /** In the following fields null or -1 means that nothing changed. */
  readonly instanceId: string | null
  readonly rackId: string | null
  readonly rebalanceTimeoutMs: number
  readonly topicNames: readonly string[] | null
  readonly topicRegex: string | null
  readonly serverAssignor: string | null
  readonly owned: readonly TopicPartitions[] | null
  /** Why the member leaves. */
  readonly reason?: string | null
  readonly reply: Reply<ConsumerHeartbeatResponse>
}

export interface ConsumerHeartbeatResponse {
  readonly error: ErrorCode
  readonly message: string | null
  readonly memberId: string | null
  readonly memberEpoch: number
  readonly heartbeatIntervalMs: number
  /** The member's assignment, or null if it has not changed. */
  readonly assignment: readonly TopicPartitions[] | null
}

export interface DescribeConsumerGroup {
  readonly kind: 'describeConsumerGroup'
  readonly groupId: string
  readonly reply: Reply<DescribeConsumerGroupResponse>
}

export interface NamedPartitions extends TopicPartitions {
  readonly topic: string
}

export interface DescribeConsumerGroupResponse {
  readonly error: ErrorCode
  readonly message: string | null
  readonly state: string
  readonly epoch: number
  readonly assignmentEpoch: number
  readonly assignor: string
  readonly members: readonly (ClientInfo & {
    readonly memberId: string
    readonly instanceId: string | null
    readonly rackId: string | null
    readonly memberEpoch: number
    readonly topicNames: readonly string[]
    /** The subscribed regular expression, or an empty string if there is none. */
    readonly topicRegex: string
    readonly assignment: readonly NamedPartitions[]
    readonly targetAssignment: readonly NamedPartitions[]
    /** -1 unknown, 0 classic, 1 consumer. */
    readonly memberType: number
  })[]
}

/**
 * An internal request that restores a group's offsets after a deleted topic has been recovered. It is accepted even if
 * the group has members.
 */
export interface RestorePositions {
  readonly kind: 'restorePositions'
  readonly groupId: string
  readonly topicId: Uuid
  /** The offsets to restore, or null for a share group, whose delivery state the share coordinator manages. */
  readonly offsets: readonly RestoredOffset[] | null
  /** Fails with GROUP_ID_NOT_FOUND if the group has changed its type, or is a share group that was deleted. */
  readonly reply: Reply<{ readonly error: ErrorCode }>
}

export type RestoredOffset = OffsetCommit['topics'][number]['partitions'][number]
