import {
  array,
  bool,
  float64,
  int16,
  int32,
  int8,
  message,
  nullableArray,
  nullableString,
  string,
  struct,
} from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Returns the quotas of clients, users and addresses (KIP-546). A filter component's match type is 0 for an exact name,
 * 1 for the default, and 2 for any name. Version 1 is flexible.
 */
export const DescribeClientQuotasRequest = message({
  key: 48,
  name: 'DescribeClientQuotasRequest',
  versions: [0, 1],
  flexible: 1,
  fields: {
    components: array(struct({ entityType: string, matchType: int8, match: nullableString })),
    strict: bool,
  },
})
export type DescribeClientQuotasRequest = TypeOf<typeof DescribeClientQuotasRequest>

/** The response to {@link DescribeClientQuotasRequest}, in the same version. */
export const DescribeClientQuotasResponse = message({
  key: 48,
  name: 'DescribeClientQuotasResponse',
  versions: [0, 1],
  flexible: 1,
  fields: {
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: nullableString,
    entries: nullableArray(
      struct({
        entity: array(struct({ entityType: string, entityName: nullableString })),
        values: array(struct({ key: string, value: float64 })),
      }),
    ),
  },
})
export type DescribeClientQuotasResponse = TypeOf<typeof DescribeClientQuotasResponse>

/** The API of {@link DescribeClientQuotasRequest} and {@link DescribeClientQuotasResponse}. */
export const DescribeClientQuotasApi = api(DescribeClientQuotasRequest, DescribeClientQuotasResponse)
