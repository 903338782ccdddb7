import {
  array,
  ignorable,
  int16,
  int32,
  int64,
  message,
  nullableArray,
  nullableString,
  since,
  string,
  struct,
  uuid,
} from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Lists the start offsets of share groups (KIP-932). A null topic list means all topics. Version 1 adds the lag
 * (KIP-1226).
 */
export const DescribeShareGroupOffsetsRequest = message({
  key: 90,
  name: 'DescribeShareGroupOffsetsRequest',
  versions: [0, 1],
  flexible: 0,
  fields: {
    groups: array(
      struct({ groupId: string, topics: nullableArray(struct({ topicName: string, partitions: array(int32) })) }),
    ),
  },
})
export type DescribeShareGroupOffsetsRequest = TypeOf<typeof DescribeShareGroupOffsetsRequest>

/** The response to {@link DescribeShareGroupOffsetsRequest}, in the same version. */
export const DescribeShareGroupOffsetsResponse = message({
  key: 90,
  name: 'DescribeShareGroupOffsetsResponse',
  versions: [0, 1],
  flexible: 0,
  fields: {
    throttleTimeMs: int32,
    groups: array(
      struct({
        groupId: string,
        topics: array(
          struct({
            topicName: string,
            topicId: uuid,
            partitions: array(
              struct({
                partitionIndex: int32,
                startOffset: int64,
                leaderEpoch: int32,
                /** The lag, or -1 if unknown. */
                lag: ignorable(since(1, int64, -1)),
                errorCode: int16,
                errorMessage: nullableString,
              }),
            ),
          }),
        ),
        errorCode: int16,
        errorMessage: nullableString,
      }),
    ),
  },
})
export type DescribeShareGroupOffsetsResponse = TypeOf<typeof DescribeShareGroupOffsetsResponse>

/** The API of {@link DescribeShareGroupOffsetsRequest} and {@link DescribeShareGroupOffsetsResponse}. */
export const DescribeShareGroupOffsetsApi = api(DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse)
