import type { ErrorCode, Reply, Uuid } from '@millrace/base'
import type { ClientInfo, ConsumerHeartbeatResponse, NamedPartitions } from './requests.ts'

export type ShareRequest =
  | ShareHeartbeat
  | DescribeShareGroup
  | ListShareTopics
  | ResetShareOffsets
  | DeleteShareOffsets

export interface ShareHeartbeat extends ClientInfo {
  readonly kind: 'shareHeartbeat'
  readonly groupId: string
  readonly memberId: string
  /** The member epoch, or 0 to join, or -1 to leave. */
  readonly memberEpoch: number
  /** In the following fields null means that nothing changed. */
  readonly rackId: string | null
  readonly topicNames: readonly string[] | null
  readonly reply: Reply<ConsumerHeartbeatResponse>
}

/** An error code, and a message for the client. */
export interface ShareOutcome {
  readonly error: ErrorCode
  readonly message: string | null
}

export interface DescribeShareGroup {
  readonly kind: 'describeShareGroup'
  readonly groupId: string
  readonly reply: Reply<DescribeShareGroupResponse>
}

export interface DescribeShareGroupResponse extends ShareOutcome {
  readonly state: string
  readonly epoch: number
  readonly assignmentEpoch: number
  readonly assignor: string
  readonly members: readonly (ClientInfo & {
    readonly memberId: string
    readonly rackId: string | null
    readonly memberEpoch: number
    readonly topicNames: readonly string[]
    readonly assignment: readonly NamedPartitions[]
  })[]
}

/** Lists the partitions for which a share group has delivery state. Empty if the ID is not a share group's. */
export interface ListShareTopics {
  readonly kind: 'listShareTopics'
  readonly groupId: string
  readonly reply: Reply<readonly NamedPartitions[]>
}

export interface StartOffset {
  readonly partition: number
  /** The offset to start from, or -1 to use `share.auto.offset.reset`. */
  readonly startOffset: number
}

/** Replaces the delivery state of partitions. Creates the group if it does not exist. */
export interface ResetShareOffsets {
  readonly kind: 'resetShareOffsets'
  readonly groupId: string
  /** The new start offsets. Each partition must exist and appear only once. */
  readonly topics: readonly { readonly topicId: Uuid; readonly offsets: readonly StartOffset[] }[]
  readonly reply: Reply<ShareOutcome>
}

export interface DeleteShareOffsets {
  readonly kind: 'deleteShareOffsets'
  readonly groupId: string
  readonly topicIds: readonly Uuid[]
  /** In the response, `deleted` lists the requested topics that had delivery state. */
  readonly reply: Reply<ShareOutcome & { readonly deleted: readonly Uuid[] }>
}
