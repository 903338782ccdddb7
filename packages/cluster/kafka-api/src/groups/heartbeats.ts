// What ConsumerGroupHeartbeat and ShareGroupHeartbeat have in common. Their responses have the same fields.
import { ErrorCode } from '@millrace/base'
import type { ConsumerHeartbeatResponse as HeartbeatResult } from '@millrace/groups'
import type { ConsumerGroupHeartbeatResponse, ShareGroupHeartbeatRequest } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { type Call, GROUP_DENIED, TOPIC_DENIED } from '../access/access.ts'

type Subscription = Pick<ShareGroupHeartbeatRequest, 'groupId' | 'subscribedTopicNames'>

export function subscriptionBytes(topicNames: readonly string[] | null): number {
  return (topicNames ?? []).reduce((sum, name) => sum + name.length, 0)
}

export function heartbeatResponse(result: HeartbeatResult): ConsumerGroupHeartbeatResponse {
  const { error, message, memberId, memberEpoch, heartbeatIntervalMs, assignment } = result
  return {
    throttleTimeMs: 0,
    errorCode: error,
    errorMessage: message,
    memberId,
    memberEpoch,
    heartbeatIntervalMs,
    assignment: assignment === null ? null : { topicPartitions: [...assignment] },
  }
}

export function failedHeartbeat(error: ErrorCode, message: string | null): ConsumerGroupHeartbeatResponse {
  return heartbeatResponse({ error, message, memberId: null, memberEpoch: 0, heartbeatIntervalMs: 0, assignment: null })
}

/**
 * Authorizes a heartbeat. A member needs DESCRIBE on the topics that it subscribes to by name, because its assignment
 * reveals their partitions.
 */
export function groupHeartbeatAccess({
  request: { groupId, subscribedTopicNames },
  permissions,
}: Call<Subscription>): { readonly response: ConsumerGroupHeartbeatResponse } | null {
  if (!permissions.mayGroup(Operation.READ, groupId))
    return { response: failedHeartbeat(GROUP_DENIED.errorCode, GROUP_DENIED.errorMessage) }
  const isAllowed = (subscribedTopicNames ?? []).every((name) => permissions.mayTopic(Operation.DESCRIBE, name))
  return isAllowed ? null : { response: failedHeartbeat(TOPIC_DENIED.errorCode, TOPIC_DENIED.errorMessage) }
}

/** Returns the response to a heartbeat that did not reach its group. */
export function refusedHeartbeat(error: ErrorCode): ConsumerGroupHeartbeatResponse {
  const message = 'the broker has no memory for new groups: reuse a group ID, or run millrace group prune'
  return failedHeartbeat(error, error === ErrorCode.GROUP_MAX_SIZE_REACHED ? message : null)
}
