import { ErrorCode } from '@millrace/base'
import type { Uuid } from '@millrace/base'
import { NO_PARTITIONS } from '../assignors/assignment.ts'
import type { TopicsView } from '../config.ts'
import type { DescribeConsumerGroupResponse, NamedPartitions } from '../requests.ts'
import type { GroupMemberView } from '../shard-interface.ts'
import type { ConsumerGroupState } from './group-state.ts'
import type { Member } from './member.ts'

const CLASSIC_MEMBER = 0
const CONSUMER_MEMBER = 1

/** The response of ConsumerGroupDescribe. Partitions of deleted topics are left out, because their name is unknown. */
export function describeGroup(
  state: ConsumerGroupState,
  topics: TopicsView,
  assignor: string,
): DescribeConsumerGroupResponse {
  return {
    error: ErrorCode.NONE,
    message: null,
    state: state.state(),
    epoch: state.epoch,
    assignmentEpoch: state.targetEpoch,
    assignor,
    members: [...state.members.values()].map((member) => describeMember(member, state, topics)),
  }
}

/** The members and their current partitions, for metrics and lag. */
export function describeConsumerMembers(state: ConsumerGroupState, topics: TopicsView): GroupMemberView[] {
  return Array.from(state.members.values(), ({ memberId, metadata, current }) => ({
    memberId,
    groupInstanceId: metadata.instanceId,
    clientId: metadata.clientId,
    clientHost: metadata.clientHost,
    assigned: withTopicNames(ownedByMember(current), topics),
  }))
}

function describeMember(
  { memberId, metadata, current }: Member,
  state: ConsumerGroupState,
  topics: TopicsView,
): DescribeConsumerGroupResponse['members'][number] {
  return {
    memberId,
    instanceId: metadata.instanceId,
    rackId: metadata.rackId,
    clientId: metadata.clientId,
    clientHost: metadata.clientHost,
    memberEpoch: current.memberEpoch,
    topicNames: metadata.topicNames,
    topicRegex: metadata.topicRegex,
    assignment: withTopicNames(ownedByMember(current), topics),
    targetAssignment: withTopicNames(state.targets.get(memberId) ?? NO_PARTITIONS, topics),
    memberType: metadata.classic === null ? CONSUMER_MEMBER : CLASSIC_MEMBER,
  }
}

/** Returns the partitions that a member holds exclusively: those assigned to it and those it is still revoking. */
function ownedByMember({ assigned, revoking }: Member['current']): ReadonlyMap<Uuid, readonly number[]> {
  const held = new Map<Uuid, readonly number[]>()
  for (const [id, partitions] of [...assigned, ...revoking])
    held.set(id, [...(held.get(id) ?? []), ...partitions.keys()])
  return held
}

/** Adds the names of the topics, and leaves out deleted ones. */
export function withTopicNames(
  partitions: Iterable<readonly [Uuid, readonly number[]]>,
  topics: TopicsView,
): NamedPartitions[] {
  return [...partitions].flatMap(([topicId, numbers]) => {
    const topic = topics.byId(topicId)
    return topic === null ? [] : [{ topicId, topic: topic.name, partitions: numbers }]
  })
}
