import { ErrorCode } from '@millrace/base'
import type { Heartbeat } from '@millrace/groups'
import type { HeartbeatRequest, HeartbeatResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { onGroup } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import { callCoordinator } from '../groups/coordinator-requests.ts'
import { topicAccess } from '../groups/topic-access.ts'
import type { HandlerDeps } from '../handler-deps.ts'

/**
 * Keeps a member of a classic group alive. REBALANCE_IN_PROGRESS tells it to rejoin. Heartbeats succeed while the
 * coordinator is loading, because clients do not expect COORDINATOR_LOAD_IN_PROGRESS here.
 */
export function heartbeat(
  exchange: Exchange<HeartbeatResponse>,
  { groupId, memberId, groupInstanceId, generationId: generation }: HeartbeatRequest,
  deps: HandlerDeps,
): void {
  const buildResponse = (errorCode: ErrorCode): HeartbeatResponse => ({ throttleTimeMs: 0, errorCode })
  if (groupId === '') return exchange.respond(buildResponse(ErrorCode.INVALID_GROUP_ID))
  const coordinatorRequest = {
    groupId,
    request: (reply: Heartbeat['reply']): Heartbeat => ({
      kind: 'heartbeat',
      groupId,
      memberId,
      groupInstanceId,
      generation,
      ...topicAccess(exchange, deps),
      reply,
    }),
    toResponse: ({ error }: { readonly error: ErrorCode }) => buildResponse(error),
    failed: (error: ErrorCode) =>
      buildResponse(error === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS ? ErrorCode.NONE : error),
  }
  callCoordinator(exchange, coordinatorRequest, deps)
}

export const heartbeatAccess = onGroup<HeartbeatRequest, HeartbeatResponse>(Operation.READ, (errorCode) => ({
  throttleTimeMs: 0,
  errorCode,
}))
