// A Millrace-specific API that Kafka does not have.
import { bytes, int16, message, nullableString, string, type TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

const COMMON = { key: 29_010, versions: [0, 0], flexible: 0 } as const

/** Starts taking a restore point, or polls its progress. */
export const BackUpClusterRequest = message({
  ...COMMON,
  name: 'BackUpClusterRequest',
  fields: {
    /**
     * A random ID for this backup. When a broker first sees the ID, it starts taking a restore point. Later requests
     * with the same ID poll the progress.
     */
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
    /** The report as JSON. Empty until the restore point is complete. */
    report: bytes,
  },
})
export type BackUpClusterResponse = TypeOf<typeof BackUpClusterResponse>

/** The backup API. Only brokers with remote storage advertise it in ApiVersions. */
export const BackUpClusterApi = api(BackUpClusterRequest, BackUpClusterResponse)
