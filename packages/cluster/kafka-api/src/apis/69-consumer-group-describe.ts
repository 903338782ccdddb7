import type { DescribeConsumerGroupResponse as GroupDescription, NamedPartitions } from '@millrace/groups'
import { ErrorCode } from '@millrace/base'
import { OPERATIONS_NOT_ASKED } from '@millrace/protocol'
import type { ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse } from '@millrace/protocol'
import { Operation, ResourceType } from '@millrace/security'
import { type Access, GROUP_DENIED, split, TOPIC_DENIED } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import { askCoordinators, type CoordinatorRequest } from '../groups/coordinator-requests.ts'
import type { Services } from '../services.ts'
import { GROUP_OPERATIONS } from '../access/permissions.ts'

type GroupResponse = ConsumerGroupDescribeResponse['groups'][number]
type Assignment = GroupResponse['members'][number]['assignment']

const UNKNOWN_GROUP = {
  errorMessage: null,
  groupState: '',
  groupEpoch: 0,
  assignmentEpoch: 0,
  assignorName: '',
  members: [],
}

/**
 * Describes consumer groups (KIP-848) and their members. A classic group gets GROUP_ID_NOT_FOUND, on which tools use
 * DescribeGroups.
 */
export function consumerGroupDescribe(
  exchange: Exchange<ConsumerGroupDescribeResponse>,
  { groupIds, includeAuthorizedOperations }: ConsumerGroupDescribeRequest,
  services: Services,
): void {
  const operations = includeAuthorizedOperations ? GROUP_OPERATIONS : OPERATIONS_NOT_ASKED
  const requests = [...new Set(groupIds)].map((groupId) => describeGroup(groupId, operations))
  const respond = (groups: readonly GroupResponse[]) => ({ throttleTimeMs: 0, groups: [...groups] })
  askCoordinators(exchange, { requests, respond }, services)
}

function describeGroup(
  groupId: string,
  authorizedOperations: number,
): CoordinatorRequest<GroupDescription, GroupResponse> {
  return {
    groupId,
    request: (reply) => ({ kind: 'describeConsumerGroup', groupId, reply }),
    toResponse: (group) => ({ groupId, authorizedOperations, ...responseOf(group) }),
    failed: (errorCode) => ({ groupId, authorizedOperations, errorCode, ...UNKNOWN_GROUP }),
  }
}

function responseOf(group: GroupDescription): Omit<GroupResponse, 'groupId' | 'authorizedOperations'> {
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
      assignment: assignmentOf(assignment),
      targetAssignment: assignmentOf(targetAssignment),
    })),
  }
}

function assignmentOf(partitions: readonly NamedPartitions[]): Assignment {
  return {
    topicPartitions: partitions.map((one) => ({
      topicId: one.topicId,
      topicName: one.topic,
      partitions: [...one.partitions],
    })),
  }
}

/** Describing a group requires DESCRIBE on the topics that are assigned in it. */
export const consumerGroupDescribeAccess: Access<ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse> = ({
  request,
  permissions,
}) => {
  const groups = split([...new Set(request.groupIds)], (id) => permissions.mayGroup(Operation.DESCRIBE, id))
  const unknown = { ...UNKNOWN_GROUP, authorizedOperations: OPERATIONS_NOT_ASKED }
  const denied = (groups?.denied ?? []).map((groupId) => ({
    ...unknown,
    groupId,
    errorCode: GROUP_DENIED.errorCode,
  }))
  const isVisible = ({ members }: GroupResponse): boolean =>
    members
      .flatMap(({ assignment, targetAssignment }) => [
        ...assignment.topicPartitions,
        ...targetAssignment.topicPartitions,
      ])
      .every(({ topicName }) => permissions.sees(ResourceType.TOPIC, topicName))
  const checked = (group: GroupResponse): GroupResponse => {
    if (group.errorCode !== ErrorCode.NONE) return { ...group, authorizedOperations: OPERATIONS_NOT_ASKED }
    const authorizedOperations = request.includeAuthorizedOperations
      ? permissions.groupOperations(group.groupId)
      : OPERATIONS_NOT_ASKED
    return isVisible(group)
      ? { ...group, authorizedOperations }
      : { ...group, ...TOPIC_DENIED, members: [], authorizedOperations }
  }
  return {
    request: groups === null ? request : { ...request, groupIds: groups.allowed },
    complete: (response) => ({ ...response, groups: [...response.groups.map(checked), ...denied] }),
  }
}
