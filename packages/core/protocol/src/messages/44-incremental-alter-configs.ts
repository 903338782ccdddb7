import { array, bool, int16, int32, int8, message, nullableString, string, struct } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Changes individual config keys (KIP-339). The operations are set (0), delete (1), append to a list (2) and subtract
 * from a list (3). Version 1 is flexible.
 */
export const IncrementalAlterConfigsRequest = message({
  key: 44,
  name: 'IncrementalAlterConfigsRequest',
  versions: [0, 1],
  flexible: 1,
  fields: {
    resources: array(
      struct({
        resourceType: int8,
        resourceName: string,
        configs: array(struct({ name: string, configOperation: int8, value: nullableString })),
      }),
    ),
    validateOnly: bool,
  },
})
export type IncrementalAlterConfigsRequest = TypeOf<typeof IncrementalAlterConfigsRequest>

/** The response to {@link IncrementalAlterConfigsRequest}, in the same version. */
export const IncrementalAlterConfigsResponse = message({
  key: 44,
  name: 'IncrementalAlterConfigsResponse',
  versions: [0, 1],
  flexible: 1,
  fields: {
    throttleTimeMs: int32,
    responses: array(
      struct({ errorCode: int16, errorMessage: nullableString, resourceType: int8, resourceName: string }),
    ),
  },
})
export type IncrementalAlterConfigsResponse = TypeOf<typeof IncrementalAlterConfigsResponse>

/** The API of {@link IncrementalAlterConfigsRequest} and {@link IncrementalAlterConfigsResponse}. */
export const IncrementalAlterConfigsApi = api(IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse)
