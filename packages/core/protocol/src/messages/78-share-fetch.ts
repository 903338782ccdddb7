import {
  array,
  bool,
  ignorable,
  int16,
  int32,
  int64,
  int8,
  message,
  nullableString,
  records,
  since,
  struct,
  tagged,
  uuid,
} from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'
import { acknowledgementBatch, leaderIdAndEpoch, nodeEndpoint } from './shared.ts'

/**
 * Acquires records for a member of a share group, and acknowledges records that the member acquired earlier (KIP-932).
 * A session epoch of 0 opens a session, and -1 closes it. Version 2 adds the acquire mode (KIP-1206) and lock renewal
 * (KIP-1222).
 */
export const ShareFetchRequest = message({
  key: 78,
  name: 'ShareFetchRequest',
  versions: [1, 2],
  flexible: 0,
  fields: {
    groupId: nullableString,
    memberId: nullableString,
    shareSessionEpoch: int32,
    maxWaitMs: int32,
    minBytes: int32,
    maxBytes: int32,
    maxRecords: int32,
    batchSize: int32,
    /** 0: whole batches, which may exceed `maxRecords`; 1: at most `maxRecords`. */
    shareAcquireMode: ignorable(since(2, int8, 0)),
    isRenewAck: since(2, bool, false),
    topics: array(
      struct({
        topicId: uuid,
        partitions: array(struct({ partitionIndex: int32, acknowledgementBatches: array(acknowledgementBatch) })),
      }),
    ),
    forgottenTopicsData: array(struct({ topicId: uuid, partitions: array(int32) })),
    /**
     * A Millrace extension, read when the session opens: the member gets OFFSET_OUT_OF_RANGE for a partition whose
     * unfinished records were deleted. Other brokers skip the unknown tag, and continue without those records.
     */
    stopsAtLoss: tagged(19_794, 2, bool, false),
  },
})
export type ShareFetchRequest = TypeOf<typeof ShareFetchRequest>

/** The response to {@link ShareFetchRequest}, in the same version. */
export const ShareFetchResponse = message({
  key: 78,
  name: 'ShareFetchResponse',
  versions: [1, 2],
  flexible: 0,
  fields: {
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: nullableString,
    acquisitionLockTimeoutMs: int32,
    responses: array(
      struct({
        topicId: uuid,
        partitions: array(
          struct({
            partitionIndex: int32,
            errorCode: int16,
            errorMessage: nullableString,
            acknowledgeErrorCode: int16,
            acknowledgeErrorMessage: nullableString,
            currentLeader: leaderIdAndEpoch,
            /** Whole batches of the log. Only the offsets in `acquiredRecords` belong to the member. */
            records,
            acquiredRecords: array(struct({ firstOffset: int64, lastOffset: int64, deliveryCount: int16 })),
          }),
        ),
      }),
    ),
    nodeEndpoints: array(nodeEndpoint),
  },
})
export type ShareFetchResponse = TypeOf<typeof ShareFetchResponse>

/** The API of {@link ShareFetchRequest} and {@link ShareFetchResponse}. */
export const ShareFetchApi = api(ShareFetchRequest, ShareFetchResponse)
