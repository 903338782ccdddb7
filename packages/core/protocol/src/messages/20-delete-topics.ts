import { ZERO_UUID } from '@millrace/base'
import {
  array,
  ignorable,
  int16,
  int32,
  message,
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
 * Deletes topics. Up to version 5, `topicNames` lists them by name. From version 6, `topics` lists them by name or ID.
 * Version 4 is flexible.
 */
export const DeleteTopicsRequest = message({
  key: 20,
  name: 'DeleteTopicsRequest',
  versions: [1, 6],
  flexible: 4,
  fields: {
    topics: since(6, array(struct({ name: nullableString, topicId: uuid })), []),
    topicNames: ignorable(until(5, array(string), [])),
    timeoutMs: int32,
  },
})
export type DeleteTopicsRequest = TypeOf<typeof DeleteTopicsRequest>

/** The response to {@link DeleteTopicsRequest}, in the same version. */
export const DeleteTopicsResponse = message({
  key: 20,
  name: 'DeleteTopicsResponse',
  versions: [1, 6],
  flexible: 4,
  fields: {
    throttleTimeMs: int32,
    responses: array(
      struct({
        name: nullableSince(6, string),
        topicId: ignorable(since(6, uuid, ZERO_UUID)),
        errorCode: int16,
        errorMessage: ignorable(since(5, nullableString, null)),
      }),
    ),
  },
})
export type DeleteTopicsResponse = TypeOf<typeof DeleteTopicsResponse>

/** The API of {@link DeleteTopicsRequest} and {@link DeleteTopicsResponse}. */
export const DeleteTopicsApi = api(DeleteTopicsRequest, DeleteTopicsResponse)
