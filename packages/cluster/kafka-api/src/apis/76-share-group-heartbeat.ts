import type { ShareHeartbeat } from '@millrace/groups'
import type { ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse } from '@millrace/protocol'
import type { Exchange } from '../connections/exchange.ts'
import { callCoordinator, clientHost } from '../groups/coordinator-requests.ts'
import { heartbeatResponse, refusedHeartbeat, subscriptionBytes } from '../groups/heartbeats.ts'
import type { HandlerDeps } from '../handler-deps.ts'

/**
 * Handles the request with which a share group member joins, stays alive, receives its partitions and leaves (KIP-932).
 */
export function shareGroupHeartbeat(
  exchange: Exchange<ShareGroupHeartbeatResponse>,
  { subscribedTopicNames: topicNames, ...request }: ShareGroupHeartbeatRequest,
  deps: HandlerDeps,
): void {
  const heartbeat = { ...request, topicNames, clientId: exchange.clientId ?? '', clientHost: clientHost(exchange) }
  const coordinatorRequest = {
    groupId: request.groupId,
    needsShareState: request.memberEpoch === 0,
    retainedBytes: subscriptionBytes(topicNames),
    request: (reply: ShareHeartbeat['reply']): ShareHeartbeat => ({ kind: 'shareHeartbeat', ...heartbeat, reply }),
    toResponse: heartbeatResponse,
    failed: refusedHeartbeat,
  }
  callCoordinator(exchange, coordinatorRequest, deps)
}
