import { ZERO_UUID } from '@millrace/base'
import {
  array,
  between,
  ignorable,
  int16,
  int32,
  int64,
  message,
  nullableString,
  since,
  string,
  struct,
  until,
  uuid,
} from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Commits a group's offsets. Version 6 adds leader epochs, 7 adds static members, 8 is flexible, 9 supports the new
 * group protocol (KIP-848), and 10 identifies topics by ID.
 */
export const OffsetCommitRequest = message({
  key: 8,
  name: 'OffsetCommitRequest',
  versions: [2, 10],
  flexible: 8,
  fields: {
    groupId: string,
    /** The generation or member epoch, or -1 if the client is not a group member. */
    generationIdOrMemberEpoch: int32,
    memberId: string,
    groupInstanceId: since(7, nullableString, null),
    retentionTimeMs: ignorable(between(2, 4, int64, -1)),
    topics: array(
      struct({
        name: ignorable(until(9, string, '')),
        topicId: ignorable(since(10, uuid, ZERO_UUID)),
        partitions: array(
          struct({
            partitionIndex: int32,
            committedOffset: int64,
            committedLeaderEpoch: ignorable(since(6, int32, -1)),
            committedMetadata: nullableString,
          }),
        ),
      }),
    ),
  },
})
export type OffsetCommitRequest = TypeOf<typeof OffsetCommitRequest>

/** The response to {@link OffsetCommitRequest}, in the same version. */
export const OffsetCommitResponse = message({
  key: 8,
  name: 'OffsetCommitResponse',
  versions: [2, 10],
  flexible: 8,
  fields: {
    throttleTimeMs: ignorable(since(3, int32, 0)),
    topics: array(
      struct({
        name: ignorable(until(9, string, '')),
        topicId: ignorable(since(10, uuid, ZERO_UUID)),
        partitions: array(struct({ partitionIndex: int32, errorCode: int16 })),
      }),
    ),
  },
})
export type OffsetCommitResponse = TypeOf<typeof OffsetCommitResponse>

/** The API of {@link OffsetCommitRequest} and {@link OffsetCommitResponse}. */
export const OffsetCommitApi = api(OffsetCommitRequest, OffsetCommitResponse)
