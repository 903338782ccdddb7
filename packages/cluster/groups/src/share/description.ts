import { withTopicNames } from '../consumer/description.ts'
import type { NamedPartitions } from '../requests.ts'
import type { GroupMemberView } from '../shard-interface.ts'
import { DONE, type ShareGroup } from './group.ts'
import type { DescribeShareGroupResponse } from '../share-requests.ts'
import { partitionRange } from './topic-states.ts'

/** Kafka's only assignor for share groups, and the default of `group.share.assignors`. */
const ASSIGNOR = 'simple'

export function describeShareGroup({ replayed, context, state }: ShareGroup): DescribeShareGroupResponse {
  const members = Array.from(replayed.members, ([memberId, metadata]) => {
    const { memberEpoch, assigned } = replayed.currentAssignment(memberId)
    return { memberId, ...metadata, memberEpoch, assignment: withTopicNames(assigned, context.topics) }
  })
  return { ...DONE, state, epoch: replayed.epoch, assignmentEpoch: replayed.targetEpoch, assignor: ASSIGNOR, members }
}

/** The members and their current partitions, for metrics and lag. */
export function describeShareMembers(group: ShareGroup): GroupMemberView[] {
  return describeShareGroup(group).members.map(({ memberId, clientId, clientHost, assignment }) => ({
    memberId,
    groupInstanceId: null,
    clientId,
    clientHost,
    assigned: assignment,
  }))
}

/** The partitions that have delivery state. */
export function partitionsWithState({ replayed, context }: ShareGroup): NamedPartitions[] {
  const topics = [...replayed.states.topics].filter(([, { ready }]) => ready > 0)
  return withTopicNames(
    topics.map(([topicId, { ready }]) => [topicId, partitionRange(0, ready)]),
    context.topics,
  )
}
