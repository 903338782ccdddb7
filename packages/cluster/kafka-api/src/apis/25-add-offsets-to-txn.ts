import { ErrorCode, OFFSETS_TOPIC } from '@millrace/base'
import type { AddOffsetsToTxnRequest, AddOffsetsToTxnResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { type AccessRule } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import { callTransactionCoordinator, fencedError } from '../transactions/coordinator-requests.ts'

/** The first version that supports PRODUCER_FENCED. */
const FENCED_SINCE = 2

/** Adds the group's `__consumer_offsets` partition to a transaction. */
export function addOffsetsToTxn(
  exchange: Exchange<AddOffsetsToTxnResponse>,
  { transactionalId, producerId, producerEpoch, groupId }: AddOffsetsToTxnRequest,
  deps: HandlerDeps,
): void {
  const buildResponse = (error: ErrorCode): AddOffsetsToTxnResponse => ({
    throttleTimeMs: 0,
    errorCode: fencedError(error, exchange, FENCED_SINCE),
  })
  const partitions = [{ topic: OFFSETS_TOPIC, partitions: [deps.broker.groups.partitionOf(groupId)] }]
  const producer = { transactionalId, producerId, producerEpoch }
  callTransactionCoordinator<{ readonly error: ErrorCode }, AddOffsetsToTxnResponse>(
    exchange,
    {
      transactionalId,
      request: (reply) => ({ kind: 'addPartitions', ...producer, partitions, raisesEpoch: false, reply }),
      toResponse: ({ error }) => buildResponse(error),
      failed: buildResponse,
    },
    deps,
  )
}

export const addOffsetsToTxnAccess: AccessRule<AddOffsetsToTxnRequest, AddOffsetsToTxnResponse> = ({
  request,
  permissions,
}) => {
  if (!permissions.mayTransactionalId(Operation.WRITE, request.transactionalId))
    return { response: { throttleTimeMs: 0, errorCode: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED } }
  if (!permissions.mayGroup(Operation.READ, request.groupId))
    return { response: { throttleTimeMs: 0, errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED } }
  return null
}
