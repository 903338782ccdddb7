import { array, ignorable, int16, int32, int8, message, since, string, struct } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Lists resources that have a configuration. Version 0 lists only client metrics subscriptions (type 16, KIP-714).
 * Version 1 lists the requested types, or all types if none is given (KIP-1142).
 */
export const ListConfigResourcesRequest = message({
  key: 74,
  name: 'ListConfigResourcesRequest',
  versions: [0, 1],
  flexible: 0,
  fields: {
    resourceTypes: since(1, array(int8), []),
  },
})
export type ListConfigResourcesRequest = TypeOf<typeof ListConfigResourcesRequest>

/** The response to {@link ListConfigResourcesRequest}, in the same version. */
export const ListConfigResourcesResponse = message({
  key: 74,
  name: 'ListConfigResourcesResponse',
  versions: [0, 1],
  flexible: 0,
  fields: {
    throttleTimeMs: int32,
    errorCode: int16,
    configResources: array(struct({ resourceName: string, resourceType: ignorable(since(1, int8, 16)) })),
  },
})
export type ListConfigResourcesResponse = TypeOf<typeof ListConfigResourcesResponse>

/** The API of {@link ListConfigResourcesRequest} and {@link ListConfigResourcesResponse}. */
export const ListConfigResourcesApi = api(ListConfigResourcesRequest, ListConfigResourcesResponse)
