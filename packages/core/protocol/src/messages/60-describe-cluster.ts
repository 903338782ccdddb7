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
} from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Lists the brokers (endpoint type 1) or the controllers (type 2, from version 1) of the cluster. Version 2 can list
 * fenced brokers too.
 */
export const DescribeClusterRequest = message({
  key: 60,
  name: 'DescribeClusterRequest',
  versions: [0, 2],
  flexible: 0,
  fields: {
    includeClusterAuthorizedOperations: bool,
    endpointType: since(1, int8, 1),
    includeFencedBrokers: since(2, bool, false),
  },
})
export type DescribeClusterRequest = TypeOf<typeof DescribeClusterRequest>

/** The response to {@link DescribeClusterRequest}, in the same version. */
export const DescribeClusterResponse = message({
  key: 60,
  name: 'DescribeClusterResponse',
  versions: [0, 2],
  flexible: 0,
  fields: {
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: nullableString,
    endpointType: since(1, int8, 1),
    clusterId: string,
    controllerId: int32,
    brokers: array(
      struct({
        brokerId: int32,
        host: string,
        port: int32,
        rack: nullableString,
        isFenced: ignorable(since(2, bool, false)),
      }),
    ),
    /** The authorized cluster operations, or `AUTHORIZED_OPERATIONS_OMITTED` if they were not requested. */
    clusterAuthorizedOperations: int32,
  },
})
export type DescribeClusterResponse = TypeOf<typeof DescribeClusterResponse>

/** The API of {@link DescribeClusterRequest} and {@link DescribeClusterResponse}. */
export const DescribeClusterApi = api(DescribeClusterRequest, DescribeClusterResponse)
