import { ErrorCode, randomUuid } from '@millrace/base'
import type { ConsumerHeartbeat, ConsumerHeartbeatResponse } from '../requests.ts'
import type { CallContext } from '../decision.ts'
import { validateJoin, validateMember, validateMembership, validatePattern } from './membership-checks.ts'
import type { Reconciled, GroupReconciler } from './group-reconciler.ts'
import { currentRecord } from './group-records.ts'
import { validateHeartbeat, LEAVE, LEAVE_TEMPORARILY, notMember } from './heartbeat-checks.ts'
import type { Rejection } from './heartbeat-checks.ts'
import { NOTHING, samePartitions, topicPartitions } from './owned-partitions.ts'
import { causeDetail } from '../rebalance-history.ts'
import type { Member } from './member.ts'
import { mergeMetadata } from './member-metadata.ts'
import { MemberState } from './reconciliation.ts'

/**
 * The heartbeat interval during a rebalance. It is short because a member learns only from a heartbeat response that a
 * partition has become free. The interval grows for large groups, to stay within 100 heartbeats per second.
 */
const REBALANCING_HEARTBEAT_MS = 500
const REBALANCING_HEARTBEAT_PER_MEMBER_MS = 10

/** ConsumerGroupHeartbeat, all versions: a member joins, stays or leaves. */
export function handleHeartbeat(
  reconciler: GroupReconciler,
  request: ConsumerHeartbeat,
  call: CallContext,
): ConsumerHeartbeatResponse {
  const problem = validateHeartbeat(request, reconciler.context.config) ?? validatePattern(reconciler.replayed, request)
  if (problem !== null) return errorResponse(problem)
  if (request.memberEpoch !== 0 && !reconciler.replayed.exists)
    return errorResponse(notMember(request, `group ${reconciler.groupId} does not exist`))
  if (request.memberEpoch === LEAVE) return leave(reconciler, request, call)
  if (request.memberEpoch === LEAVE_TEMPORARILY) return leaveTemporarily(reconciler, request, call)
  const membership =
    request.memberEpoch === 0
      ? validateJoin(reconciler.replayed, request, reconciler.context.config.consumer.maxSize)
      : validateMember(reconciler.replayed, request)
  if (membership !== null) return errorResponse(membership)
  return request.memberEpoch === 0 ? join(reconciler, request, call) : regularHeartbeat(reconciler, request, call)
}

export function errorResponse({ error, message }: Rejection): ConsumerHeartbeatResponse {
  return { error, message, memberId: null, memberEpoch: 0, heartbeatIntervalMs: 0, assignment: null }
}

function leave(reconciler: GroupReconciler, request: ConsumerHeartbeat, call: CallContext): ConsumerHeartbeatResponse {
  const problem = validateMembership(reconciler.replayed, request)
  if (problem !== null) return errorResponse(problem)
  const member = reconciler.replayed.members.get(request.memberId) as Member
  member.leaveReason = causeDetail(request.reason)
  reconciler.remove([member], 'left', call)
  return leaveResponse(request)
}

/**
 * Handles a static member that shuts down and will return. It keeps its assigned partitions, but any that it was
 * revoking are released.
 */
function leaveTemporarily(
  reconciler: GroupReconciler,
  request: ConsumerHeartbeat,
  call: CallContext,
): ConsumerHeartbeatResponse {
  const problem = validateMembership(reconciler.replayed, request)
  if (problem !== null) return errorResponse(problem)
  const member = reconciler.replayed.members.get(request.memberId) as Member
  member.leaveReason = causeDetail(request.reason)
  const { memberId, metadata, leaveReason: detail } = member
  reconciler.history.addDeparture({ reason: 'left', memberId, clientId: metadata.clientId, detail }, call.nowMs)
  const departed = { memberEpoch: LEAVE_TEMPORARILY, state: MemberState.stable, revoking: NOTHING }
  call.out.record(currentRecord(reconciler.memberKey(memberId), { ...member.current, ...departed }))
  reconciler.restartTimers(member, call.nowMs)
  return leaveResponse(request)
}

function leaveResponse({ memberId, memberEpoch }: ConsumerHeartbeat): ConsumerHeartbeatResponse {
  return { error: ErrorCode.NONE, message: null, memberId, memberEpoch, heartbeatIntervalMs: 0, assignment: null }
}

function join(reconciler: GroupReconciler, request: ConsumerHeartbeat, call: CallContext): ConsumerHeartbeatResponse {
  const memberId = request.memberId === '' ? randomUuid(reconciler.context.random) : request.memberId
  const { members, staticMembers } = reconciler.replayed
  const replaced = request.instanceId === null ? undefined : staticMembers.get(request.instanceId)
  if (replaced !== undefined && replaced !== memberId) reconciler.replace(replaced, memberId, call.out)
  else if (!members.has(memberId))
    reconciler.recordCause({ reason: 'joined', memberId, clientId: request.clientId, detail: '' }, call.nowMs)
  update(reconciler, request, memberId, call)
  return toResponse(reconciler, request, reconciler.reconcileMember(members.get(memberId) as Member, [], call))
}

function regularHeartbeat(
  reconciler: GroupReconciler,
  request: ConsumerHeartbeat,
  call: CallContext,
): ConsumerHeartbeatResponse {
  update(reconciler, request, request.memberId, call)
  const member = reconciler.replayed.members.get(request.memberId) as Member
  return toResponse(reconciler, request, reconciler.reconcileMember(member, request.owned, call))
}

function update(reconciler: GroupReconciler, request: ConsumerHeartbeat, memberId: string, call: CallContext): void {
  const member = reconciler.replayed.members.get(memberId) ?? null
  if (member !== null) member.leaveReason = ''
  const metadata = mergeMetadata(member?.metadata ?? null, request)
  if (request.memberEpoch === 0) reconciler.subscriptions.permissions.forget(memberId)
  reconciler.subscriptions.authorize({ memberId, metadata }, request, call.nowMs)
  reconciler.update({ memberId, metadata, isNew: member === null }, call)
  // The member may have just switched from the classic protocol, so clear any leftover classic timers.
  if (member?.isClassic === false) member.clearClassicTimers()
}

/**
 * Builds the heartbeat response. The assignment is included in three cases:
 *
 * - The assignment has changed.
 * - The member is joining, or has resent its subscription, owned partitions and rebalance timeout.
 * - The member missed the response with its new epoch. Kafka omits the assignment in this case.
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
  const { heartbeatIntervalMs: configuredMs } = reconciler.times
  if (current.state !== MemberState.waiting && !reconciler.history.inProgress) return configuredMs
  return rebalancingIntervalMs(reconciler.replayed.members.size, configuredMs)
}

export function rebalancingIntervalMs(members: number, configuredMs: number, minMs = REBALANCING_HEARTBEAT_MS): number {
  return Math.min(Math.max(minMs, members * REBALANCING_HEARTBEAT_PER_MEMBER_MS), configuredMs)
}
