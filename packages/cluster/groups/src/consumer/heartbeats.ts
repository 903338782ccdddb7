import { ErrorCode, randomUuid } from '@millrace/base'
import type { ConsumerHeartbeat, ConsumerHeartbeatResponse } from '../requests.ts'
import type { Turn } from '../decision.ts'
import { joinProblem, memberProblem, membershipProblem, patternProblem } from './membership-checks.ts'
import type { Reconciled, GroupReconciler } from './group-reconciler.ts'
import { currentRecord } from './group-records.ts'
import { heartbeatProblem, LEAVE, LEAVE_TEMPORARILY, notMember } from './heartbeat-checks.ts'
import type { Rejection } from './heartbeat-checks.ts'
import { NOTHING, samePartitions, topicPartitions } from './owned-partitions.ts'
import type { Member } from './member.ts'
import { factsAfter } from './member-facts.ts'
import { MemberState } from './reconciliation.ts'

/**
 * The heartbeat interval during a rebalance. The coordinator cannot notify members that partitions have become free, so
 * they must ask more often. The interval grows with the group, which limits it to a hundred heartbeats a second.
 */
const REBALANCING_HEARTBEAT_MS = 500
const REBALANCING_HEARTBEAT_PER_MEMBER_MS = 10

/** ConsumerGroupHeartbeat, all versions: a member joins, stays or leaves. */
export function respond(
  reconciler: GroupReconciler,
  request: ConsumerHeartbeat,
  turn: Turn,
): ConsumerHeartbeatResponse {
  const problem = heartbeatProblem(request, reconciler.context.config) ?? patternProblem(reconciler.durable, request)
  if (problem !== null) return rejected(problem)
  if (request.memberEpoch !== 0 && !reconciler.durable.exists)
    return rejected(notMember(request, `group ${reconciler.groupId} does not exist`))
  if (request.memberEpoch === LEAVE) return leave(reconciler, request, turn)
  if (request.memberEpoch === LEAVE_TEMPORARILY) return leaveTemporarily(reconciler, request, turn)
  const membership =
    request.memberEpoch === 0
      ? joinProblem(reconciler.durable, request, reconciler.context.config.consumer.maxSize)
      : memberProblem(reconciler.durable, request)
  if (membership !== null) return rejected(membership)
  return request.memberEpoch === 0 ? join(reconciler, request, turn) : stay(reconciler, request, turn)
}

/** The response to a rejected heartbeat. */
export function rejected({ error, message }: Rejection): ConsumerHeartbeatResponse {
  return { error, message, memberId: null, memberEpoch: 0, heartbeatIntervalMs: 0, assignment: null }
}

function leave(reconciler: GroupReconciler, request: ConsumerHeartbeat, turn: Turn): ConsumerHeartbeatResponse {
  const problem = membershipProblem(reconciler.durable, request)
  if (problem !== null) return rejected(problem)
  reconciler.remove([reconciler.durable.members.get(request.memberId) as Member], 'left', turn)
  return leaveResponse(request)
}

/** The member keeps its partitions except for those that it must revoke, because its process is shutting down. */
function leaveTemporarily(
  reconciler: GroupReconciler,
  request: ConsumerHeartbeat,
  turn: Turn,
): ConsumerHeartbeatResponse {
  const problem = membershipProblem(reconciler.durable, request)
  if (problem !== null) return rejected(problem)
  const member = reconciler.durable.members.get(request.memberId) as Member
  const departed = { memberEpoch: LEAVE_TEMPORARILY, state: MemberState.stable, revoking: NOTHING }
  turn.out.record(currentRecord(reconciler.keyOf(member.memberId), { ...member.current, ...departed }))
  reconciler.restartTimers(member, turn.nowMs)
  return leaveResponse(request)
}

function leaveResponse({ memberId, memberEpoch }: ConsumerHeartbeat): ConsumerHeartbeatResponse {
  return { error: ErrorCode.NONE, message: null, memberId, memberEpoch, heartbeatIntervalMs: 0, assignment: null }
}

function join(reconciler: GroupReconciler, request: ConsumerHeartbeat, turn: Turn): ConsumerHeartbeatResponse {
  const memberId = request.memberId === '' ? randomUuid(reconciler.context.random) : request.memberId
  const { members, statics } = reconciler.durable
  const replaced = request.instanceId === null ? undefined : statics.get(request.instanceId)
  if (replaced !== undefined && replaced !== memberId) reconciler.replace(replaced, memberId, turn.out)
  else if (!members.has(memberId))
    reconciler.cause({ reason: 'joined', memberId, clientId: request.clientId, detail: '' }, turn.nowMs)
  update(reconciler, request, memberId, turn)
  return toResponse(reconciler, request, reconciler.advance(members.get(memberId) as Member, [], turn))
}

function stay(reconciler: GroupReconciler, request: ConsumerHeartbeat, turn: Turn): ConsumerHeartbeatResponse {
  update(reconciler, request, request.memberId, turn)
  const member = reconciler.durable.members.get(request.memberId) as Member
  return toResponse(reconciler, request, reconciler.advance(member, request.owned, turn))
}

function update(reconciler: GroupReconciler, request: ConsumerHeartbeat, memberId: string, turn: Turn): void {
  const member = reconciler.durable.members.get(memberId) ?? null
  const facts = factsAfter(member?.facts ?? null, request)
  if (request.memberEpoch === 0) reconciler.subscriptions.permissions.forget(memberId)
  reconciler.subscriptions.authorize({ memberId, facts }, request, turn.nowMs)
  reconciler.update({ memberId, facts, isNew: member === null }, turn)
  // The member may have been a classic one until now.
  if (member?.isClassic === false) member.clearClassicTimers()
}

/**
 * Sends the assignment when it has changed or the request contains all fields. Unlike Kafka it is also sent to a member
 * that missed the response with its new epoch.
 */
function toResponse(
  reconciler: GroupReconciler,
  request: ConsumerHeartbeat,
  { member, before }: Reconciled,
): ConsumerHeartbeatResponse {
  const { current, memberId } = member
  const subscribes = request.topicNames !== null || request.topicRegex !== null
  const isFullRequest = request.rebalanceTimeoutMs !== -1 && subscribes && request.owned !== null
  const hasChanged = request.memberEpoch !== before.memberEpoch || !samePartitions(before.assigned, current.assigned)
  const sendsAssignment = request.memberEpoch === 0 || isFullRequest || hasChanged
  return {
    error: ErrorCode.NONE,
    message: null,
    memberId,
    memberEpoch: current.memberEpoch,
    heartbeatIntervalMs: heartbeatIntervalMs(reconciler, member),
    assignment: sendsAssignment ? topicPartitions(current.assigned) : null,
  }
}

function heartbeatIntervalMs(reconciler: GroupReconciler, { current }: Member): number {
  const { heartbeatIntervalMs: usualMs } = reconciler.times
  if (current.state !== MemberState.waiting && !reconciler.history.inProgress) return usualMs
  return rebalancingIntervalMs(reconciler.durable.members.size, usualMs)
}

export function rebalancingIntervalMs(members: number, usualMs: number, minMs = REBALANCING_HEARTBEAT_MS): number {
  return Math.min(Math.max(minMs, members * REBALANCING_HEARTBEAT_PER_MEMBER_MS), usualMs)
}
