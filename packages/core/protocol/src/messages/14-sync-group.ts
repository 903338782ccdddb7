import { array, bytes, ignorable, int16, int32, message, nullableString, since, string, struct } from '@millrace/codec'
import type { TypeOf } from '@millrace/codec'
import { api } from '../api.ts'

/**
 * Distributes a classic group's assignments. The group leader sends all assignments, and each member receives its own
 * in the response. Version 3 adds static members, 4 is flexible, and 5 adds the protocol type and name (KIP-559).
 */
export const SyncGroupRequest = message({
  key: 14,
  name: 'SyncGroupRequest',
  versions: [0, 5],
  flexible: 4,
  fields: {
    groupId: string,
    generationId: int32,
    memberId: string,
    groupInstanceId: since(3, nullableString, null),
    protocolType: ignorable(since(5, nullableString, null)),
    protocolName: ignorable(since(5, nullableString, null)),
    assignments: array(struct({ memberId: string, assignment: bytes })),
  },
})
export type SyncGroupRequest = TypeOf<typeof SyncGroupRequest>

/** The response to {@link SyncGroupRequest}, in the same version. */
export const SyncGroupResponse = message({
  key: 14,
  name: 'SyncGroupResponse',
  versions: [0, 5],
  flexible: 4,
  fields: {
    throttleTimeMs: ignorable(since(1, int32, 0)),
    errorCode: int16,
    protocolType: ignorable(since(5, nullableString, null)),
    protocolName: ignorable(since(5, nullableString, null)),
    assignment: bytes,
  },
})
export type SyncGroupResponse = TypeOf<typeof SyncGroupResponse>

/** The API of {@link SyncGroupRequest} and {@link SyncGroupResponse}. */
export const SyncGroupApi = api(SyncGroupRequest, SyncGroupResponse)
