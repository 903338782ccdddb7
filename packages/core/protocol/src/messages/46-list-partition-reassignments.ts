import { array, int16, int32, message, nullableArray, nullableString, string, struct } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/** Lists the reassignments in progress (KIP-455). A null topic list means all topics. */
export const ListPartitionReassignmentsRequest = message({
  key: 46,
  name: 'ListPartitionReassignmentsRequest',
  versions: [0, 0],
  flexible: 0,
  fields: {
    timeoutMs: int32,
    topics: nullableArray(struct({ name: string, partitionIndexes: array(int32) })),
  },
})
export type ListPartitionReassignmentsRequest = TypeOf<typeof ListPartitionReassignmentsRequest>

/** The response to {@link ListPartitionReassignmentsRequest}, in the same version. */
export const ListPartitionReassignmentsResponse = message({
  key: 46,
  name: 'ListPartitionReassignmentsResponse',
  versions: [0, 0],
  flexible: 0,
  fields: {
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: nullableString,
    topics: array(
      struct({
        name: string,
        partitions: array(
          struct({
            partitionIndex: int32,
            replicas: array(int32),
            addingReplicas: array(int32),
            removingReplicas: array(int32),
          }),
        ),
      }),
    ),
  },
})
export type ListPartitionReassignmentsResponse = TypeOf<typeof ListPartitionReassignmentsResponse>

/** The API of {@link ListPartitionReassignmentsRequest} and {@link ListPartitionReassignmentsResponse}. */
export const ListPartitionReassignmentsApi = api(ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse)
