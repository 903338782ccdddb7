// What ConsumerGroupDescribe and ShareGroupDescribe have in common. They differ only in the fields of a member.
import { ErrorCode } from '@millrace/base'
import type { NamedPartitions } from '@millrace/groups'
import {
  AUTHORIZED_OPERATIONS_OMITTED,
  type ShareGroupDescribeRequest,
  type ShareGroupDescribeResponse,
} from '@millrace/protocol'
import { Operation, ResourceType } from '@millrace/security'
import { type AccessRule, GROUP_DENIED, splitByAccess, TOPIC_DENIED } from '../access/access.ts'

type ShareGroup = ShareGroupDescribeResponse['groups'][number]
type Assignment = ShareGroup['members'][number]['assignment']

interface Group<Member> extends Omit<ShareGroup, 'members'> {
  readonly members: readonly Member[]
}

export interface Described<Member> {
  readonly throttleTimeMs: number
  readonly groups: readonly Group<Member>[]
}

export const UNKNOWN_GROUP = {
  errorMessage: null,
  groupState: '',
  groupEpoch: 0,
  assignmentEpoch: 0,
  assignorName: '',
  members: [],
}

export function toAssignment(partitions: readonly NamedPartitions[]): Assignment {
  return {
    topicPartitions: partitions.map((entry) => ({
      topicId: entry.topicId,
      topicName: entry.topic,
      partitions: [...entry.partitions],
    })),
  }
}

/**
 * Builds the access rule for describing groups. A group is denied if the client lacks DESCRIBE on any topic assigned to
 * its members. If a denied topic appears only in subscriptions, the group is returned with that topic omitted.
 */
export function describeAccess<Member extends { readonly subscribedTopicNames: readonly string[] }>(
  getAssignments: (member: Member) => readonly Assignment[],
): AccessRule<ShareGroupDescribeRequest, Described<Member>> {
  return ({ request, permissions }) => {
    const groups = splitByAccess([...new Set(request.groupIds)], (id) => permissions.mayGroup(Operation.DESCRIBE, id))
    const unknown = { ...UNKNOWN_GROUP, authorizedOperations: AUTHORIZED_OPERATIONS_OMITTED }
    const denied = (groups?.denied ?? []).map((groupId) => ({ ...unknown, groupId, errorCode: GROUP_DENIED.errorCode }))
    const isVisible = ({ members }: Group<Member>): boolean =>
      members
        .flatMap(getAssignments)
        .flatMap(({ topicPartitions }) => topicPartitions)
        .every(({ topicName }) => permissions.canDescribe(ResourceType.TOPIC, topicName))
    const withVisibleNames = (member: Member): Member => ({
      ...member,
      subscribedTopicNames: member.subscribedTopicNames.filter((name) =>
        permissions.canDescribe(ResourceType.TOPIC, name),
      ),
    })
    const checked = (group: Group<Member>): Group<Member> => {
      if (group.errorCode !== ErrorCode.NONE) return { ...group, authorizedOperations: AUTHORIZED_OPERATIONS_OMITTED }
      const authorizedOperations = request.includeAuthorizedOperations
        ? permissions.groupOperations(group.groupId)
        : AUTHORIZED_OPERATIONS_OMITTED
      return isVisible(group)
        ? { ...group, members: group.members.map(withVisibleNames), authorizedOperations }
        : { ...group, ...TOPIC_DENIED, members: [], authorizedOperations }
    }
    return {
      request: groups === null ? request : { ...request, groupIds: groups.allowed },
      complete: (response) => ({ ...response, groups: [...response.groups.map(checked), ...denied] }),
    }
  }
}
