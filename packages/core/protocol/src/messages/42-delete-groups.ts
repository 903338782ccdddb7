import { array, int16, int32, message, string, struct } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/** Deletes empty groups together with their offsets. Version 2 is flexible. */
export const DeleteGroupsRequest = message({
  key: 42,
  name: 'DeleteGroupsRequest',
  versions: [0, 2],
  flexible: 2,
  fields: {
    groupsNames: array(string),
  },
})
export type DeleteGroupsRequest = TypeOf<typeof DeleteGroupsRequest>

/** The response to {@link DeleteGroupsRequest}, in the same version. */
export const DeleteGroupsResponse = message({
  key: 42,
  name: 'DeleteGroupsResponse',
  versions: [0, 2],
  flexible: 2,
  fields: {
    throttleTimeMs: int32,
    results: array(struct({ groupId: string, errorCode: int16 })),
  },
})
export type DeleteGroupsResponse = TypeOf<typeof DeleteGroupsResponse>

/** The API of {@link DeleteGroupsRequest} and {@link DeleteGroupsResponse}. */
export const DeleteGroupsApi = api(DeleteGroupsRequest, DeleteGroupsResponse)
