// Millrace's own APIs. Their keys are far above Kafka's and those of other vendors.
import {
  array,
  bool,
  bytes,
  int16,
  int32,
  int64,
  message,
  nullableString,
  since,
  string,
  struct,
  uuid,
} from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Starts an operation on the receiving broker, or polls its progress. Code works with `RestoreOperation`, which gives
 * each action its own type and explains the fields.
 */
export const RestoreClusterRequest = message({
  key: 29_000,
  name: 'RestoreClusterRequest',
  versions: [0, 2],
  flexible: 0,
  fields: {
    /**
     * A random ID for this restore. The first request with the ID starts the restore. Later requests with the same ID
     * poll its progress.
     */
    restoreId: string,
    url: string,
    dryRun: bool,
    force: bool,
    allowMissing: bool,
    maxReplicationFactor: int32,
    /** The actions `delete` and `undelete` need version 2. */
    action: since(1, string, 'cluster'),
    atMs: since(1, int64, -1),
    fromSnapshot: since(1, bool, false),
    topic: since(1, string, ''),
    newName: since(1, string, ''),
    topicId: since(2, string, ''),
  },
})
export type RestoreClusterRequest = TypeOf<typeof RestoreClusterRequest>

/** The response to {@link RestoreClusterRequest}, in the same version. */
export const RestoreClusterResponse = message({
  key: 29_000,
  name: 'RestoreClusterResponse',
  versions: [0, 2],
  flexible: 0,
  fields: {
    errorCode: int16,
    errorMessage: nullableString,
    /** The suggested fix, if the restore itself failed. */
    fix: nullableString,
    progress: string,
    /** The report as JSON. Empty until the restore has finished. */
    report: bytes,
  },
})
export type RestoreClusterResponse = TypeOf<typeof RestoreClusterResponse>

/** The restore API. Only brokers with remote storage advertise it in ApiVersions. */
export const RestoreClusterApi = api(RestoreClusterRequest, RestoreClusterResponse)

/** One step of a restore. `records` are batches of metadata records. */
export const RestoreMetadataRequest = message({
  key: 29_001,
  name: 'RestoreMetadataRequest',
  versions: [0, 0],
  flexible: 0,
  fields: {
    attempt: uuid,
    /** One of the steps of `RestoreStep` in `@millrace/metadata`. */
    step: string,
    records: bytes,
    topics: array(
      struct({
        topicId: uuid,
        name: string,
        partitions: int32,
        replicationFactor: int32,
        leaderEpoch: int32,
        records: bytes,
      }),
    ),
  },
})
export type RestoreMetadataRequest = TypeOf<typeof RestoreMetadataRequest>

/** The response to {@link RestoreMetadataRequest}, in the same version. */
export const RestoreMetadataResponse = message({
  key: 29_001,
  name: 'RestoreMetadataResponse',
  versions: [0, 0],
  flexible: 0,
  fields: { errorCode: int16, errorMessage: nullableString },
})
export type RestoreMetadataResponse = TypeOf<typeof RestoreMetadataResponse>

/** An internal API that brokers call on the controller. Client listeners do not serve it. */
export const RestoreMetadataApi = api(RestoreMetadataRequest, RestoreMetadataResponse)
