import { ErrorCode } from '@millrace/base'
import type { DescribeGroupResponse } from '../requests.ts'
import type { GroupMemberView } from '../shard-interface.ts'
import { assignedPartitions } from './consumer-protocol.ts'
import type { ClassicGroup } from './group.ts'

const NOTHING = new Uint8Array(0)

/**
 * Builds the DescribeGroups response for a classic group. During a rebalance, the members still have their assignments,
 * but the protocol name is reported as empty.
 */
export function describeClassic(group: ClassicGroup): DescribeGroupResponse {
  const { state, protocolType, protocol } = group
  const isStable = state === 'Stable'
  return {
    error: ErrorCode.NONE,
    state,
    protocolType,
    protocol: isStable ? (protocol ?? '') : '',
    members: Array.from(group.members, (member) => ({
      memberId: member.memberId,
      groupInstanceId: member.groupInstanceId,
      clientId: member.joinParams.clientId,
      clientHost: member.joinParams.clientHost,
      metadata: isStable ? member.metadata(protocol) : NOTHING,
      assignment: member.assignment,
    })),
  }
}

/** Describes the members for metrics and lag reports, including their partitions if the assignments can be decoded. */
export function describeClassicMembers(group: ClassicGroup): GroupMemberView[] {
  const isReadable = group.state === 'Stable' && group.isConsumerProtocol
  return Array.from(group.members, ({ memberId, groupInstanceId, joinParams, assignment }) => ({
    memberId,
    groupInstanceId,
    clientId: joinParams.clientId,
    clientHost: joinParams.clientHost,
    assigned: isReadable ? (assignedPartitions(assignment) ?? []) : [],
  }))
}

/** The response of DescribeGroups when there is no such classic group. */
export const NO_GROUP: DescribeGroupResponse = {
  error: ErrorCode.GROUP_ID_NOT_FOUND,
  state: 'Dead',
  protocolType: '',
  protocol: '',
  members: [],
}
