import type { DescribeConsumerGroupResponse as GroupDescription } from '@millrace/groups'
import { AUTHORIZED_OPERATIONS_OMITTED } from '@millrace/protocol'
import type { ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse } from '@millrace/protocol'
import type { Exchange } from '../connections/exchange.ts'
import { callCoordinators, type CoordinatorRequest } from '../groups/coordinator-requests.ts'
import { toAssignment, describeAccess, UNKNOWN_GROUP } from '../groups/descriptions.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import { GROUP_OPERATIONS } from '../access/permissions.ts'

type GroupResponse = ConsumerGroupDescribeResponse['groups'][number]

/**
 * Describes consumer groups (KIP-848) and their members. A classic group fails with GROUP_ID_NOT_FOUND, which makes
 * tools fall back to DescribeGroups.
 */
export function consumerGroupDescribe(
  exchange: Exchange<ConsumerGroupDescribeResponse>,
  { groupIds, includeAuthorizedOperations }: ConsumerGroupDescribeRequest,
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
    request: (reply) => ({ kind: 'describeConsumerGroup', groupId, reply }),
    toResponse: (group) => ({ groupId, authorizedOperations, ...buildResponse(group) }),
    failed: (errorCode) => ({ groupId, authorizedOperations, errorCode, ...UNKNOWN_GROUP }),
  }
}

function buildResponse(group: GroupDescription): Omit<GroupResponse, 'groupId' | 'authorizedOperations'> {
  const { error, message, state, epoch, assignmentEpoch, assignor, members } = group
  return {
    errorCode: error,
    errorMessage: message,
    groupState: state,
    groupEpoch: epoch,
    assignmentEpoch,
    assignorName: assignor,
    members: members.map(({ topicNames, topicRegex, assignment, targetAssignment, ...member }) => ({
      ...member,
      subscribedTopicNames: [...topicNames],
      subscribedTopicRegex: topicRegex,
      assignment: toAssignment(assignment),
      targetAssignment: toAssignment(targetAssignment),
    })),
  }
}

export const consumerGroupDescribeAccess = describeAccess<GroupResponse['members'][number]>((member) => [
  member.assignment,
  member.targetAssignment,
])
