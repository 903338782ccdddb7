import { array, bool, int16, int32, message, nullableString, string, struct, uuid } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/** Describes share groups and their members (KIP-932). */
export const ShareGroupDescribeRequest = message({
  key: 77,
  name: 'ShareGroupDescribeRequest',
  versions: [1, 1],
  flexible: 0,
  fields: {
    groupIds: array(string),
    includeAuthorizedOperations: bool,
  },
})
export type ShareGroupDescribeRequest = TypeOf<typeof ShareGroupDescribeRequest>

/** The response to {@link ShareGroupDescribeRequest}, in the same version. */
export const ShareGroupDescribeResponse = message({
  key: 77,
  name: 'ShareGroupDescribeResponse',
  versions: [1, 1],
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
        members: array(
          struct({
            memberId: string,
            rackId: nullableString,
            memberEpoch: int32,
            clientId: string,
            clientHost: string,
            subscribedTopicNames: array(string),
            assignment: struct({
              topicPartitions: array(struct({ topicId: uuid, topicName: string, partitions: array(int32) })),
            }),
          }),
        ),
        authorizedOperations: int32,
      }),
    ),
  },
})
export type ShareGroupDescribeResponse = TypeOf<typeof ShareGroupDescribeResponse>

/** The API of {@link ShareGroupDescribeRequest} and {@link ShareGroupDescribeResponse}. */
export const ShareGroupDescribeApi = api(ShareGroupDescribeRequest, ShareGroupDescribeResponse)
