import { array, int16, int32, int64, message, nullableString, string, struct, uuid } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/** Resets the start offsets of an empty share group (KIP-932). */
export const AlterShareGroupOffsetsRequest = message({
  key: 91,
  name: 'AlterShareGroupOffsetsRequest',
  versions: [0, 0],
  flexible: 0,
  fields: {
    groupId: string,
    topics: array(
      struct({ topicName: string, partitions: array(struct({ partitionIndex: int32, startOffset: int64 })) }),
    ),
  },
})
export type AlterShareGroupOffsetsRequest = TypeOf<typeof AlterShareGroupOffsetsRequest>

/** The response to {@link AlterShareGroupOffsetsRequest}, in the same version. */
export const AlterShareGroupOffsetsResponse = message({
  key: 91,
  name: 'AlterShareGroupOffsetsResponse',
  versions: [0, 0],
  flexible: 0,
  fields: {
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: nullableString,
    responses: array(
      struct({
        topicName: string,
        topicId: uuid,
        partitions: array(struct({ partitionIndex: int32, errorCode: int16, errorMessage: nullableString })),
      }),
    ),
  },
})
export type AlterShareGroupOffsetsResponse = TypeOf<typeof AlterShareGroupOffsetsResponse>

/** The API of {@link AlterShareGroupOffsetsRequest} and {@link AlterShareGroupOffsetsResponse}. */
export const AlterShareGroupOffsetsApi = api(AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse)
