import { ErrorCode } from '@millrace/base'
import type { Heartbeat, LeaveGroup, LeaveGroupResponse, SyncGroup } from '../requests.ts'
import type { CallContext } from '../decision.ts'
import type { ClassicGroup } from './group.ts'
import { syncFailed } from './responses.ts'

/** SyncGroup, all versions. Followers wait for the assignments of the leader. */
export function syncGroup(group: ClassicGroup, request: SyncGroup, call: CallContext): void {
  const { nowMs, out } = call
  const fail = (error: ErrorCode): void => out.respond(group.groupId, request.reply, syncFailed(error))
  const error = validateSync(group, request)
  const member = group.members.get(request.memberId)
  if (error !== ErrorCode.NONE || member === null) return fail(error)
  if (group.state !== 'CompletingRebalance' && group.state !== 'Stable') return fail(ErrorCode.REBALANCE_IN_PROGRESS)
  // A second SyncGroup of a member replaces the first one.
  group.respondToSync(member, out, ErrorCode.REBALANCE_IN_PROGRESS)
  member.sync = request.reply
  member.synced = true
  if (group.state === 'Stable') {
    group.respondToSync(member, out, ErrorCode.NONE)
    group.restartSession(member, nowMs)
  } else if (group.members.leader === member.memberId)
    group.completeSync(new Map(request.assignments.map((entry) => [entry.memberId, entry.assignment.slice()])), call)
}

function validateSync(group: ClassicGroup, request: SyncGroup): ErrorCode {
  const { memberId, groupInstanceId, generation, protocolType, protocolName } = request
  const error = group.members.check(memberId, groupInstanceId)
  if (error !== ErrorCode.NONE) return error
  if (generation !== group.generation) return ErrorCode.ILLEGAL_GENERATION
  const sameType = protocolType === null || protocolType === group.protocolType
  const sameName = protocolName === null || group.protocol === null || protocolName === group.protocol
  return sameType && sameName ? ErrorCode.NONE : ErrorCode.INCONSISTENT_GROUP_PROTOCOL
}

/** Heartbeat, all versions. */
export function heartbeat(group: ClassicGroup, request: Heartbeat, call: CallContext): void {
  call.out.respond(group.groupId, request.reply, { error: heartbeatOutcome(group, request, call) })
}

function heartbeatOutcome(group: ClassicGroup, request: Heartbeat, call: CallContext): ErrorCode {
  const error = group.members.check(request.memberId, request.groupInstanceId)
  const member = group.members.get(request.memberId)
  if (error !== ErrorCode.NONE || member === null) return error
  if (request.generation !== group.generation) return ErrorCode.ILLEGAL_GENERATION
  if (!member.isNew) group.restartSession(member, call.nowMs)
  if (group.members.leader === member.memberId) group.checkCoverage(request, call)
  return group.state === 'PreparingRebalance' ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE
}

/**
 * LeaveGroup, all versions. Each member in the request gets its own error code; the remaining members rebalance once.
 */
export function leaveGroup(group: ClassicGroup, request: LeaveGroup, call: CallContext): void {
  const { size } = group.members
  const members = request.members.map(({ memberId, groupInstanceId, reason }) => ({
    memberId,
    groupInstanceId,
    error: leave(group, { memberId, groupInstanceId, reason }, call),
  }))
  call.out.respond(group.groupId, request.reply, { error: ErrorCode.NONE, members })
  if (!members.some(({ error }) => error === ErrorCode.NONE)) return
  // A pending member id has no partitions, so only the departure of a full member requires a rebalance.
  const hasLeft = group.members.size < size
  // A group record lists all members, so writing it for every member that leaves would be costly when a whole group
  // shuts down. Write it only when the first member leaves, or when a static member leaves, because a static member's
  // session can take very long to expire.
  const mustWrite = hasLeft && (group.state === 'Stable' || members.some((member) => member.groupInstanceId !== null))
  if (group.state === 'PreparingRebalance') group.maybeCompleteJoin(call)
  else if (hasLeft) group.prepareRebalance(call)
  if (mustWrite) group.writeUnfinished(call.out)
}

function leave(group: ClassicGroup, leaving: LeaveGroup['members'][number], call: CallContext): ErrorCode {
  const { groupInstanceId, reason } = leaving
  if (leaving.memberId !== '' && group.pending.remove(leaving.memberId)) return ErrorCode.NONE
  // An operator's request to remove a static member has an instance ID but no member ID.
  const byInstance = leaving.memberId === '' && groupInstanceId !== null
  const memberId = byInstance ? (group.members.staticMemberId(groupInstanceId) ?? '') : leaving.memberId
  const error = group.members.check(memberId, groupInstanceId)
  const member = group.members.get(memberId)
  if (error !== ErrorCode.NONE || member === null) return error
  group.recordCause(byInstance ? 'removed' : 'left', member, reason ?? '', call.nowMs)
  group.remove(member, call.out)
  return ErrorCode.NONE
}

/** The response of LeaveGroup when there is no such group. */
export function leaveFailed(error: ErrorCode): LeaveGroupResponse {
  return { error, members: [] }
}
