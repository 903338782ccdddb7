import { ignorable, int16, int32, message, nullableString, since, string } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/** Keeps a member of a classic group alive. Version 3 adds static members, 4 is flexible. */
export const HeartbeatRequest = message({
  key: 12,
  name: 'HeartbeatRequest',
  versions: [0, 4],
  flexible: 4,
  fields: {
    groupId: string,
    generationId: int32,
    memberId: string,
    groupInstanceId: since(3, nullableString, null),
  },
})
export type HeartbeatRequest = TypeOf<typeof HeartbeatRequest>

/** The response to {@link HeartbeatRequest}, in the same version. */
export const HeartbeatResponse = message({
  key: 12,
  name: 'HeartbeatResponse',
  versions: [0, 4],
  flexible: 4,
  fields: {
    throttleTimeMs: ignorable(since(1, int32, 0)),
    errorCode: int16,
  },
})
export type HeartbeatResponse = TypeOf<typeof HeartbeatResponse>

/** The API of {@link HeartbeatRequest} and {@link HeartbeatResponse}. */
export const HeartbeatApi = api(HeartbeatRequest, HeartbeatResponse)
