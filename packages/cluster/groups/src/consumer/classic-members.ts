import { ErrorCode, randomUuid } from '@millrace/base'
import { CONSUMER_PROTOCOL, encodeAssignment, readSubscription } from '../classic/consumer-protocol.ts'
import type { PartitionsByName, Subscription } from '../classic/consumer-protocol.ts'
import { fitsRecord } from '../classic/member.ts'
import { joinFailed, syncFailed } from '../classic/responses.ts'
import type { TopicsView } from '../config.ts'
import type {
  Heartbeat,
  JoinGroup,
  JoinGroupResponse,
  LeaveGroup,
  LeaveGroupResponse,
  MemberIdentity,
  SyncGroup,
  SyncGroupResponse,
  TopicPartitions,
} from '../requests.ts'
import type { CallContext } from '../decision.ts'
import type { GroupReconciler } from './group-reconciler.ts'
import { causeDetail } from '../rebalance-history.ts'
import type { Member } from './member.ts'
import { classicMetadata } from './member-metadata.ts'
import { MemberState } from './reconciliation.ts'

/**
 * Classic members in a consumer group. No request waits: JoinGroup returns the member's epoch as the generation,
 * SyncGroup returns the partitions that the member may own now, and Heartbeat returns REBALANCE_IN_PROGRESS when the
 * member must rejoin to make progress. No member is leader, so the coordinator itself decodes subscriptions and
 * encodes assignments.
 */

/** JoinGroup, all versions. The caller has already checked the fields of the request. */
export function joinClassic(reconciler: GroupReconciler, request: JoinGroup, call: CallContext): void {
  call.out.respond(reconciler.groupId, request.reply, joinOutcome(reconciler, request, call))
}

