import { ErrorCode } from '@millrace/base'
import type { Heartbeat, LeaveGroup, LeaveGroupResponse, SyncGroup } from '../requests.ts'
import type { Turn } from '../decision.ts'
import type { ClassicGroup } from './group.ts'
import { syncFailed } from './responses.ts'

/** SyncGroup, all versions. Followers wait for the assignments of the leader. */
export function syncGroup(group: ClassicGroup, request: SyncGroup, turn: Turn): void {
  const { nowMs, out } = turn
  const fail = (error: ErrorCode): void => out.answer(group.groupId, request.reply, syncFailed(error))
  const error = syncProblem(group, request)
  const member = group.roster.get(request.memberId)
  if (error !== ErrorCode.NONE || member === null) return fail(error)
  if (group.state !== 'CompletingRebalance' && group.state !== 'Stable') return fail(ErrorCode.REBALANCE_IN_PROGRESS)
  // A second SyncGroup of a member replaces the first one.
  group.respondToSync(member, out, ErrorCode.REBALANCE_IN_PROGRESS)
  member.sync = request.reply
  member.synced = true
  if (group.state === 'Stable') {
    group.respondToSync(member, out, ErrorCode.NONE)
    group.restartSession(member, nowMs)
  } else if (group.roster.leader === member.memberId)
    group.settle(new Map(request.assignments.map((one) => [one.memberId, one.assignment.slice()])), turn)
}

function syncProblem(group: ClassicGroup, request: SyncGroup): ErrorCode {
  const { memberId, groupInstanceId, generation, protocolType, protocolName } = request
  const error = group.roster.check(memberId, groupInstanceId)
  if (error !== ErrorCode.NONE) return error
  if (generation !== group.generation) return ErrorCode.ILLEGAL_GENERATION
  const sameType = protocolType === null || protocolType === group.protocolType
  const sameName = protocolName === null || group.protocol === null || protocolName === group.protocol
  return sameType && sameName ? ErrorCode.NONE : ErrorCode.INCONSISTENT_GROUP_PROTOCOL
}

/** Heartbeat, all versions. */
export function heartbeat(group: ClassicGroup, request: Heartbeat, turn: Turn): void {
  turn.out.answer(group.groupId, request.reply, { error: heartbeatOutcome(group, request, turn) })
}

function heartbeatOutcome(group: ClassicGroup, request: Heartbeat, turn: Turn): ErrorCode {
  const error = group.roster.check(request.memberId, request.groupInstanceId)
  const member = group.roster.get(request.memberId)
  if (error !== ErrorCode.NONE || member === null) return error
  if (request.generation !== group.generation) return ErrorCode.ILLEGAL_GENERATION
  if (!member.isNew) group.restartSession(member, turn.nowMs)
  if (group.roster.leader === member.memberId) group.checkCoverage(request, turn)
  return group.state === 'PreparingRebalance' ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE
}

/**
 * LeaveGroup, all versions. Each member in the request gets its own error code; the remaining members rebalance once.
 */
export function leaveGroup(group: ClassicGroup, request: LeaveGroup, turn: Turn): void {
  const { size } = group.roster
  const members = request.members.map(({ memberId, groupInstanceId, reason }) => ({
    memberId,
    groupInstanceId,
    error: leave(group, { memberId, groupInstanceId, reason }, turn),
  }))
  turn.out.answer(group.groupId, request.reply, { error: ErrorCode.NONE, members })
  if (!members.some(({ error }) => error === ErrorCode.NONE)) return
  // A client that received a member id and not joined with it has no partitions.
  const hasLeft = group.roster.size < size
  // A record has all members, so a group that shuts down does not write one for each of them. The sessions of static members can be very long.
  const mustWrite = hasLeft && (group.state === 'Stable' || members.some((one) => one.groupInstanceId !== null))
  if (group.state === 'PreparingRebalance') group.joinedOrLeft(turn)
  else if (hasLeft) group.prepareRebalance(turn)
  if (mustWrite) group.writeUnfinished(turn.out)
}

function leave(group: ClassicGroup, leaving: LeaveGroup['members'][number], turn: Turn): ErrorCode {
  const { groupInstanceId, reason } = leaving
  if (leaving.memberId !== '' && group.pending.remove(leaving.memberId)) return ErrorCode.NONE
  // Operators remove static members by instance id only.
  const byInstance = leaving.memberId === '' && groupInstanceId !== null
  const memberId = byInstance ? (group.roster.staticMemberId(groupInstanceId) ?? '') : leaving.memberId
  const error = group.roster.check(memberId, groupInstanceId)
  const member = group.roster.get(memberId)
  if (error !== ErrorCode.NONE || member === null) return error
  group.cause(byInstance ? 'removed' : 'left', member, reason ?? '', turn.nowMs)
  group.remove(member, turn.out)
  return ErrorCode.NONE
}

/** The response of LeaveGroup when there is no such group. */
export function leaveFailed(error: ErrorCode): LeaveGroupResponse {
  return { error, members: [] }
}
