import { ErrorCode, OFFSETS_TOPIC } from '@millrace/base'
import type { AddOffsetsToTxnRequest, AddOffsetsToTxnResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { type Access } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { Services } from '../services.ts'
import { askTransactionCoordinator, fencedError } from '../transactions/coordinator-requests.ts'

/** The first version that supports PRODUCER_FENCED. */
const FENCED_SINCE = 2

/** Adds the partition of `__consumer_offsets` that stores a group's offsets to a transaction. */
export function addOffsetsToTxn(
  exchange: Exchange<AddOffsetsToTxnResponse>,
  { transactionalId, producerId, producerEpoch, groupId }: AddOffsetsToTxnRequest,
  services: Services,
): void {
  const responseOf = (error: ErrorCode): AddOffsetsToTxnResponse => ({
    throttleTimeMs: 0,
    errorCode: fencedError(error, exchange, FENCED_SINCE),
  })
  const partitions = [{ topic: OFFSETS_TOPIC, partitions: [services.broker.groups.partitionOf(groupId)] }]
  const producer = { transactionalId, producerId, producerEpoch }
  askTransactionCoordinator<{ readonly error: ErrorCode }, AddOffsetsToTxnResponse>(
    exchange,
    {
      transactionalId,
      request: (reply) => ({ kind: 'addPartitions', ...producer, partitions, raisesEpoch: false, reply }),
      toResponse: ({ error }) => responseOf(error),
      failed: responseOf,
    },
    services,
  )
}

export const addOffsetsToTxnAccess: Access<AddOffsetsToTxnRequest, AddOffsetsToTxnResponse> = ({
  request,
  permissions,
}) => {
  if (!permissions.mayTransactionalId(Operation.WRITE, request.transactionalId))
    return { response: { throttleTimeMs: 0, errorCode: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED } }
  if (!permissions.mayGroup(Operation.READ, request.groupId))
    return { response: { throttleTimeMs: 0, errorCode: ErrorCode.GROUP_AUTHORIZATION_FAILED } }
  return null
}
