import { ErrorCode } from '@millrace/base'
import type { OffsetCommit, TopicPartitions } from '../requests.ts'
import type { ClassicGroup } from '../classic/group.ts'
import type { ConsumerGroupState } from '../consumer/group-state.ts'
import type { Member } from '../consumer/member.ts'

/**
 * Checks whether a member may commit an offset for a partition with the epoch in its request. An outdated epoch is
 * accepted if the member has owned the partition ever since that epoch, because no other member can have committed in
 * between.
 */
export function validateConsumerCommit(
  group: ConsumerGroupState,
  { memberId, generation, knowsMemberEpochs }: Pick<OffsetCommit, 'memberId' | 'generation' | 'knowsMemberEpochs'>,
  topicId: TopicPartitions['topicId'],
  partition: number,
): ErrorCode {
  const member = group.members.get(memberId)
  if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
  // Reject a consumer-protocol member's commit before version 9, because those versions cannot carry a member epoch.
  if (!member.isClassic && !knowsMemberEpochs) return ErrorCode.UNSUPPORTED_VERSION
  const { memberEpoch, assigned, revoking } = member.current
  if (generation === memberEpoch && generation > 0) return ErrorCode.NONE
  const given = assigned.get(topicId)?.get(partition) ?? revoking.get(topicId)?.get(partition)
  const isOwn = given !== undefined && generation >= given && generation < memberEpoch
  return isOwn ? ErrorCode.NONE : staleEpoch(member)
}

/** Checks whether a member in this epoch may read the offsets of the group. */
export function validateOffsetFetch(group: ConsumerGroupState, memberId: string, memberEpoch: number): ErrorCode {
  const member = group.members.get(memberId)
  if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
  return member.current.memberEpoch === memberEpoch && memberEpoch > 0 ? ErrorCode.NONE : staleEpoch(member)
}

function staleEpoch({ isClassic }: Member): ErrorCode {
  return isClassic ? ErrorCode.ILLEGAL_GENERATION : ErrorCode.STALE_MEMBER_EPOCH
}

/**
 * Checks whether a classic member may commit in this generation, and restarts its session. Commits are also accepted
 * during the join phase of a rebalance, because consumers commit just before they give up their partitions. Rejecting
 * those commits would cause records to be read twice.
 */
export function checkClassicCommit(
  group: ClassicGroup,
  request: Pick<OffsetCommit, 'memberId' | 'groupInstanceId' | 'generation'>,
  nowMs: number,
): ErrorCode {
  const { memberId, groupInstanceId, generation } = request
  // A commit without a generation comes from an operator or from a consumer that has not joined the group. Accept it
  // only if the group is empty, so that it cannot interfere with active members.
  if (generation < 0 && group.state === 'Empty') return ErrorCode.NONE
  const error = group.members.check(memberId, groupInstanceId)
  const member = group.members.get(memberId)
  if (error !== ErrorCode.NONE || member === null) return error
  if (generation !== group.generation) return ErrorCode.ILLEGAL_GENERATION
  if (group.state === 'CompletingRebalance') return ErrorCode.REBALANCE_IN_PROGRESS
  group.restartSession(member, nowMs)
  return ErrorCode.NONE
}
