import {
  array,
  bool,
  ignorable,
  int16,
  int32,
  message,
  nullableArray,
  nullableString,
  since,
  string,
  struct,
} from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Reassigns partitions (KIP-455). A null replica list cancels a reassignment in progress. Version 1 can forbid changes
 * to the replication factor (KIP-860).
 */
export const AlterPartitionReassignmentsRequest = message({
  key: 45,
  name: 'AlterPartitionReassignmentsRequest',
  versions: [0, 1],
  flexible: 0,
  fields: {
    timeoutMs: int32,
    allowReplicationFactorChange: since(1, bool, true),
    topics: array(
      struct({
        name: string,
        partitions: array(struct({ partitionIndex: int32, replicas: nullableArray(int32) })),
      }),
    ),
  },
})
export type AlterPartitionReassignmentsRequest = TypeOf<typeof AlterPartitionReassignmentsRequest>

/** The response to {@link AlterPartitionReassignmentsRequest}, in the same version. */
export const AlterPartitionReassignmentsResponse = message({
  key: 45,
  name: 'AlterPartitionReassignmentsResponse',
  versions: [0, 1],
  flexible: 0,
  fields: {
    throttleTimeMs: int32,
    allowReplicationFactorChange: ignorable(since(1, bool, true)),
    errorCode: int16,
    errorMessage: nullableString,
    responses: array(
      struct({
        name: string,
        partitions: array(struct({ partitionIndex: int32, errorCode: int16, errorMessage: nullableString })),
      }),
    ),
  },
})
export type AlterPartitionReassignmentsResponse = TypeOf<typeof AlterPartitionReassignmentsResponse>

/** The API of {@link AlterPartitionReassignmentsRequest} and {@link AlterPartitionReassignmentsResponse}. */
export const AlterPartitionReassignmentsApi = api(
  AlterPartitionReassignmentsRequest,
  AlterPartitionReassignmentsResponse,
)
