import { ErrorCode } from '@millrace/base'
import {
  CONSUMER_PROTOCOL,
  type DescribeGroupResponse as GroupDescription,
  topicsOfMember,
  withoutTopics,
} from '@millrace/groups'
import { AUTHORIZED_OPERATIONS_OMITTED } from '@millrace/protocol'
import type { DescribeGroupsRequest, DescribeGroupsResponse } from '@millrace/protocol'
import { Operation, ResourceType } from '@millrace/security'
import { type AccessRule, GROUP_DENIED, splitByAccess } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import { callCoordinators, type CoordinatorRequest } from '../groups/coordinator-requests.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import { GROUP_OPERATIONS } from '../access/permissions.ts'

type GroupResponse = DescribeGroupsResponse['groups'][number]

/**
 * The first version that returns an error for a group that does not exist (KIP-1043). Earlier versions report such a
 * group with the state `Dead`.
 */
const NOT_FOUND_ERROR_SINCE = 6

/** Describes classic groups and their members. The metadata of members is included while a group is stable. */
export function describeGroups(
  exchange: Exchange<DescribeGroupsResponse>,
  { groups, includeAuthorizedOperations }: DescribeGroupsRequest,
  deps: HandlerDeps,
): void {
  const operations = includeAuthorizedOperations ? GROUP_OPERATIONS : AUTHORIZED_OPERATIONS_OMITTED
  const requests = [...new Set(groups)].map((groupId) => describeGroup(groupId, exchange.version, operations))
  const respond = (described: readonly GroupResponse[]) => ({ throttleTimeMs: 0, groups: [...described] })
  callCoordinators(exchange, { requests, respond }, deps)
}

function describeGroup(
  groupId: string,
  version: number,
  authorizedOperations: number,
): CoordinatorRequest<GroupDescription, GroupResponse> {
  const unknown = { groupId, protocolType: '', protocolData: '', members: [], authorizedOperations }
  return {
    groupId,
    request: (reply) => ({ kind: 'describeGroup', groupId, reply }),
    failed: (errorCode) => ({ ...unknown, errorCode, errorMessage: null, groupState: '' }),
    toResponse(group) {
      if (group.error !== ErrorCode.GROUP_ID_NOT_FOUND)
        return { groupId, authorizedOperations, ...buildResponse(group) }
      const hasError = version >= NOT_FOUND_ERROR_SINCE
      return {
        ...unknown,
        errorCode: hasError ? group.error : ErrorCode.NONE,
        errorMessage: hasError ? `Group ${groupId.slice(0, 249)} not found.` : null,
        groupState: 'Dead',
      }
    },
  }
}

function buildResponse(group: GroupDescription): Omit<GroupResponse, 'groupId' | 'authorizedOperations'> {
  const { error, state, protocolType, protocol, members } = group
  return {
    errorCode: error,
    errorMessage: null,
    groupState: state,
    protocolType,
    protocolData: protocol,
    members: members.map(({ memberId, groupInstanceId, clientId, clientHost, metadata, assignment }) => ({
      memberId,
      groupInstanceId,
      clientId,
      clientHost,
      memberMetadata: metadata,
      memberAssignment: assignment,
    })),
  }
}

export const describeGroupsAccess: AccessRule<DescribeGroupsRequest, DescribeGroupsResponse> = ({
  request,
  permissions,
}) => {
  const groups = splitByAccess([...new Set(request.groups)], (id) => permissions.mayGroup(Operation.DESCRIBE, id))
  const denied = (groups?.denied ?? []).map(deniedGroup)
  const isVisible = (topic: string): boolean => permissions.canDescribe(ResourceType.TOPIC, topic)
  const checked = (group: GroupResponse): GroupResponse => ({
    ...group,
    members: visibleMembers(group, isVisible),
    authorizedOperations:
      request.includeAuthorizedOperations && group.errorCode === ErrorCode.NONE
        ? permissions.groupOperations(group.groupId)
        : AUTHORIZED_OPERATIONS_OMITTED,
  })
  return {
    request: groups === null ? request : { ...request, groups: groups.allowed },
    complete: (response) => ({ ...response, groups: [...response.groups.map(checked), ...denied] }),
  }
}

/**
 * Removes topics that the client may not describe from the members' data. Unlike ConsumerGroupDescribe, this does not
 * deny the whole group, because Kafka's tools expect DESCRIBE on the group to be enough.
 */
function visibleMembers(
  { protocolType, members }: GroupResponse,
  isVisible: (topic: string) => boolean,
): GroupResponse['members'] {
  // Only the consumer protocol's member data can be decoded, so leave the members of other groups unchanged.
  if (protocolType !== CONSUMER_PROTOCOL) return members
  const memberBytes = (member: GroupResponse['members'][number]) => ({
    metadata: member.memberMetadata,
    assignment: member.memberAssignment,
  })
  const topics = new Set(members.flatMap((member) => topicsOfMember(memberBytes(member))))
  const hidden = new Set([...topics].filter((topic) => !isVisible(topic)))
  if (hidden.size === 0) return members
  return members.map((member) => {
    const { metadata, assignment } = withoutTopics(memberBytes(member), hidden)
    return { ...member, memberMetadata: metadata, memberAssignment: assignment }
  })
}

function deniedGroup(groupId: string): GroupResponse {
  return {
    groupId,
    errorCode: GROUP_DENIED.errorCode,
    errorMessage: null,
    groupState: '',
    protocolType: '',
    protocolData: '',
    members: [],
    authorizedOperations: AUTHORIZED_OPERATIONS_OMITTED,
  }
}
