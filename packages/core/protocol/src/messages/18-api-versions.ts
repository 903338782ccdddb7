import { array, bool, ignorable, int16, int32, int64, message, since, string, struct, tagged } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Returns the supported APIs and features. Usually the first request of a connection, and allowed before
 * authentication. Version 3 is flexible, but the response header never is. Before version 4, a response must not have
 * features whose minimum is 0 (KAFKA-17011).
 */
export const ApiVersionsRequest = message({
  key: 18,
  name: 'ApiVersionsRequest',
  versions: [0, 4],
  flexible: 3,
  fields: {
    clientSoftwareName: ignorable(since(3, string, '')),
    clientSoftwareVersion: ignorable(since(3, string, '')),
  },
})
export type ApiVersionsRequest = TypeOf<typeof ApiVersionsRequest>

/** The response to {@link ApiVersionsRequest}, in the same version. */
export const ApiVersionsResponse = message({
  key: 18,
  name: 'ApiVersionsResponse',
  versions: [0, 4],
  flexible: 3,
  fields: {
    errorCode: int16,
    apiKeys: array(struct({ apiKey: int16, minVersion: int16, maxVersion: int16 })),
    throttleTimeMs: ignorable(since(1, int32, 0)),
    supportedFeatures: ignorable(
      tagged(0, 3, array(struct({ name: string, minVersion: int16, maxVersion: int16 })), []),
    ),
    /**
     * The epoch of the finalized features, or -1 if unknown. It increases with every change, and is the same on all
     * brokers.
     */
    finalizedFeaturesEpoch: ignorable(tagged(1, 3, int64, -1)),
    finalizedFeatures: ignorable(
      tagged(2, 3, array(struct({ name: string, maxVersionLevel: int16, minVersionLevel: int16 })), []),
    ),
    zkMigrationReady: ignorable(tagged(3, 3, bool, false)),
  },
})
export type ApiVersionsResponse = TypeOf<typeof ApiVersionsResponse>

/** The API of {@link ApiVersionsRequest} and {@link ApiVersionsResponse}. */
export const ApiVersionsApi = api(ApiVersionsRequest, ApiVersionsResponse)
