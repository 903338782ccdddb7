import type {
  ConsumerGroupDescribeResponse,
  DescribeGroupsResponse,
  ShareGroupDescribeResponse,
} from '@millrace/protocol'
import { array, DecodeError, decodeFrom, int32, message, Reader, string, struct } from '@millrace/codec'
import type { Coordinator } from '../cluster/coordinators.ts'
import { CONSUMER_PROTOCOL, decodeSubscription } from '../group/membership/subscription-messages.ts'
import { flattenPartitions, sortPartitions, type TopicPartition } from '../records/topic-partition.ts'
import type { CallOptions } from './calls.ts'

/** A group in the list of all groups. */
export interface GroupListing {
  readonly groupId: string
  /**
   * `consumer` for consumer groups, `share` for share groups, empty for a group that only has offsets. Other clients,
   * such as Kafka Connect, have their own types.
   */
  readonly protocolType: string
  /** The group's state, or an empty string if the broker does not report it (before Kafka 2.6). */
  readonly state: string
  /**
   * `classic`, `consumer` or `share`; also `streams` in Apache Kafka. Empty if the broker does not report it (before
   * Kafka 3.8).
   */
  readonly type: string
}

/** Options of `groups.list`, which filter the groups by state or type. */
export interface GroupListOptions extends CallOptions {
  /** Lists only the groups in one of these states, such as `Stable` or `Empty`. Default: all. */
  readonly states?: readonly string[]
  /** Lists only the groups of one of these types, such as `classic`, `consumer` or `share`. Default: all. */
  readonly types?: readonly string[]
  /**
   * Omits the groups that this client may not describe. Without this option, a client with Describe permission on the
   * cluster sees all groups. Default: false.
   */
  readonly describableOnly?: boolean
}

/** Options of `groups.describe`. */
export interface DescribeGroupsOptions extends CallOptions {
  /** Also returns each member's encoded metadata and assignment, for classic groups. Default false. */
  readonly raw?: boolean
  /** Also returns the topics that each member subscribes to, whether or not they exist. Default false. */
  readonly subscriptions?: boolean
}

/** Options of `groups.offsets` and `groups.alterOffsets`. */
export interface GroupOffsetsOptions extends CallOptions {
  /**
   * Allows negative offsets: `offsets` includes them in its result, and `alterOffsets` accepts -1. kafkajs commits
   * negative offsets when it resets a group, and consumers treat them as "no committed offset". Default false.
   */
  readonly raw?: boolean
}

/** The options of `groups.offsets`. */
export interface CommittedOffsetsOptions extends GroupOffsetsOptions {
  /**
   * The partitions to read. The call then rejects if the user may not describe one of their topics. Default: all,
   * except for those of such topics.
   */
  readonly partitions?: readonly TopicPartition[]
}

/** A member as `describe` returns it. A static member can be identified by its `instanceId` alone. */
export interface MemberRef {
  /** The ID that the coordinator has given the member. */
  readonly memberId?: string
  /** The ID of a static member, as set with the consumer option `instanceId`. */
  readonly instanceId?: string | null
}

/** A member of a group. */
export interface GroupMember {
  readonly memberId: string
  /** The `group.instance.id` of a static member; null for others. */
  readonly instanceId: string | null
  readonly clientId: string
  /** The address from which the member connected, with a leading slash as in Kafka. */
  readonly host: string
  readonly rack: string | null
  /**
   * The assigned partitions, sorted. Empty while a classic group rebalances, and for groups that are not consumer
   * groups.
   */
  readonly assignment: readonly TopicPartition[]
  /** The partitions of the target assignment, sorted; null in a classic group and in a share group. */
  readonly target: readonly TopicPartition[] | null
  /** The member epoch, or -1 in a classic group. */
  readonly epoch: number
  /** Whether the member uses the new protocol (KIP-848); null if the broker does not report it. */
  readonly newer: boolean | null
  /** The member's subscribed topics, if requested with `subscriptions`. Empty while a classic group rebalances. */
  readonly subscription?: readonly string[]
  /**
   * The member's encoded metadata and assignment. Present only for a classic group described with `raw`, and empty
   * during a rebalance.
   */
  readonly raw?: { readonly metadata: Uint8Array; readonly assignment: Uint8Array }
}

/** The description of a group. */
export interface GroupDescription {
  readonly groupId: string
  /**
   * The type of the group. In a `classic` group, one of the members assigns the partitions. In a `consumer` group, the
   * coordinator assigns them (KIP-848). In a `share` group, the members share partitions (KIP-932).
   */
  readonly type: 'classic' | 'consumer' | 'share'
  /**
   * `consumer` for consumer groups, `share` for share groups, empty for a group that only has offsets. Other clients,
   * such as Kafka Connect, have their own types.
   */
  readonly protocolType: string
  /**
   * `Stable`, `Empty`, `PreparingRebalance`, `CompletingRebalance`, `Assigning`, `Reconciling`; `Dead` if the group
   * does not exist.
   */
  readonly state: string
  /** The name of the assignor; empty if there is none yet. */
  readonly assignor: string
  /** The group epoch, or null in a classic group. */
  readonly epoch: number | null
  /** The epoch of the target assignment; null in a classic group. */
  readonly assignmentEpoch: number | null
  readonly coordinator: Coordinator
  readonly members: readonly GroupMember[]
}

