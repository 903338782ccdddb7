import { ErrorCode } from '@millrace/base'
import type { EndTxnRequest, EndTxnResponse } from '@millrace/protocol'
import type { InitProducerIdResult } from '@millrace/transactions'
import { Operation } from '@millrace/security'
import { type AccessRule } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import { callTransactionCoordinator, fencedError } from '../transactions/coordinator-requests.ts'

/** The first version that supports PRODUCER_FENCED. */
const FENCED_SINCE = 2
/** The first version that bumps the producer epoch (KIP-890). */
const BUMPS_EPOCH_SINCE = 5

/**
 * Commits or aborts a transaction. The response is sent once the decision is committed, and the markers are written
 * afterwards. From version 5, it returns a new epoch, so that delayed requests cannot affect the next transaction.
 */
export function endTxn(
  exchange: Exchange<EndTxnResponse>,
  { transactionalId, producerId, producerEpoch, committed: commit }: EndTxnRequest,
  deps: HandlerDeps,
): void {
  const raisesEpoch = exchange.version >= BUMPS_EPOCH_SINCE
  const buildResponse = ({ error, ...identity }: InitProducerIdResult): EndTxnResponse => ({
    throttleTimeMs: 0,
    errorCode: fencedError(error, exchange, FENCED_SINCE),
    ...identity,
  })
  const producer = { transactionalId, producerId, producerEpoch }
  callTransactionCoordinator<InitProducerIdResult, EndTxnResponse>(
    exchange,
    {
      transactionalId,
      request: (reply) => ({ kind: 'endTransaction', ...producer, commit, raisesEpoch, reply }),
      toResponse: buildResponse,
      failed: (error: ErrorCode) => buildResponse({ error, producerId: -1, producerEpoch: -1 }),
    },
    deps,
  )
}

export const endTxnAccess: AccessRule<EndTxnRequest, EndTxnResponse> = ({ request, permissions }) => {
  if (permissions.mayTransactionalId(Operation.WRITE, request.transactionalId)) return null
  const errorCode = ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
  return { response: { throttleTimeMs: 0, errorCode, producerId: -1, producerEpoch: -1 } }
}
