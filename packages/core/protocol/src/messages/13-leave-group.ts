import { array, ignorable, int16, int32, message, nullableString, since, string, struct, until } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Leaves a classic group. Version 3 accepts several members (KIP-345), 4 is flexible, and 5 adds a reason (KIP-800).
 */
export const LeaveGroupRequest = message({
  key: 13,
  name: 'LeaveGroupRequest',
  versions: [0, 5],
  flexible: 4,
  fields: {
    groupId: string,
    memberId: until(2, string, ''),
    members: since(
      3,
      array(
        struct({
          memberId: string,
          groupInstanceId: nullableString,
          reason: ignorable(since(5, nullableString, null)),
        }),
      ),
      [],
    ),
  },
})
export type LeaveGroupRequest = TypeOf<typeof LeaveGroupRequest>

/** The response to {@link LeaveGroupRequest}, in the same version. */
export const LeaveGroupResponse = message({
  key: 13,
  name: 'LeaveGroupResponse',
  versions: [0, 5],
  flexible: 4,
  fields: {
    throttleTimeMs: ignorable(since(1, int32, 0)),
    errorCode: int16,
    members: since(3, array(struct({ memberId: string, groupInstanceId: nullableString, errorCode: int16 })), []),
  },
})
export type LeaveGroupResponse = TypeOf<typeof LeaveGroupResponse>

/** The API of {@link LeaveGroupRequest} and {@link LeaveGroupResponse}. */
export const LeaveGroupApi = api(LeaveGroupRequest, LeaveGroupResponse)
