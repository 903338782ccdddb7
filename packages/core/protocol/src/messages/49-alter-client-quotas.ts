import { array, bool, float64, int16, int32, message, nullableString, string, struct } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Sets and removes quotas of clients, users and addresses (KIP-546). A null entity name selects the default quota.
 * Version 1 is flexible.
 */
export const AlterClientQuotasRequest = message({
  key: 49,
  name: 'AlterClientQuotasRequest',
  versions: [0, 1],
  flexible: 1,
  fields: {
    entries: array(
      struct({
        entity: array(struct({ entityType: string, entityName: nullableString })),
        ops: array(struct({ key: string, value: float64, remove: bool })),
      }),
    ),
    validateOnly: bool,
  },
})
export type AlterClientQuotasRequest = TypeOf<typeof AlterClientQuotasRequest>

/** The response to {@link AlterClientQuotasRequest}, in the same version. */
export const AlterClientQuotasResponse = message({
  key: 49,
  name: 'AlterClientQuotasResponse',
  versions: [0, 1],
  flexible: 1,
  fields: {
    throttleTimeMs: int32,
    entries: array(
      struct({
        errorCode: int16,
        errorMessage: nullableString,
        entity: array(struct({ entityType: string, entityName: nullableString })),
      }),
    ),
  },
})
export type AlterClientQuotasResponse = TypeOf<typeof AlterClientQuotasResponse>

/** The API of {@link AlterClientQuotasRequest} and {@link AlterClientQuotasResponse}. */
export const AlterClientQuotasApi = api(AlterClientQuotasRequest, AlterClientQuotasResponse)
