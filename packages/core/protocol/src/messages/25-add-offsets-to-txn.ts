import { int16, int32, int64, message, string } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/** Adds a group's offsets to a transaction. Clients send it before TxnOffsetCommit requests of version 4 or lower. */
export const AddOffsetsToTxnRequest = message({
  key: 25,
  name: 'AddOffsetsToTxnRequest',
  versions: [0, 4],
  flexible: 3,
  fields: {
    transactionalId: string,
    producerId: int64,
    producerEpoch: int16,
    groupId: string,
  },
})
export type AddOffsetsToTxnRequest = TypeOf<typeof AddOffsetsToTxnRequest>

/** The response to {@link AddOffsetsToTxnRequest}, in the same version. */
export const AddOffsetsToTxnResponse = message({
  key: 25,
  name: 'AddOffsetsToTxnResponse',
  versions: [0, 4],
  flexible: 3,
  fields: {
    throttleTimeMs: int32,
    errorCode: int16,
  },
})
export type AddOffsetsToTxnResponse = TypeOf<typeof AddOffsetsToTxnResponse>

/** The API of {@link AddOffsetsToTxnRequest} and {@link AddOffsetsToTxnResponse}. */
export const AddOffsetsToTxnApi = api(AddOffsetsToTxnRequest, AddOffsetsToTxnResponse)
