import { ErrorCode } from '@millrace/base'
import type { JoinGroupResponse, SyncGroupResponse } from '../requests.ts'
import type { ClassicMember } from './member.ts'
import type { ClassicMembers } from './members.ts'

const NOTHING = new Uint8Array(0)

export function joinFailed(memberId: string, error: ErrorCode): JoinGroupResponse {
  return {
    error,
    generation: -1,
    protocolType: null,
    protocolName: null,
    leader: '',
    skipAssignment: false,
    memberId,
    members: [],
  }
}

export function syncFailed(error: ErrorCode): SyncGroupResponse {
  return { error, protocolType: null, protocolName: null, assignment: NOTHING }
}

/** The response of a successful JoinGroup. Only the leader receives the list of members. */
export function joinSucceeded(
  { generation, protocolType, protocol, members }: Generation,
  { memberId }: ClassicMember,
): JoinGroupResponse {
  return {
    error: ErrorCode.NONE,
    generation,
    protocolType,
    protocolName: protocol,
    leader: members.leader ?? '',
    skipAssignment: false,
    memberId,
    members: members.leader === memberId ? memberList(members, protocol) : [],
  }
}

interface Generation {
  readonly generation: number
  readonly protocolType: string
  readonly protocol: string | null
  readonly members: ClassicMembers
}

function memberList(members: ClassicMembers, protocol: string | null): JoinGroupResponse['members'] {
  return Array.from(members, (member) => ({
    memberId: member.memberId,
    groupInstanceId: member.groupInstanceId,
    metadata: member.metadata(protocol),
  }))
}
