import { ErrorCode } from '@millrace/base'
import type { ConsumerHeartbeat, ConsumerHeartbeatResponse as HeartbeatResult } from '@millrace/groups'
import type { ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse } from '@millrace/protocol'
import { Operation, ResourceType } from '@millrace/security'
import { type Access, GROUP_DENIED, TOPIC_DENIED } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import { askCoordinator, clientHost } from '../groups/coordinator-requests.ts'
import type { Services } from '../services.ts'

/** The first version in which members choose their own id (KIP-1082). */
const CLIENT_MEMBER_ID_SINCE = 1

/**
 * The only request of a consumer group member (KIP-848): it joins, stays alive, returns and receives partitions, and
 * leaves with it.
 */
export function consumerGroupHeartbeat(
  exchange: Exchange<ConsumerGroupHeartbeatResponse>,
  request: ConsumerGroupHeartbeatRequest,
  services: Services,
): void {
  const problem = problemOf(request, exchange.version)
  if (problem !== null) return exchange.respond(failed(ErrorCode.INVALID_REQUEST, problem))
  const heartbeat = { ...heartbeatOf(exchange, request), ...permissionsOf(exchange, services) }
  const coordinatorRequest = {
    groupId: request.groupId,
    keptBytes: (heartbeat.topicNames ?? []).reduce((sum, name) => sum + name.length, 0),
    request: (reply: ConsumerHeartbeat['reply']): ConsumerHeartbeat => ({ ...heartbeat, reply }),
    toResponse: responseOf,
    failed: (error: ErrorCode) => failed(error, null),
  }
  askCoordinator(exchange, coordinatorRequest, services)
}

/** The messages are Kafka's. */
function problemOf({ groupId, memberId }: ConsumerGroupHeartbeatRequest, version: number): string | null {
  if (groupId === '') return 'GroupId can not be empty.'
  return memberId === '' && version >= CLIENT_MEMBER_ID_SINCE ? 'MemberId can not be empty.' : null
}

function heartbeatOf(
  exchange: Exchange<ConsumerGroupHeartbeatResponse>,
  request: ConsumerGroupHeartbeatRequest,
): Omit<ConsumerHeartbeat, 'reply'> {
  const { groupId, memberId, memberEpoch, instanceId, rackId, rebalanceTimeoutMs, serverAssignor } = request
  return {
    kind: 'consumerHeartbeat',
    groupId,
    memberId,
    memberEpoch,
    instanceId,
    rackId,
    rebalanceTimeoutMs,
    serverAssignor,
    topicNames: request.subscribedTopicNames,
    topicRegex: request.subscribedTopicRegex,
    owned: request.topicPartitions,
    clientId: exchange.clientId ?? '',
    clientHost: clientHost(exchange),
  }
}

/** What the member may describe, for the topics that its regular expression matches. */
function permissionsOf({ connection }: Exchange, { authorizer }: Services): Pick<ConsumerHeartbeat, 'mayDescribe'> {
  if (authorizer === null) return {}
  const { caller } = connection
  return { mayDescribe: (topic) => authorizer.isAllowed(caller, Operation.DESCRIBE, ResourceType.TOPIC, topic) }
}

function responseOf(result: HeartbeatResult): ConsumerGroupHeartbeatResponse {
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

function failed(error: ErrorCode, message: string | null): ConsumerGroupHeartbeatResponse {
  return responseOf({ error, message, memberId: null, memberEpoch: 0, heartbeatIntervalMs: 0, assignment: null })
}

/** A member that subscribes to a topic by name learns its partitions, so it needs DESCRIBE on it. */
export const consumerGroupHeartbeatAccess: Access<ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse> = ({
  request: { groupId, subscribedTopicNames },
  permissions,
}) => {
  if (!permissions.mayGroup(Operation.READ, groupId))
    return { response: failed(GROUP_DENIED.errorCode, GROUP_DENIED.errorMessage) }
  const isAllowed = (subscribedTopicNames ?? []).every((name) => permissions.mayTopic(Operation.DESCRIBE, name))
  return isAllowed ? null : { response: failed(TOPIC_DENIED.errorCode, TOPIC_DENIED.errorMessage) }
}
