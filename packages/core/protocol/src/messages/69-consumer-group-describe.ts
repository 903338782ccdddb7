import {
  array,
  bool,
  ignorable,
  int16,
  int32,
  int8,
  message,
  nullableString,
  since,
  string,
  struct,
  uuid,
} from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/** Describes consumer groups of the new protocol (KIP-848). Version 1 adds the protocol of each member (KIP-1099). */
export const ConsumerGroupDescribeRequest = message({
  key: 69,
  name: 'ConsumerGroupDescribeRequest',
  versions: [0, 1],
  flexible: 0,
  fields: {
    groupIds: array(string),
    includeAuthorizedOperations: bool,
  },
})
export type ConsumerGroupDescribeRequest = TypeOf<typeof ConsumerGroupDescribeRequest>

const assignment = struct({
  topicPartitions: array(struct({ topicId: uuid, topicName: string, partitions: array(int32) })),
})

const member = struct({
  memberId: string,
  instanceId: nullableString,
  rackId: nullableString,
  memberEpoch: int32,
  clientId: string,
  clientHost: string,
  subscribedTopicNames: array(string),
  subscribedTopicRegex: nullableString,
  assignment,
  targetAssignment: assignment,
  /** -1: unknown; 0: classic protocol; 1: new protocol. */
  memberType: ignorable(since(1, int8, -1)),
})

/** The response to {@link ConsumerGroupDescribeRequest}, in the same version. */
export const ConsumerGroupDescribeResponse = message({
  key: 69,
  name: 'ConsumerGroupDescribeResponse',
  versions: [0, 1],
  flexible: 0,
  fields: {
    throttleTimeMs: int32,
    groups: array(
      struct({
        errorCode: int16,
        errorMessage: nullableString,
        groupId: string,
        groupState: string,
        groupEpoch: int32,
        assignmentEpoch: int32,
        assignorName: string,
        members: array(member),
        authorizedOperations: int32,
      }),
    ),
  },
})
export type ConsumerGroupDescribeResponse = TypeOf<typeof ConsumerGroupDescribeResponse>

/** The API of {@link ConsumerGroupDescribeRequest} and {@link ConsumerGroupDescribeResponse}. */
export const ConsumerGroupDescribeApi = api(ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse)
