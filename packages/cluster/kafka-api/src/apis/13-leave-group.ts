import { ErrorCode } from '@millrace/base'
import type { LeaveGroup, LeaveGroupResponse as LeaveResult } from '@millrace/groups'
import type { LeaveGroupRequest, LeaveGroupResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { onGroup } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import { callCoordinator } from '../groups/coordinator-requests.ts'
import type { HandlerDeps } from '../handler-deps.ts'

/**
 * The first version in which several members can leave (KIP-345). Earlier versions report the single member's error at
 * the top level.
 */
const BATCHED_SINCE = 3

/** Removes members from a classic group. */
export function leaveGroup(
  exchange: Exchange<LeaveGroupResponse>,
  { groupId, memberId, members }: LeaveGroupRequest,
  deps: HandlerDeps,
): void {
  if (groupId === '') return exchange.respond(failed(ErrorCode.INVALID_GROUP_ID))
  const hasList = exchange.version >= BATCHED_SINCE
  const leaving = hasList ? members : [{ memberId, groupInstanceId: null, reason: null }]
  const coordinatorRequest = {
    groupId,
    request: (reply: LeaveGroup['reply']): LeaveGroup => ({ kind: 'leaveGroup', groupId, members: leaving, reply }),
    toResponse: (left: LeaveResult) =>
      hasList ? batchedResponse(withMemberErrors(left, leaving)) : singleMemberResponse(left),
    failed,
  }
  callCoordinator(exchange, coordinatorRequest, deps)
}

/** If the group does not exist, reports UNKNOWN_MEMBER_ID for each member, because tools read the per-member errors. */
function withMemberErrors(left: LeaveResult, leaving: LeaveGroup['members']): LeaveResult {
  if (left.error !== ErrorCode.UNKNOWN_MEMBER_ID) return left
  return { error: ErrorCode.NONE, members: leaving.map((member) => ({ ...member, error: left.error })) }
}

function batchedResponse({ error, members }: LeaveResult): LeaveGroupResponse {
  return {
    throttleTimeMs: 0,
    errorCode: error,
    members: members.map(({ memberId, groupInstanceId, error: errorCode }) => ({
      memberId,
      groupInstanceId,
      errorCode,
    })),
  }
}

function singleMemberResponse({ error, members }: LeaveResult): LeaveGroupResponse {
  const [member] = members
  return failed(error === ErrorCode.NONE && member !== undefined ? member.error : error)
}

function failed(errorCode: ErrorCode): LeaveGroupResponse {
  return { throttleTimeMs: 0, errorCode, members: [] }
}

export const leaveGroupAccess = onGroup<LeaveGroupRequest, LeaveGroupResponse>(Operation.READ, failed)
