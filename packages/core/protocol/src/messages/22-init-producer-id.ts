import { int16, int32, int64, message, nullableString, since } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Returns a producer id and epoch, for an idempotent producer or for a transactional id.
 * Version 2 is flexible, 3 lets a producer keep its id (KIP-360).
 */
export const InitProducerIdRequest = message({
  key: 22,
  name: 'InitProducerIdRequest',
  versions: [0, 5],
  flexible: 2,
  fields: {
    transactionalId: nullableString,
    transactionTimeoutMs: int32,
    producerId: since(3, int64, -1),
    producerEpoch: since(3, int16, -1),
  },
})
export type InitProducerIdRequest = TypeOf<typeof InitProducerIdRequest>

/** The response to {@link InitProducerIdRequest}, in the same version. */
export const InitProducerIdResponse = message({
  key: 22,
  name: 'InitProducerIdResponse',
  versions: [0, 5],
  flexible: 2,
  fields: {
    throttleTimeMs: int32,
    errorCode: int16,
    producerId: int64,
    producerEpoch: int16,
  },
})
export type InitProducerIdResponse = TypeOf<typeof InitProducerIdResponse>

/** The API of {@link InitProducerIdRequest} and {@link InitProducerIdResponse}. */
export const InitProducerIdApi = api(InitProducerIdRequest, InitProducerIdResponse)
