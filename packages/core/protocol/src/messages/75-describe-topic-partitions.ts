import {
  array,
  bool,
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
 * Describes partitions, including their eligible leader replicas (KIP-966). The results are paginated, and the cursor
 * says where the next page starts.
 */
export const DescribeTopicPartitionsRequest = message({
  key: 75,
  name: 'DescribeTopicPartitionsRequest',
  versions: [0, 0],
  flexible: 0,
  fields: {
    topics: array(struct({ name: string })),
    responsePartitionLimit: int32,
    cursor: nullableStruct({ topicName: string, partitionIndex: int32 }),
  },
})
export type DescribeTopicPartitionsRequest = TypeOf<typeof DescribeTopicPartitionsRequest>

/** The response to {@link DescribeTopicPartitionsRequest}, in the same version. */
export const DescribeTopicPartitionsResponse = message({
  key: 75,
  name: 'DescribeTopicPartitionsResponse',
  versions: [0, 0],
  flexible: 0,
  fields: {
    throttleTimeMs: int32,
    topics: array(
      struct({
        errorCode: int16,
        name: nullableString,
        topicId: uuid,
        isInternal: bool,
        partitions: array(
          struct({
            errorCode: int16,
            partitionIndex: int32,
            leaderId: int32,
            leaderEpoch: int32,
            replicaNodes: array(int32),
            isrNodes: array(int32),
            eligibleLeaderReplicas: nullableArray(int32),
            lastKnownElr: nullableArray(int32),
            offlineReplicas: array(int32),
          }),
        ),
        /** The authorized topic operations, or `AUTHORIZED_OPERATIONS_OMITTED` if they are unknown. */
        topicAuthorizedOperations: int32,
      }),
    ),
    nextCursor: nullableStruct({ topicName: string, partitionIndex: int32 }),
  },
})
export type DescribeTopicPartitionsResponse = TypeOf<typeof DescribeTopicPartitionsResponse>

/** The API of {@link DescribeTopicPartitionsRequest} and {@link DescribeTopicPartitionsResponse}. */
export const DescribeTopicPartitionsApi = api(DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse)
