import { ErrorCode } from '@millrace/base'
import type { Heartbeat } from '@millrace/groups'
import type { HeartbeatRequest, HeartbeatResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { onGroup } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import { askCoordinator } from '../groups/coordinator-requests.ts'
import { topicAccess } from '../groups/topic-access.ts'
import type { Services } from '../services.ts'

/**
 * Keeps a member of a classic group alive. REBALANCE_IN_PROGRESS makes it rejoin. While the coordinator loads, all
 * members are assumed to be alive and get no error, because clients do not expect that one here.
 */
export function heartbeat(
  exchange: Exchange<HeartbeatResponse>,
  { groupId, memberId, groupInstanceId, generationId: generation }: HeartbeatRequest,
  services: Services,
): void {
  const responseOf = (errorCode: ErrorCode): HeartbeatResponse => ({ throttleTimeMs: 0, errorCode })
  if (groupId === '') return exchange.respond(responseOf(ErrorCode.INVALID_GROUP_ID))
  const coordinatorRequest = {
    groupId,
    request: (reply: Heartbeat['reply']): Heartbeat => ({
      kind: 'heartbeat',
      groupId,
      memberId,
      groupInstanceId,
      generation,
      ...topicAccess(exchange, services),
      reply,
    }),
    toResponse: ({ error }: { readonly error: ErrorCode }) => responseOf(error),
    failed: (error: ErrorCode) => responseOf(error === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS ? ErrorCode.NONE : error),
  }
  askCoordinator(exchange, coordinatorRequest, services)
}

export const heartbeatAccess = onGroup<HeartbeatRequest, HeartbeatResponse>(Operation.READ, (errorCode) => ({
  throttleTimeMs: 0,
  errorCode,
}))
