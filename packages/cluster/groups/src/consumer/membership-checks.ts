import { ErrorCode } from '@millrace/base'
import { TopicPattern } from '../regex/topic-pattern.ts'
import type { ConsumerHeartbeat } from '../requests.ts'
import type { ConsumerGroupState } from './group-state.ts'
import { LEAVE_TEMPORARILY, rejection } from './heartbeat-checks.ts'
import type { Rejection } from './heartbeat-checks.ts'
import { ownsOnly } from './owned-partitions.ts'
import type { Member } from './member.ts'

/**
 * The maximum number of distinct regular expressions in a group. Each costs memory for its matches, and CPU time
 * whenever topics change. A group normally has one, or two while the subscription is being changed.
 */
const MAX_PATTERNS = 100

/** Validates the regular expression, unless another member already uses it. */
export function validatePattern(group: ConsumerGroupState, { topicRegex }: ConsumerHeartbeat): Rejection | null {
  if (topicRegex === null || topicRegex === '' || group.patterns.of(topicRegex) > 0) return null
  if (group.patterns.size >= MAX_PATTERNS)
    return rejection(
      ErrorCode.INVALID_REGULAR_EXPRESSION,
      `the members of the group have ${MAX_PATTERNS} different regular expressions already: use one of them, or another group`,
    )
  const pattern = TopicPattern.compile(topicRegex)
  if (pattern instanceof TopicPattern) return null
  return rejection(ErrorCode.INVALID_REGULAR_EXPRESSION, pattern.problem)
}

/**
 * Checks whether a member may join or rejoin. Its former epoch is irrelevant, because a joining member owns nothing.
 *
 * A static member that is still in the group may join again with the same member id, because the first response may
 * have been lost. Kafka returns UNRELEASED_INSTANCE_ID (111) in that case, which its client treats as fatal.
 */
export function validateJoin(group: ConsumerGroupState, request: ConsumerHeartbeat, maxSize: number): Rejection | null {
  const { members, staticMembers } = group
  const { memberId, instanceId } = request
  const holder = instanceId === null ? undefined : staticMembers.get(instanceId)
  if (holder !== undefined && holder !== memberId) {
    const held = members.get(holder)
    // A static member that uses the classic protocol can always be replaced. That protocol has no temporary leave, so
    // the member cannot release its instance id before it restarts with the consumer protocol.
    if (held?.current.memberEpoch === LEAVE_TEMPORARILY || held?.isClassic === true) return null
    return rejection(ErrorCode.UNRELEASED_INSTANCE_ID, `instance id ${instanceId} is in use by member ${holder}`)
  }
  if (members.has(memberId) || members.size < maxSize) return null
  return rejection(ErrorCode.GROUP_MAX_SIZE_REACHED, `the group is full: group.consumer.max.size is ${maxSize}`)
}

/** Checks the ids and the epoch of a member. */
export function validateMember(group: ConsumerGroupState, request: ConsumerHeartbeat): Rejection | null {
  const unknown = validateMembership(group, request)
  if (unknown !== null) return unknown
  const { memberEpoch, previousEpoch, assigned } = (group.members.get(request.memberId) as Member).current
  if (request.memberEpoch === memberEpoch) return null
  // Accept the previous epoch, because the response with the new epoch may have been lost. Still fence a member that
  // claims partitions which are not assigned to it.
  const missedResponse = request.memberEpoch < memberEpoch && request.memberEpoch === previousEpoch
  if (missedResponse && request.owned !== null && ownsOnly(request.owned, assigned)) return null
  return rejection(
    ErrorCode.FENCED_MEMBER_EPOCH,
    `member ${request.memberId} has epoch ${memberEpoch}, not ${request.memberEpoch}: abandon all partitions and rejoin`,
  )
}

/** Checks the member id and the instance id of a member. */
export function validateMembership(group: ConsumerGroupState, request: ConsumerHeartbeat): Rejection | null {
  const { memberId, instanceId } = request
  const holder = instanceId === null ? undefined : group.staticMembers.get(instanceId)
  if (holder !== undefined && holder !== memberId)
    return rejection(ErrorCode.FENCED_INSTANCE_ID, `instance id ${instanceId} now belongs to member ${holder}`)
  if (group.members.has(memberId) && (instanceId === null || holder === memberId)) return null
  return rejection(ErrorCode.UNKNOWN_MEMBER_ID, `member ${memberId} is not in the group`)
}
