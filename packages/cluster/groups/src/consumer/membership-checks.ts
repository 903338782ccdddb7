import { ErrorCode } from '@millrace/base'
import { TopicPattern } from '../regex/topic-pattern.ts'
import type { ConsumerHeartbeat } from '../requests.ts'
import type { ConsumerGroupState } from './group-state.ts'
import { LEAVE_TEMPORARILY, rejection } from './heartbeat-checks.ts'
import type { Rejection } from './heartbeat-checks.ts'
import { ownsOnly } from './owned-partitions.ts'
import type { Member } from './member.ts'

/** The members of a group usually share one regular expression, or have two while it changes. Each costs memory for its topics, and time whenever topics change. */
const MAX_PATTERNS = 100

/** Checks that the regular expression is valid. One that another member already uses is. */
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
 * Checks whether a member may join, for the first time or again. Its former epoch does not matter, because a joining
 * member owns nothing. When a static member that is still in the group joins by its own member id, Kafka returns error
 * 111, which its client treats as fatal. Here it may join, because the first response may have been lost.
 */
export function validateJoin(group: ConsumerGroupState, request: ConsumerHeartbeat, maxSize: number): Rejection | null {
  const { members, staticMembers } = group
  const { memberId, instanceId } = request
  const holder = instanceId === null ? undefined : staticMembers.get(instanceId)
  if (holder !== undefined && holder !== memberId) {
    const held = members.get(holder)
    // The old member used the classic protocol, where a process that is upgraded cannot announce that it leaves
    // temporarily.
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
  // The response with the new epoch may have been lost. But a member that owns partitions which it never got here must
  // be fenced.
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