type ConsumerMember = ConsumerGroupDescribeResponse['groups'][number]['members'][number]
type ShareGroup = ShareGroupDescribeResponse['groups'][number]
type ClassicGroup = DescribeGroupsResponse['groups'][number]
type Member = ShareGroup['members'][number] &
  Pick<ConsumerMember, 'instanceId' | 'memberType'> & { readonly targetAssignment: ConsumerMember['assignment'] | null }

const NEWER_MEMBER = 1

/** Converts the broker's description of a KIP-848 consumer group. */
export function fromConsumerGroup(
  group: Omit<ShareGroup, 'members'> & { readonly members: readonly Member[] },
  coordinator: Coordinator,
  { subscriptions }: DescribeGroupsOptions = {},
): GroupDescription {
  return {
    groupId: group.groupId,
    type: 'consumer',
    protocolType: CONSUMER_PROTOCOL,
    state: group.groupState,
    assignor: group.assignorName,
    epoch: group.groupEpoch,
    assignmentEpoch: group.assignmentEpoch,
    coordinator,
    members: group.members.map((member) => ({
      memberId: member.memberId,
      instanceId: member.instanceId,
      clientId: member.clientId,
      host: member.clientHost,
      rack: member.rackId,
      assignment: toTopicPartitions(member.assignment),
      target: member.targetAssignment && toTopicPartitions(member.targetAssignment),
      epoch: member.memberEpoch,
      newer: member.memberType < 0 ? null : member.memberType === NEWER_MEMBER,
      ...(subscriptions && { subscription: member.subscribedTopicNames }),
    })),
  }
}

export function fromShareGroup(
  group: ShareGroup,
  coordinator: Coordinator,
  options?: DescribeGroupsOptions,
): GroupDescription {
  // A share group is described like a consumer group, except that its members lack these fields.
  const members = group.members.map((member) => ({
    ...member,
    instanceId: null,
    targetAssignment: null,
    memberType: -1,
  }))
  return { ...fromConsumerGroup({ ...group, members }, coordinator, options), type: 'share', protocolType: 'share' }
}

/** Converts the broker's description of a classic group. A group that does not exist has the state `Dead`. */
export function fromClassicGroup(
  group: ClassicGroup,
  coordinator: Coordinator,
  { raw, subscriptions }: DescribeGroupsOptions = {},
): GroupDescription {
  const isOfConsumers = group.protocolType === CONSUMER_PROTOCOL
  return {
    groupId: group.groupId,
    type: 'classic',
    protocolType: group.protocolType,
    state: group.groupState,
    assignor: group.protocolData,
    epoch: null,
    assignmentEpoch: null,
    coordinator,
    members: group.members.map((member) => ({
      memberId: member.memberId,
      instanceId: member.groupInstanceId,
      clientId: member.clientId,
      host: member.clientHost,
      rack: null,
      assignment: isOfConsumers ? decodeAssignment(member.memberAssignment) : [],
      target: null,
      epoch: -1,
      newer: null,
      ...(subscriptions && { subscription: isOfConsumers ? subscribedTopics(member.memberMetadata) : [] }),
      ...(raw && {
        raw: { metadata: new Uint8Array(member.memberMetadata), assignment: new Uint8Array(member.memberAssignment) },
      }),
    })),
  }
}

/** Decodes a member's subscribed topics. Returns an empty list for invalid bytes, which other clients may send. */
function subscribedTopics(metadata: Uint8Array): readonly string[] {
  try {
    return decodeSubscription(metadata, 0).topics
  } catch {
    return []
  }
}

/** The fields with which every version of a consumer's assignment begins. */
const Assignment = message({
  name: 'ConsumerAssignment',
  versions: [0, 0],
  fields: { topics: array(struct({ topic: string, partitions: array(int32) })) },
})

/**
 * Decodes a member's assignment of any version, ignoring the fields that newer versions append. Returns an empty list
 * for invalid bytes, which other clients may send.
 */
function decodeAssignment(bytes: Uint8Array): readonly TopicPartition[] {
  if (bytes.length === 0) return []
  try {
    const reader = new Reader(bytes)
    if (reader.int16() < 0) return []
    return sortPartitions(flattenPartitions(decodeFrom(Assignment, 0, reader).topics))
  } catch (error) {
    if (error instanceof DecodeError) return []
    throw error
  }
}

function toTopicPartitions({ topicPartitions }: ConsumerMember['assignment']): readonly TopicPartition[] {
  return sortPartitions(
    topicPartitions.flatMap(({ topicName, partitions }) =>
      partitions.map((partition) => ({ topic: topicName, partition })),
    ),
  )
}
