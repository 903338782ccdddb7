import { ZERO_UUID } from '@millrace/base'
import {
  array,
  between,
  bool,
  ignorable,
  int16,
  int32,
  int64,
  message,
  nullableArray,
  nullableSince,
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
 * Returns a group's committed offsets. From version 2, a null topic list means all topics. Later changes by version:
 * - 6 is flexible.
 * - 7 can require stable offsets (KIP-447).
 * - 8 accepts several groups in `groups` (KIP-709).
 * - 9 supports the new group protocol (KIP-848).
 * - 10 identifies topics by ID.
 */
export const OffsetFetchRequest = message({
  key: 9,
  name: 'OffsetFetchRequest',
  versions: [1, 10],
  flexible: 6,
  fields: {
    groupId: until(7, string, ''),
    topics: until(7, nullableSince(2, array(struct({ name: string, partitionIndexes: array(int32) }))), []),
    groups: since(
      8,
      array(
        struct({
          groupId: string,
          memberId: ignorable(since(9, nullableString, null)),
          memberEpoch: ignorable(since(9, int32, -1)),
          topics: nullableArray(
            struct({
              name: ignorable(until(9, string, '')),
              topicId: ignorable(since(10, uuid, ZERO_UUID)),
              partitionIndexes: array(int32),
            }),
          ),
        }),
      ),
      [],
    ),
    requireStable: since(7, bool, false),
  },
})
export type OffsetFetchRequest = TypeOf<typeof OffsetFetchRequest>

/** The response to {@link OffsetFetchRequest}, in the same version. */
export const OffsetFetchResponse = message({
  key: 9,
  name: 'OffsetFetchResponse',
  versions: [1, 10],
  flexible: 6,
  fields: {
    throttleTimeMs: ignorable(since(3, int32, 0)),
    topics: until(
      7,
      array(
        struct({
          name: string,
          partitions: array(
            struct({
              partitionIndex: int32,
              committedOffset: int64,
              committedLeaderEpoch: ignorable(since(5, int32, -1)),
              metadata: nullableString,
              errorCode: int16,
            }),
          ),
        }),
      ),
      [],
    ),
    errorCode: ignorable(between(2, 7, int16, 0)),
    groups: since(
      8,
      array(
        struct({
          groupId: string,
          topics: array(
            struct({
              name: ignorable(until(9, string, '')),
              topicId: ignorable(since(10, uuid, ZERO_UUID)),
              partitions: array(
                struct({
                  partitionIndex: int32,
                  committedOffset: int64,
                  committedLeaderEpoch: int32,
                  metadata: nullableString,
                  errorCode: int16,
                }),
              ),
            }),
          ),
          errorCode: int16,
        }),
      ),
      [],
    ),
  },
})
export type OffsetFetchResponse = TypeOf<typeof OffsetFetchResponse>

/** The API of {@link OffsetFetchRequest} and {@link OffsetFetchResponse}. */
export const OffsetFetchApi = api(OffsetFetchRequest, OffsetFetchResponse)
