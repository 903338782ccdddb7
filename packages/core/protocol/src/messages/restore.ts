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

/** Starts a restore in the broker that gets it, or asks for its progress. */
export const RestoreClusterRequest = message({
  key: 29_000,
  name: 'RestoreClusterRequest',
  versions: [0, 2],
  flexible: 0,
  fields: {
    /** Random. Only the first request with this ID starts a restore. */
    restoreId: string,
    url: string,
    dryRun: bool,
    force: bool,
    allowMissing: bool,
    /** -1: no limit. */
    maxReplicationFactor: int32,
    /**
     * `cluster` and `topic` restore, `list` returns the restore points, and `verify` reads all of one. Since version 2,
     * `delete` takes a point and deletes a topic, and `undelete` brings one back.
     */
    action: since(1, string, 'cluster'),
    /** Selects the newest restore point that is not after this time. -1: the newest. */
    atMs: since(1, int64, -1),
    /** Ignores the restore points. */
    fromSnapshot: since(1, bool, false),
    topic: since(1, string, ''),
    newName: since(1, string, ''),
    /** The topic to delete. A request that is repeated must not delete a later topic of that name. */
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
    /** Set if the restore itself has failed. */
    fix: nullableString,
    progress: string,
    /** JSON; empty until the restore has ended. */
    report: bytes,
  },
})
export type RestoreClusterResponse = TypeOf<typeof RestoreClusterResponse>

/** Only brokers with remote storage list it in ApiVersions. */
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

/** From a broker to the controller. No listener serves it. */
export const RestoreMetadataApi = api(RestoreMetadataRequest, RestoreMetadataResponse)
