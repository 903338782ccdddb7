import { bool, ignorable, int16, int32, int64, message, since, string } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/** Commits or aborts a transaction. Since version 5, this also bumps the producer epoch (KIP-890). */
export const EndTxnRequest = message({
  key: 26,
  name: 'EndTxnRequest',
  versions: [0, 5],
  flexible: 3,
  fields: {
    transactionalId: string,
    producerId: int64,
    producerEpoch: int16,
    committed: bool,
  },
})
export type EndTxnRequest = TypeOf<typeof EndTxnRequest>

/**
 * The response to {@link EndTxnRequest}, in the same version. From version 5, it has the producer ID and epoch for the
 * next transaction.
 */
export const EndTxnResponse = message({
  key: 26,
  name: 'EndTxnResponse',
  versions: [0, 5],
  flexible: 3,
  fields: {
    throttleTimeMs: int32,
    errorCode: int16,
    producerId: ignorable(since(5, int64, -1)),
    producerEpoch: ignorable(since(5, int16, -1)),
  },
})
export type EndTxnResponse = TypeOf<typeof EndTxnResponse>

/** The API of {@link EndTxnRequest} and {@link EndTxnResponse}. */
export const EndTxnApi = api(EndTxnRequest, EndTxnResponse)
