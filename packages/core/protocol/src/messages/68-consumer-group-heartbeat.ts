import {
  array,
  int16,
  int32,
  message,
  nullableArray,
  nullableString,
  nullableStruct,
  since,
  string,
  struct,
  tagged,
  uuid,
} from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

const topicPartitions = struct({ topicId: uuid, partitions: array(int32) })

/**
 * Keeps a consumer group member alive, and reports its changes (KIP-848). A null field, or a timeout of -1, means
 * "unchanged".
 *
 * A member sends epoch 0 to join, -1 to leave, and -2 to leave temporarily as a static member. From version 1, a
 * subscription can be a pattern, and the member chooses its own ID.
 */
export const ConsumerGroupHeartbeatRequest = message({
  key: 68,
  name: 'ConsumerGroupHeartbeatRequest',
  versions: [0, 1],
  flexible: 0,
  fields: {
    groupId: string,
    memberId: string,
    memberEpoch: int32,
    instanceId: nullableString,
    rackId: nullableString,
    rebalanceTimeoutMs: int32,
    subscribedTopicNames: nullableArray(string),
    subscribedTopicRegex: since(1, nullableString, null),
    serverAssignor: nullableString,
    topicPartitions: nullableArray(topicPartitions),
    /** A Millrace extension: why the member leaves, as in LeaveGroup. Other brokers skip the unknown tag. */
    reason: tagged(19_794, 0, nullableString, null),
  },
})
export type ConsumerGroupHeartbeatRequest = TypeOf<typeof ConsumerGroupHeartbeatRequest>

/** The response to {@link ConsumerGroupHeartbeatRequest}, in the same version. A null assignment means "as before". */
export const ConsumerGroupHeartbeatResponse = message({
  key: 68,
  name: 'ConsumerGroupHeartbeatResponse',
  versions: [0, 1],
  flexible: 0,
  fields: {
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: nullableString,
    memberId: nullableString,
    memberEpoch: int32,
    heartbeatIntervalMs: int32,
    assignment: nullableStruct({ topicPartitions: array(topicPartitions) }),
  },
})
export type ConsumerGroupHeartbeatResponse = TypeOf<typeof ConsumerGroupHeartbeatResponse>

/** The API of {@link ConsumerGroupHeartbeatRequest} and {@link ConsumerGroupHeartbeatResponse}. */
export const ConsumerGroupHeartbeatApi = api(ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse)
