import { array, int16, int32, message, nullableString, string, struct, uuid } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/** Deletes an empty share group's state for the given topics (KIP-932). */
export const DeleteShareGroupOffsetsRequest = message({
  key: 92,
  name: 'DeleteShareGroupOffsetsRequest',
  versions: [0, 0],
  flexible: 0,
  fields: {
    groupId: string,
    topics: array(struct({ topicName: string })),
  },
})
export type DeleteShareGroupOffsetsRequest = TypeOf<typeof DeleteShareGroupOffsetsRequest>

/** The response to {@link DeleteShareGroupOffsetsRequest}, in the same version. */
export const DeleteShareGroupOffsetsResponse = message({
  key: 92,
  name: 'DeleteShareGroupOffsetsResponse',
  versions: [0, 0],
  flexible: 0,
  fields: {
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: nullableString,
    responses: array(struct({ topicName: string, topicId: uuid, errorCode: int16, errorMessage: nullableString })),
  },
})
export type DeleteShareGroupOffsetsResponse = TypeOf<typeof DeleteShareGroupOffsetsResponse>

/** The API of {@link DeleteShareGroupOffsetsRequest} and {@link DeleteShareGroupOffsetsResponse}. */
export const DeleteShareGroupOffsetsApi = api(DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse)
