import { ErrorCode } from '@millrace/base'
import { LEAVE, notMember, type Rejection, rejection, tooLongField } from '../consumer/heartbeat-checks.ts'
import { rebalancingIntervalMs, errorResponse } from '../consumer/heartbeats.ts'
import { distinct } from '../consumer/member-metadata.ts'
import { targetPartitions } from '../consumer/owned-partitions.ts'
import type { CallContext } from '../decision.ts'
import type { ConsumerHeartbeatResponse } from '../requests.ts'
import type { ShareGroup } from './group.ts'
import type { ShareHeartbeat } from '../share-requests.ts'

/**
 * The heartbeat interval for members that are waiting for the group's delivery state to be created. It is short because
 * the members are idle until then, and the creation takes only a few commits.
 */
const CREATING_STATE_HEARTBEAT_MS = 100

/** ShareGroupHeartbeat: a member joins, stays or leaves. */
export function handleHeartbeat(
  group: ShareGroup,
  request: ShareHeartbeat,
  call: CallContext,
): ConsumerHeartbeatResponse {
  const { memberId, memberEpoch, clientId, clientHost } = request
  const problem = validateFields(request) ?? (memberEpoch === 0 ? validateJoin : validateMember)(group, request)
  if (problem !== null) return errorResponse(problem)
  const response = { error: ErrorCode.NONE, message: null, memberId }
  if (memberEpoch === LEAVE) {
    group.remove([memberId], 'left', call)
    return { ...response, memberEpoch, heartbeatIntervalMs: 0, assignment: null }
  }
  const before = group.replayed.members.get(memberId)
  const topicNames = request.topicNames === null ? (before?.topicNames ?? []) : distinct(request.topicNames)
  group.update(memberId, { rackId: request.rackId ?? before?.rackId ?? null, clientId, clientHost, topicNames }, call)
  group.reconcileMember(memberId, memberEpoch, call)
  const current = group.replayed.currentAssignment(memberId)
  // A member resends its subscription when it may have missed a response, so resend the assignment too.
  const sendsAssignment = current.memberEpoch !== memberEpoch || request.topicNames !== null
  return {
    ...response,
    memberEpoch: current.memberEpoch,
    heartbeatIntervalMs: heartbeatIntervalMs(group),
    assignment: sendsAssignment ? targetPartitions(current.assigned) : null,
  }
}

function heartbeatIntervalMs(group: ShareGroup): number {
  const { heartbeatIntervalMs: usualMs } = group.times
  if (group.isCreatingState) return rebalancingIntervalMs(group.size, usualMs, CREATING_STATE_HEARTBEAT_MS)
  return group.history.inProgress ? rebalancingIntervalMs(group.size, usualMs) : usualMs
}

function validateFields(request: ShareHeartbeat): Rejection | null {
  const problem = tooLongField({ ...request, instanceId: null }, 'Subscribe to fewer topics') ?? invalidField(request)
  return problem === null ? null : rejection(ErrorCode.INVALID_REQUEST, problem)
}

function invalidField({ groupId, memberId, memberEpoch, rackId, topicNames }: ShareHeartbeat): string | null {
  if (groupId === '') return 'the group id must not be empty'
  if (memberId === '') return 'the member id must not be empty'
  if (rackId === '') return 'the rack id must not be empty'
  if (memberEpoch < LEAVE) return `${memberEpoch} is not a valid member epoch`
  if (memberEpoch === 0 && (topicNames ?? []).length === 0)
    return 'a joining member must send the topics that it subscribes to'
  return null
}

function validateJoin(group: ShareGroup, { memberId }: ShareHeartbeat): Rejection | null {
  const { maxSize } = group.context.config.share
  if (group.replayed.members.has(memberId)) return null
  if (group.size >= maxSize)
    return rejection(ErrorCode.GROUP_MAX_SIZE_REACHED, `the group is full: group.share.max.size is ${maxSize}`)
  return notReady(group)
}

/** Returns a retriable error if the group cannot accept a new member, a reset or a deletion right now. */
export function notReady(group: ShareGroup): Rejection | null {
  const error = ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
  if (group.isChanging) return rejection(error, 'a reset or deletion of the share group is in progress: try again')
  if (group.exists || group.context.config.share.states.isAvailable()) return null
  return rejection(
    error,
    '__share_group_state does not exist yet: it is created once all nodes run a release with share groups',
  )
}

/** Validates the member's id and epoch. The previous epoch is accepted too, in case the last response was lost. */
function validateMember({ replayed }: ShareGroup, request: ShareHeartbeat): Rejection | null {
  const { memberId } = request
  if (!replayed.members.has(memberId)) return notMember(request, 'it has left, or its session has expired')
  const { memberEpoch, previousEpoch } = replayed.currentAssignment(memberId)
  if ([LEAVE, memberEpoch, previousEpoch].includes(request.memberEpoch)) return null
  return rejection(
    ErrorCode.FENCED_MEMBER_EPOCH,
    `member ${memberId} has epoch ${memberEpoch}, not ${request.memberEpoch}: abandon all partitions and rejoin`,
  )
}
