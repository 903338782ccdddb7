import { array, ignorable, int16, int32, int64, message, since, string, struct } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Returns the end offset of a leader epoch, so that a consumer or follower can detect that the log was truncated below
 * its position (KIP-320). Version 4 is flexible.
 */
export const OffsetForLeaderEpochRequest = message({
  key: 23,
  name: 'OffsetForLeaderEpochRequest',
  versions: [2, 4],
  flexible: 4,
  fields: {
    /**
     * The follower's broker ID, or -1 for a consumer. Versions without this field decode to -2, which allows offsets
     * beyond the high watermark.
     */
    replicaId: ignorable(since(3, int32, -2)),
    topics: array(
      struct({
        topic: string,
        partitions: array(struct({ partition: int32, currentLeaderEpoch: int32, leaderEpoch: int32 })),
      }),
    ),
  },
})
export type OffsetForLeaderEpochRequest = TypeOf<typeof OffsetForLeaderEpochRequest>

/** The response to {@link OffsetForLeaderEpochRequest}, in the same version. */
export const OffsetForLeaderEpochResponse = message({
  key: 23,
  name: 'OffsetForLeaderEpochResponse',
  versions: [2, 4],
  flexible: 4,
  fields: {
    throttleTimeMs: int32,
    topics: array(
      struct({
        topic: string,
        partitions: array(struct({ errorCode: int16, partition: int32, leaderEpoch: int32, endOffset: int64 })),
      }),
    ),
  },
})
export type OffsetForLeaderEpochResponse = TypeOf<typeof OffsetForLeaderEpochResponse>

/** The API of {@link OffsetForLeaderEpochRequest} and {@link OffsetForLeaderEpochResponse}. */
export const OffsetForLeaderEpochApi = api(OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse)
