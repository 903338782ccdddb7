import { ErrorCode } from '@millrace/base'
import {
  CONSUMER_PROTOCOL,
  type SyncGroup,
  type SyncGroupResponse as SyncResult,
  topicsOfMember,
} from '@millrace/groups'
import type { SyncGroupRequest, SyncGroupResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import type { AccessRule } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import { callCoordinator } from '../groups/coordinator-requests.ts'
import type { HandlerDeps } from '../handler-deps.ts'

/** The first version in which the member must name the protocol type and the protocol (KIP-559). */
const PROTOCOL_SINCE = 5
const NO_ASSIGNMENT = new Uint8Array(0)

/**
 * Handles SyncGroup. The leader sends the assignments of all members. Once these are committed, each member receives
 * its assignment.
 *
 * While the coordinator is loading, members are told to rejoin, because their unfinished generation was lost. Returning
 * COORDINATOR_LOAD_IN_PROGRESS instead would be fatal to Java consumers.
 */
export function syncGroup(exchange: Exchange<SyncGroupResponse>, request: SyncGroupRequest, deps: HandlerDeps): void {
  const { groupId, protocolType, protocolName } = request
  if (exchange.version >= PROTOCOL_SINCE && (protocolType === null || protocolName === null))
    return exchange.respond(failed(ErrorCode.INCONSISTENT_GROUP_PROTOCOL))
  if (groupId === '') return exchange.respond(failed(ErrorCode.INVALID_GROUP_ID))
  const sync = toSyncGroup(request)
  const coordinatorRequest = {
    groupId,
    retainedBytes: sync.assignments.reduce((sum, { assignment }) => sum + assignment.length, 0),
    request: (reply: SyncGroup['reply']): SyncGroup => ({ ...sync, reply }),
    toResponse: buildResponse,
    failed: (error: ErrorCode) =>
      failed(error === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS ? ErrorCode.REBALANCE_IN_PROGRESS : error),
  }
  exchange.hasOpaqueBytes(coordinatorRequest.retainedBytes)
  callCoordinator(exchange, coordinatorRequest, deps)
}

function toSyncGroup(request: SyncGroupRequest): Omit<SyncGroup, 'reply'> {
  const { groupId, memberId, groupInstanceId, generationId, protocolType, protocolName, assignments } = request
  return {
    kind: 'syncGroup',
    groupId,
    memberId,
    groupInstanceId,
    generation: generationId,
    protocolType,
    protocolName,
    // Copy the assignments, because the coordinator retains them and a view would pin the whole request buffer.
    assignments: assignments.map((entry) => ({
      memberId: entry.memberId,
      assignment: Uint8Array.from(entry.assignment),
    })),
  }
}

function buildResponse({ error, protocolType, protocolName, assignment }: SyncResult): SyncGroupResponse {
  return { throttleTimeMs: 0, errorCode: error, protocolType, protocolName, assignment }
}

function failed(error: ErrorCode): SyncGroupResponse {
  return buildResponse({ error, protocolType: null, protocolName: null, assignment: NO_ASSIGNMENT })
}

/**
 * Checks access to the group when the request arrives, and again before the response, which can be sent much later.
 *
 * The request fails if the member is assigned a topic that it is not authorized to describe. Silently dropping those
 * partitions would leave them unread without anyone noticing. The check skips topics that the group leader assigns to
 * itself in this request.
 */
export const syncGroupAccess: AccessRule<SyncGroupRequest, SyncGroupResponse> = ({ request, permissions }) => {
  const { groupId, memberId } = request
  if (!permissions.mayGroup(Operation.READ, groupId)) return { response: failed(ErrorCode.GROUP_AUTHORIZATION_FAILED) }
  const assignedTopics = (assignment: Uint8Array = NO_ASSIGNMENT): readonly string[] =>
    topicsOfMember({ metadata: NO_ASSIGNMENT, assignment })
  const sent = new Set(assignedTopics(request.assignments.find((entry) => entry.memberId === memberId)?.assignment))
  return {
    complete(response) {
      if (!permissions.mayGroup(Operation.READ, groupId)) return failed(ErrorCode.GROUP_AUTHORIZATION_FAILED)
      const topics = response.protocolType === CONSUMER_PROTOCOL ? assignedTopics(response.assignment) : []
      const isAllowed = topics.every((topic) => sent.has(topic) || permissions.mayTopic(Operation.DESCRIBE, topic))
      return isAllowed ? response : failed(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    },
  }
}
