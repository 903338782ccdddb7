import { ErrorCode } from '@millrace/base'
import { type JoinGroup, type JoinGroupResponse as JoinResult, protocolBytes } from '@millrace/groups'
import type { JoinGroupRequest, JoinGroupResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import type { AccessRule } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import { callCoordinator, clientHost } from '../groups/coordinator-requests.ts'
import { topicAccess } from '../groups/topic-access.ts'
import type { HandlerDeps } from '../handler-deps.ts'

/** The first version with a rebalance timeout. Earlier versions use the session timeout in its place. */
const REBALANCE_TIMEOUT_SINCE = 1
/** The first version in which a new member gets its id before it joins (KIP-394). */
const KNOWN_MEMBER_ID_SINCE = 4
/** The first version in which the protocol name may be null. */
const NULL_PROTOCOL_SINCE = 7
/** The first version in which the leader can be instructed to skip the assignment (KIP-814). */
const SKIP_ASSIGNMENT_SINCE = 9

/** Joins a classic group. The response waits for the other members, up to their rebalance timeout. */
export function joinGroup(exchange: Exchange<JoinGroupResponse>, request: JoinGroupRequest, deps: HandlerDeps): void {
  const { version } = exchange
  const { groupId, memberId } = request
  if (groupId === '') return exchange.respond(failed(memberId, ErrorCode.INVALID_GROUP_ID, version))
  const join = { ...toJoinGroup(exchange, request), ...topicAccess(exchange, deps) }
  const coordinatorRequest = {
    groupId,
    // If the coordinator is still loading, wait instead of returning an error. After a rejected join, kafkajs may send
    // its heartbeats to the new coordinator but its commits to the old one.
    waitsForLoading: true,
    retainedBytes: protocolBytes(join.protocols),
    request: (reply: JoinGroup['reply']): JoinGroup => ({ ...join, reply }),
    toResponse: (result: JoinResult) => buildResponse(result, version),
    failed: (error: ErrorCode) => failed(memberId, error, version),
  }
  exchange.hasOpaqueBytes(join.protocols.reduce((sum, { metadata }) => sum + metadata.length, 0))
  callCoordinator(exchange, coordinatorRequest, deps)
}

function toJoinGroup(exchange: Exchange<JoinGroupResponse>, request: JoinGroupRequest): Omit<JoinGroup, 'reply'> {
  const { version, clientId } = exchange
  const { groupId, memberId, groupInstanceId, sessionTimeoutMs, protocolType, protocols, reason } = request
  return {
    kind: 'joinGroup',
    groupId,
    memberId,
    groupInstanceId,
    sessionTimeoutMs,
    rebalanceTimeoutMs: version >= REBALANCE_TIMEOUT_SINCE ? request.rebalanceTimeoutMs : sessionTimeoutMs,
    protocolType,
    // Copy the metadata, because the coordinator retains it and a view would pin the whole request buffer.
    protocols: protocols.map(({ name, metadata }) => ({ name, metadata: Uint8Array.from(metadata) })),
    reason,
    requireKnownMemberId: version >= KNOWN_MEMBER_ID_SINCE,
    supportsSkippingAssignment: version >= SKIP_ASSIGNMENT_SINCE,
    clientId: clientId ?? '',
    clientHost: clientHost(exchange),
  }
}

function buildResponse(result: JoinResult, version: number): JoinGroupResponse {
  return {
    throttleTimeMs: 0,
    errorCode: result.error,
    generationId: result.generation,
    protocolType: result.protocolType,
    protocolName: result.protocolName ?? (version >= NULL_PROTOCOL_SINCE ? null : ''),
    leader: result.leader,
    skipAssignment: version >= SKIP_ASSIGNMENT_SINCE && result.skipAssignment,
    memberId: result.memberId,
    members: [...result.members],
  }
}

function failed(memberId: string, error: ErrorCode, version: number): JoinGroupResponse {
  const unknown = { generation: -1, protocolType: null, protocolName: null, leader: '', skipAssignment: false }
  return buildResponse({ ...unknown, error, memberId, members: [] }, version)
}

/**
 * Checks access to the group when the request arrives, and again before the response, which can be sent much later.
 *
 * The group leader receives the other members' full subscriptions, even topics that it is not authorized to describe.
 * Without those names, the leader could neither report that it lacks access to the topics, nor assign them once access
 * is granted.
 */
export const joinGroupAccess: AccessRule<JoinGroupRequest, JoinGroupResponse> = ({ request, version, permissions }) => {
  const denial = (): JoinGroupResponse | null =>
    permissions.mayGroup(Operation.READ, request.groupId)
      ? null
      : failed('', ErrorCode.GROUP_AUTHORIZATION_FAILED, version)
  const response = denial()
  return response === null ? { complete: (joined) => denial() ?? joined } : { response }
}
