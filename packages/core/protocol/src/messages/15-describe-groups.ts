import {
  array,
  bool,
  bytes,
  ignorable,
  int16,
  int32,
  message,
  nullableString,
  since,
  string,
  struct,
} from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'
import { AUTHORIZED_OPERATIONS_OMITTED } from './shared.ts'

/**
 * Describes classic groups and their members. Version 4 adds static members, 5 is flexible, 6
 * returns GROUP_ID_NOT_FOUND for a missing group (KIP-1043).
 */
export const DescribeGroupsRequest = message({
  key: 15,
  name: 'DescribeGroupsRequest',
  versions: [0, 6],
  flexible: 5,
  fields: {
    groups: array(string),
    includeAuthorizedOperations: since(3, bool, false),
  },
})
export type DescribeGroupsRequest = TypeOf<typeof DescribeGroupsRequest>

/** The response to {@link DescribeGroupsRequest}, in the same version. */
export const DescribeGroupsResponse = message({
  key: 15,
  name: 'DescribeGroupsResponse',
  versions: [0, 6],
  flexible: 5,
  fields: {
    throttleTimeMs: ignorable(since(1, int32, 0)),
    groups: array(
      struct({
        errorCode: int16,
        errorMessage: since(6, nullableString, null),
        groupId: string,
        groupState: string,
        protocolType: string,
        protocolData: string,
        members: array(
          struct({
            memberId: string,
            groupInstanceId: ignorable(since(4, nullableString, null)),
            clientId: string,
            clientHost: string,
            memberMetadata: bytes,
            memberAssignment: bytes,
          }),
        ),
        authorizedOperations: since(3, int32, AUTHORIZED_OPERATIONS_OMITTED),
      }),
    ),
  },
})
export type DescribeGroupsResponse = TypeOf<typeof DescribeGroupsResponse>

/** The API of {@link DescribeGroupsRequest} and {@link DescribeGroupsResponse}. */
export const DescribeGroupsApi = api(DescribeGroupsRequest, DescribeGroupsResponse)
