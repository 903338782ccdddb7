import { ErrorCode } from '@millrace/base'
import type { ConsumerHeartbeat } from '@millrace/groups'
import type { ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse } from '@millrace/protocol'
import type { Exchange } from '../connections/exchange.ts'
import { callCoordinator, clientHost } from '../groups/coordinator-requests.ts'
import { failedHeartbeat, heartbeatResponse, refusedHeartbeat, subscriptionBytes } from '../groups/heartbeats.ts'
import { topicAccess } from '../groups/topic-access.ts'
import type { HandlerDeps } from '../handler-deps.ts'

/** The first version in which members choose their own id (KIP-1082). */
const CLIENT_MEMBER_ID_SINCE = 1

/**
 * Handles ConsumerGroupHeartbeat (KIP-848). A member uses this one request to join, stay alive, receive and revoke
 * partitions, and leave.
 */
export function consumerGroupHeartbeat(
  exchange: Exchange<ConsumerGroupHeartbeatResponse>,
  request: ConsumerGroupHeartbeatRequest,
  deps: HandlerDeps,
): void {
  const problem = validationError(request, exchange.version)
  if (problem !== null) return exchange.respond(failedHeartbeat(ErrorCode.INVALID_REQUEST, problem))
  const heartbeat = { ...toHeartbeat(exchange, request), ...topicAccess(exchange, deps) }
  const coordinatorRequest = {
    groupId: request.groupId,
    retainedBytes: subscriptionBytes(heartbeat.topicNames),
    request: (reply: ConsumerHeartbeat['reply']): ConsumerHeartbeat => ({ ...heartbeat, reply }),
    toResponse: heartbeatResponse,
    failed: refusedHeartbeat,
  }
  callCoordinator(exchange, coordinatorRequest, deps)
}

/** Validates the request, using the same error messages as Kafka. */
function validationError({ groupId, memberId }: ConsumerGroupHeartbeatRequest, version: number): string | null {
  if (groupId === '') return 'GroupId can not be empty.'
  return memberId === '' && version >= CLIENT_MEMBER_ID_SINCE ? 'MemberId can not be empty.' : null
}

function toHeartbeat(
  exchange: Exchange<ConsumerGroupHeartbeatResponse>,
  request: ConsumerGroupHeartbeatRequest,
): Omit<ConsumerHeartbeat, 'reply'> {
  const { groupId, memberId, memberEpoch, instanceId, rackId, rebalanceTimeoutMs, serverAssignor } = request
  return {
    kind: 'consumerHeartbeat',
    groupId,
    memberId,
    memberEpoch,
    instanceId,
    rackId,
    rebalanceTimeoutMs,
    serverAssignor,
    topicNames: request.subscribedTopicNames,
    topicRegex: request.subscribedTopicRegex,
    reason: request.reason,
    owned: request.topicPartitions,
    clientId: exchange.clientId ?? '',
    clientHost: clientHost(exchange),
  }
}
