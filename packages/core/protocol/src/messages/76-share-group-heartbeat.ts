import {
  array,
  int16,
  int32,
  message,
  nullableArray,
  nullableString,
  nullableStruct,
  string,
  struct,
  uuid,
} from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Keeps a share group member alive, and reports its subscription (KIP-932). A null field means "unchanged". A member
 * chooses its own ID, and sends epoch 0 to join and -1 to leave.
 */
export const ShareGroupHeartbeatRequest = message({
  key: 76,
  name: 'ShareGroupHeartbeatRequest',
  versions: [1, 1],
  flexible: 0,
  fields: {
    groupId: string,
    memberId: string,
    memberEpoch: int32,
    rackId: nullableString,
    subscribedTopicNames: nullableArray(string),
  },
})
export type ShareGroupHeartbeatRequest = TypeOf<typeof ShareGroupHeartbeatRequest>

/** The response to {@link ShareGroupHeartbeatRequest}, in the same version. A null assignment means "as before". */
export const ShareGroupHeartbeatResponse = message({
  key: 76,
  name: 'ShareGroupHeartbeatResponse',
  versions: [1, 1],
  flexible: 0,
  fields: {
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: nullableString,
    memberId: nullableString,
    memberEpoch: int32,
    heartbeatIntervalMs: int32,
    assignment: nullableStruct({ topicPartitions: array(struct({ topicId: uuid, partitions: array(int32) })) }),
  },
})
export type ShareGroupHeartbeatResponse = TypeOf<typeof ShareGroupHeartbeatResponse>

/** The API of {@link ShareGroupHeartbeatRequest} and {@link ShareGroupHeartbeatResponse}. */
export const ShareGroupHeartbeatApi = api(ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse)