function joinOutcome(reconciler: GroupReconciler, request: JoinGroup, call: CallContext): JoinGroupResponse {
  const { groupInstanceId, memberId } = request
  const error = validateJoin(reconciler, request)
  const subscription = readSubscription(request.protocols[0]?.metadata ?? NOTHING)
  if (error !== ErrorCode.NONE) return joinFailed('', error)
  // Reject a subscription that would not fit into the member's record.
  if (!fitsRecord(request.protocols)) return joinFailed('', ErrorCode.INVALID_REQUEST)
  const id = memberId === '' ? randomUuid(reconciler.context.random) : memberId
  if (memberId === '' && groupInstanceId === null && request.requireKnownMemberId)
    return joinFailed(id, ErrorCode.MEMBER_ID_REQUIRED)
  if (subscription === null) return joinFailed('', ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  const member = addOrUpdate(reconciler, request, { id, subscription }, call)
  return joinResponse(member)
}

function validateJoin(
  reconciler: GroupReconciler,
  { memberId, groupInstanceId, protocolType, protocols }: JoinGroup,
): ErrorCode {
  const { replayed, context } = reconciler
  const { members, staticMembers } = replayed
  const holder = groupInstanceId === null ? undefined : staticMembers.get(groupInstanceId)
  const exists = members.has(memberId) || holder !== undefined
  if (!exists && members.size >= context.config.consumer.maxSize) return ErrorCode.GROUP_MAX_SIZE_REACHED
  const names = protocols.map(({ name }) => name)
  if (protocolType !== CONSUMER_PROTOCOL || !replayed.supportsOneOf(names, members.get(holder ?? memberId) ?? null))
    return ErrorCode.INCONSISTENT_GROUP_PROTOCOL
  if (groupInstanceId === null || memberId === '' || holder === memberId) return ErrorCode.NONE
  return holder === undefined ? ErrorCode.UNKNOWN_MEMBER_ID : ErrorCode.FENCED_INSTANCE_ID
}

/** Adds or updates the member and takes one step towards its target assignment. */
function addOrUpdate(
  reconciler: GroupReconciler,
  request: JoinGroup,
  { id, subscription }: { readonly id: string; readonly subscription: Subscription },
  call: CallContext,
): Member {
  const { members, staticMembers } = reconciler.replayed
  const { groupInstanceId, clientId } = request
  const replaced = groupInstanceId === null ? undefined : staticMembers.get(groupInstanceId)
  if (replaced !== undefined && replaced !== id) reconciler.replace(replaced, id, call.out)
  else if (!members.has(id))
    reconciler.recordCause({ reason: 'joined', memberId: id, clientId, detail: request.reason ?? '' }, call.nowMs)
  const known = members.get(id) ?? null
  const metadata = classicMetadata(known?.metadata ?? null, request, subscription)
  reconciler.subscriptions.authorize({ memberId: id, metadata }, request, call.nowMs)
  reconciler.update({ memberId: id, metadata, isNew: known === null }, call)
  const member = members.get(id) as Member
  member.rejoinDueMs = Number.POSITIVE_INFINITY
  member.syncDueMs = call.nowMs + metadata.rebalanceTimeoutMs
  reconciler.reconcileMember(member, ownedBy(subscription, reconciler.context.topics), call)
  return member
}

function joinResponse({ memberId, current, metadata }: Member): JoinGroupResponse {
  return {
    error: ErrorCode.NONE,
    generation: current.memberEpoch,
    protocolType: CONSUMER_PROTOCOL,
    protocolName: metadata.classic?.protocols[0]?.name ?? '',
    leader: '',
    skipAssignment: false,
    memberId,
    members: [],
  }
}

function ownedBy({ owned }: Subscription, topics: TopicsView): TopicPartitions[] {
  return owned.flatMap(({ topic, partitions }) => {
    const id = topics.byName(topic)?.id
    return id === undefined ? [] : [{ topicId: id, partitions }]
  })
}

/** SyncGroup, all versions: returns the partitions assigned to the member. Assignments in the request are ignored. */
export function syncClassic(reconciler: GroupReconciler, request: SyncGroup, call: CallContext): void {
  call.out.respond(reconciler.groupId, request.reply, syncOutcome(reconciler, request, call))
}

function syncOutcome(reconciler: GroupReconciler, request: SyncGroup, { nowMs }: CallContext): SyncGroupResponse {
  const member = findMember(reconciler, request)
  if (typeof member === 'number') return syncFailed(member)
  const protocol = member.metadata.classic?.protocols[0]
  const { protocolType, protocolName } = request
  const isOther =
    (protocolType !== null && protocolType !== CONSUMER_PROTOCOL) ||
    (protocolName !== null && protocolName !== protocol?.name)
  if (isOther) return syncFailed(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  if (member.current.memberEpoch < reconciler.replayed.targetEpoch && !member.isRevoking) {
    expectRejoin(reconciler, member, nowMs)
    return syncFailed(ErrorCode.REBALANCE_IN_PROGRESS)
  }
  member.syncDueMs = Number.POSITIVE_INFINITY
  reconciler.restartSession(member, nowMs)
  const assignment = encodeAssignment(assignedTo(member, reconciler.context.topics), protocol?.metadata ?? NOTHING)
  return { error: ErrorCode.NONE, protocolType: CONSUMER_PROTOCOL, protocolName: protocol?.name ?? '', assignment }
}

function assignedTo({ current }: Member, topics: TopicsView): PartitionsByName {
  return [...current.assigned].flatMap(([topicId, partitions]) => {
    const topic = topics.byId(topicId)?.name
    return topic === undefined ? [] : [{ topic, partitions: [...partitions.keys()] }]
  })
}

/** Heartbeat, all versions. */
export function heartbeatClassic(reconciler: GroupReconciler, request: Heartbeat, call: CallContext): void {
  call.out.respond(reconciler.groupId, request.reply, { error: heartbeatOutcome(reconciler, request, call.nowMs) })
}

function heartbeatOutcome(reconciler: GroupReconciler, request: Heartbeat, nowMs: number): ErrorCode {
  const member = findMember(reconciler, request)
  if (typeof member === 'number') return member
  reconciler.restartSession(member, nowMs)
  if (reconciler.subscriptions.authorize(member, request, nowMs)) reconciler.wakeAt(nowMs)
  if (!hasToRejoin(reconciler, member)) return ErrorCode.NONE
  expectRejoin(reconciler, member, nowMs)
  return ErrorCode.REBALANCE_IN_PROGRESS
}

/**
 * Whether a classic member must rejoin: there is a newer target assignment, it must revoke partitions, or partitions
 * that it was waiting for are now free.
 */
function hasToRejoin(reconciler: GroupReconciler, member: Member): boolean {
  if (member.current.memberEpoch < reconciler.replayed.targetEpoch || member.isRevoking) return true
  return member.current.state === MemberState.waiting && !reconciler.waitsForOthers(member)
}

function expectRejoin(reconciler: GroupReconciler, member: Member, nowMs: number): void {
  if (member.rejoinDueMs === Number.POSITIVE_INFINITY) member.rejoinDueMs = nowMs + member.metadata.rebalanceTimeoutMs
  reconciler.wakeAt(member.rejoinDueMs)
}

/** The classic member that sent the request, or the error when its id, instance id or generation is wrong. */
function findMember(
  { replayed }: GroupReconciler,
  { memberId, groupInstanceId, generation }: MemberIdentity,
): Member | ErrorCode {
  if (groupInstanceId !== null) {
    const holder = replayed.staticMembers.get(groupInstanceId)
    if (holder === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
    if (holder !== memberId) return ErrorCode.FENCED_INSTANCE_ID
  }
  const member = replayed.members.get(memberId)
  if (member === undefined || !member.isClassic) return ErrorCode.UNKNOWN_MEMBER_ID
  return member.current.memberEpoch === generation ? member : ErrorCode.ILLEGAL_GENERATION
}

/** LeaveGroup, all versions. Operators can also use this API to remove members that use the consumer protocol. */
export function leaveClassic(reconciler: GroupReconciler, request: LeaveGroup, call: CallContext): void {
  const leaving = new Set<Member>()
  const members = request.members.map(({ memberId, groupInstanceId, reason }) => {
    const member = leavingMember(reconciler, memberId, groupInstanceId)
    if (typeof member === 'number') return { memberId, groupInstanceId, error: member }
    member.leaveReason = causeDetail(reason)
    leaving.add(member)
    return { memberId, groupInstanceId, error: ErrorCode.NONE }
  })
  const byOperator = request.members.every(({ memberId }) => memberId === '')
  if (leaving.size > 0) reconciler.remove([...leaving], byOperator ? 'removed' : 'left', call)
  const response: LeaveGroupResponse = { error: ErrorCode.NONE, members }
  call.out.respond(reconciler.groupId, request.reply, response)
}

function leavingMember(
  { replayed }: GroupReconciler,
  memberId: string,
  groupInstanceId: string | null,
): Member | ErrorCode {
  const holder = groupInstanceId === null ? memberId : replayed.staticMembers.get(groupInstanceId)
  const member = holder === undefined ? undefined : replayed.members.get(holder)
  if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
  // Allow an empty member ID, because operators remove static members by instance ID alone.
  const isFenced = groupInstanceId !== null && memberId !== '' && memberId !== holder
  return isFenced ? ErrorCode.FENCED_INSTANCE_ID : member
}

const NOTHING = new Uint8Array(0)
