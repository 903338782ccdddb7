import { array, int16, int32, int64, message, nullableString, since, string, struct } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Lists the transactional IDs that a broker coordinates (KIP-664). An empty filter matches everything. Version 1 can
 * filter by how long a transaction has been open (KIP-994), and 2 can filter the IDs with a pattern (KIP-1152).
 */
export const ListTransactionsRequest = message({
  key: 66,
  name: 'ListTransactionsRequest',
  versions: [0, 2],
  flexible: 0,
  fields: {
    stateFilters: array(string),
    producerIdFilters: array(int64),
    durationFilter: since(1, int64, -1),
    transactionalIdPattern: since(2, nullableString, null),
  },
})
export type ListTransactionsRequest = TypeOf<typeof ListTransactionsRequest>

/** The response to {@link ListTransactionsRequest}, in the same version. */
export const ListTransactionsResponse = message({
  key: 66,
  name: 'ListTransactionsResponse',
  versions: [0, 2],
  flexible: 0,
  fields: {
    throttleTimeMs: int32,
    errorCode: int16,
    unknownStateFilters: array(string),
    transactionStates: array(struct({ transactionalId: string, producerId: int64, transactionState: string })),
  },
})
export type ListTransactionsResponse = TypeOf<typeof ListTransactionsResponse>

/** The API of {@link ListTransactionsRequest} and {@link ListTransactionsResponse}. */
export const ListTransactionsApi = api(ListTransactionsRequest, ListTransactionsResponse)
