import { ErrorCode } from '@millrace/base'
import type { InitProducerIdRequest, InitProducerIdResponse } from '@millrace/protocol'
import type { InitProducerIdResult } from '@millrace/transactions'
import { Operation } from '@millrace/security'
import { type AccessRule } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import { callTransactionCoordinator, fencedError } from '../transactions/coordinator-requests.ts'

/** The first version that supports PRODUCER_FENCED. */
const FENCED_SINCE = 4

/**
 * Gives an idempotent producer a new id with epoch 0. Any broker can do this, and the producer later bumps the epoch by
 * itself (KIP-360). Until the broker has a block of ids, it returns COORDINATOR_LOAD_IN_PROGRESS, and clients retry at
 * once.
 *
 * If the request has a transactional id, the coordinator fences the previous producer with that id and aborts that
 * producer's open transaction. Meanwhile the client gets CONCURRENT_TRANSACTIONS and retries.
 */
export function initProducerId(
  exchange: Exchange<InitProducerIdResponse>,
  request: InitProducerIdRequest,
  deps: HandlerDeps,
): void {
  const { transactionalId, transactionTimeoutMs: timeoutMs, producerId, producerEpoch } = request
  const buildResponse = ({ error, ...identity }: InitProducerIdResult): InitProducerIdResponse => ({
    throttleTimeMs: 0,
    errorCode: fencedError(error, exchange, FENCED_SINCE),
    ...identity,
  })
  const failed = (error: ErrorCode): InitProducerIdResponse =>
    buildResponse({ error, producerId: -1, producerEpoch: -1 })
  if (transactionalId === null) return exchange.respond(buildResponse(deps.broker.producerIds.init(request)))
  if (transactionalId === '') return exchange.respond(failed(ErrorCode.INVALID_REQUEST))
  callTransactionCoordinator<InitProducerIdResult, InitProducerIdResponse>(
    exchange,
    {
      transactionalId,
      request: (reply) => ({ kind: 'initProducer', transactionalId, timeoutMs, producerId, producerEpoch, reply }),
      toResponse: buildResponse,
      failed,
    },
    deps,
  )
}

/** A non-transactional producer needs WRITE on at least one topic. */
export const initProducerIdAccess: AccessRule<InitProducerIdRequest, InitProducerIdResponse> = ({
  request,
  permissions,
}) => {
  const { transactionalId } = request
  const denied = (errorCode: ErrorCode) => ({
    response: { throttleTimeMs: 0, errorCode, producerId: -1, producerEpoch: -1 },
  })
  if (transactionalId !== null)
    return permissions.mayTransactionalId(Operation.WRITE, transactionalId)
      ? null
      : denied(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
  if (permissions.canCluster(Operation.IDEMPOTENT_WRITE) || permissions.mayAnyTopic(Operation.WRITE)) return null
  return denied(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
}
