import {
  array,
  bool,
  bytes,
  ignorable,
  int16,
  int32,
  message,
  nullableSince,
  nullableString,
  since,
  string,
  struct,
} from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Joins a classic group. Changes by version:
 * - 4 gives a new member an ID, with which it must join again (KIP-394).
 * - 5 adds static members (KIP-345).
 * - 6 is flexible.
 * - 7 returns the protocol type (KIP-559).
 * - 8 adds a reason (KIP-800).
 * - 9 may skip the assignment (KIP-814).
 */
export const JoinGroupRequest = message({
  key: 11,
  name: 'JoinGroupRequest',
  versions: [0, 9],
  flexible: 6,
  fields: {
    groupId: string,
    sessionTimeoutMs: int32,
    /** -1 in version 0, where the session timeout is used instead. */
    rebalanceTimeoutMs: ignorable(since(1, int32, -1)),
    memberId: string,
    groupInstanceId: since(5, nullableString, null),
    protocolType: string,
    protocols: array(struct({ name: string, metadata: bytes })),
    reason: ignorable(since(8, nullableString, null)),
  },
})
export type JoinGroupRequest = TypeOf<typeof JoinGroupRequest>

/** The response to {@link JoinGroupRequest}, in the same version. */
export const JoinGroupResponse = message({
  key: 11,
  name: 'JoinGroupResponse',
  versions: [0, 9],
  flexible: 6,
  fields: {
    throttleTimeMs: ignorable(since(2, int32, 0)),
    errorCode: int16,
    generationId: int32,
    protocolType: ignorable(since(7, nullableString, null)),
    protocolName: nullableSince(7, string),
    leader: string,
    skipAssignment: since(9, bool, false),
    memberId: string,
    /** The group's members. The list is empty unless the response goes to the leader. */
    members: array(
      struct({ memberId: string, groupInstanceId: ignorable(since(5, nullableString, null)), metadata: bytes }),
    ),
  },
})
export type JoinGroupResponse = TypeOf<typeof JoinGroupResponse>

/** The API of {@link JoinGroupRequest} and {@link JoinGroupResponse}. */
export const JoinGroupApi = api(JoinGroupRequest, JoinGroupResponse)
