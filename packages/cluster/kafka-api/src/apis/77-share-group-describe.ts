import type { DescribeShareGroupResponse as GroupDescription } from '@millrace/groups'
import {
  AUTHORIZED_OPERATIONS_OMITTED,
  type ShareGroupDescribeRequest,
  type ShareGroupDescribeResponse,
} from '@millrace/protocol'
import { GROUP_OPERATIONS } from '../access/permissions.ts'
import type { Exchange } from '../connections/exchange.ts'
import { callCoordinators, type CoordinatorRequest } from '../groups/coordinator-requests.ts'
import { toAssignment, describeAccess, UNKNOWN_GROUP } from '../groups/descriptions.ts'
import type { HandlerDeps } from '../handler-deps.ts'

type GroupResponse = ShareGroupDescribeResponse['groups'][number]

/** Describes share groups (KIP-932) and their members. A group of another type gets GROUP_ID_NOT_FOUND. */
export function shareGroupDescribe(
  exchange: Exchange<ShareGroupDescribeResponse>,
  { groupIds, includeAuthorizedOperations }: ShareGroupDescribeRequest,
  deps: HandlerDeps,
): void {
  const operations = includeAuthorizedOperations ? GROUP_OPERATIONS : AUTHORIZED_OPERATIONS_OMITTED
  const requests = [...new Set(groupIds)].map((groupId) => describeGroup(groupId, operations))
  const respond = (groups: readonly GroupResponse[]) => ({ throttleTimeMs: 0, groups: [...groups] })
  callCoordinators(exchange, { requests, respond }, deps)
}

function describeGroup(
  groupId: string,
  authorizedOperations: number,
): CoordinatorRequest<GroupDescription, GroupResponse> {
  return {
    groupId,
    request: (reply) => ({ kind: 'describeShareGroup', groupId, reply }),
    toResponse: ({ error, message, state, epoch, assignmentEpoch, assignor, members }) => ({
      groupId,
      authorizedOperations,
      errorCode: error,
      errorMessage: message,
      groupState: state,
      groupEpoch: epoch,
      assignmentEpoch,
      assignorName: assignor,
      members: members.map(({ topicNames, assignment, ...member }) => ({
        ...member,
        subscribedTopicNames: [...topicNames],
        assignment: toAssignment(assignment),
      })),
    }),
    failed: (errorCode) => ({ groupId, authorizedOperations, errorCode, ...UNKNOWN_GROUP }),
  }
}

export const shareGroupDescribeAccess = describeAccess<GroupResponse['members'][number]>(({ assignment }) => [
  assignment,
])
