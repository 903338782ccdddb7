import {
  array,
  bool,
  ignorable,
  int16,
  int32,
  int8,
  message,
  nullableString,
  since,
  string,
  struct,
  until,
} from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Sets the finalized levels of the cluster's features (KIP-584). A level below 1 removes a feature. Version 1 adds
 * `upgradeType`, which allows only upgrades (1), lossless downgrades (2) or any downgrade (3). Version 2 returns a
 * single result instead of one per feature.
 */
export const UpdateFeaturesRequest = message({
  key: 57,
  name: 'UpdateFeaturesRequest',
  versions: [0, 2],
  flexible: 0,
  fields: {
    timeoutMs: int32,
    featureUpdates: array(
      struct({
        feature: string,
        maxVersionLevel: int16,
        allowDowngrade: until(0, bool, false),
        upgradeType: since(1, int8, 1),
      }),
    ),
    validateOnly: since(1, bool, false),
  },
})
export type UpdateFeaturesRequest = TypeOf<typeof UpdateFeaturesRequest>

/** The response to {@link UpdateFeaturesRequest}, in the same version. */
export const UpdateFeaturesResponse = message({
  key: 57,
  name: 'UpdateFeaturesResponse',
  versions: [0, 2],
  flexible: 0,
  fields: {
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: nullableString,
    results: ignorable(
      until(1, array(struct({ feature: string, errorCode: int16, errorMessage: nullableString })), []),
    ),
  },
})
export type UpdateFeaturesResponse = TypeOf<typeof UpdateFeaturesResponse>

/** The API of {@link UpdateFeaturesRequest} and {@link UpdateFeaturesResponse}. */
export const UpdateFeaturesApi = api(UpdateFeaturesRequest, UpdateFeaturesResponse)
