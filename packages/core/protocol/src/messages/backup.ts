// One of Millrace's own APIs.
import { bytes, int16, message, nullableString, string, type TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

const COMMON = { key: 29_010, versions: [0, 0], flexible: 0 } as const

/** Asks for a restore point, or for its progress. */
export const BackUpClusterRequest = message({
  ...COMMON,
  name: 'BackUpClusterRequest',
  fields: {
    /** Random. Only the first request with this ID to a broker asks for a point. */
    backupId: string,
  },
})
export type BackUpClusterRequest = TypeOf<typeof BackUpClusterRequest>

/** The response to {@link BackUpClusterRequest}, in the same version. */
export const BackUpClusterResponse = message({
  ...COMMON,
  name: 'BackUpClusterResponse',
  fields: {
    errorCode: int16,
    errorMessage: nullableString,
    progress: string,
    /** JSON; empty until the point is complete. */
    report: bytes,
  },
})
export type BackUpClusterResponse = TypeOf<typeof BackUpClusterResponse>

/** Only brokers with remote storage list it in ApiVersions. */
export const BackUpClusterApi = api(BackUpClusterRequest, BackUpClusterResponse)
