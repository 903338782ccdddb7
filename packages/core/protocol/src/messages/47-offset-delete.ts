import { array, int16, int32, message, string, struct } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/** Deletes a group's offsets for topics that it no longer subscribes to (KIP-496). */
export const OffsetDeleteRequest = message({
  key: 47,
  name: 'OffsetDeleteRequest',
  versions: [0, 0],
  fields: {
    groupId: string,
    topics: array(struct({ name: string, partitions: array(struct({ partitionIndex: int32 })) })),
  },
})
export type OffsetDeleteRequest = TypeOf<typeof OffsetDeleteRequest>

/** The response to {@link OffsetDeleteRequest}, in the same version. */
export const OffsetDeleteResponse = message({
  key: 47,
  name: 'OffsetDeleteResponse',
  versions: [0, 0],
  fields: {
    errorCode: int16,
    throttleTimeMs: int32,
    topics: array(struct({ name: string, partitions: array(struct({ partitionIndex: int32, errorCode: int16 })) })),
  },
})
export type OffsetDeleteResponse = TypeOf<typeof OffsetDeleteResponse>

/** The API of {@link OffsetDeleteRequest} and {@link OffsetDeleteResponse}. */
export const OffsetDeleteApi = api(OffsetDeleteRequest, OffsetDeleteResponse)
