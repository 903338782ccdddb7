import { ErrorCode, ZERO_UUID } from '@millrace/base'
import type { OffsetDelete } from '@millrace/groups'
import type { OffsetDeleteRequest, OffsetDeleteResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { type AccessRule, topicReadError } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import { callCoordinator } from '../groups/coordinator-requests.ts'
import { RequestedPartitions } from '../groups/requested-partitions.ts'
import type { HandlerDeps } from '../handler-deps.ts'

type DeleteResult = Parameters<OffsetDelete['reply']>[0]

/**
 * Deletes a group's offsets for topics that no member subscribes to. A missing partition fails with
 * UNKNOWN_TOPIC_OR_PARTITION. Group errors are returned at the top level.
 */
export function offsetDelete(
  exchange: Exchange<OffsetDeleteResponse>,
  { groupId, topics }: OffsetDeleteRequest,
  deps: HandlerDeps,
): void {
  const withIds = topics.map((topic) => ({ ...topic, topicId: ZERO_UUID }))
  const requested = new RequestedPartitions(deps.broker.image, withIds, {
    key: 'name',
    topicError: exchange.topicError,
  })
  const existing = requested.existing.map(({ topic, partitions }) => ({
    name: topic.name,
    partitions: partitions.map(({ partitionIndex }) => partitionIndex),
  }))
  const coordinatorRequest = {
    groupId,
    request: (reply: OffsetDelete['reply']): OffsetDelete => ({
      kind: 'offsetDelete',
      groupId,
      topics: existing,
      reply,
    }),
    toResponse: ({ error, topics: deleted }: DeleteResult) =>
      error === ErrorCode.NONE
        ? { errorCode: error, throttleTimeMs: 0, topics: requested.withErrorsFrom(deleted) }
        : failed(error),
    failed,
  }
  callCoordinator(exchange, coordinatorRequest, deps)
}

function failed(errorCode: ErrorCode): OffsetDeleteResponse {
  return { errorCode, throttleTimeMs: 0, topics: [] }
}

export const offsetDeleteAccess: AccessRule<OffsetDeleteRequest, OffsetDeleteResponse> = ({ request, permissions }) => {
  if (!permissions.mayGroup(Operation.DELETE, request.groupId))
    return { response: failed(ErrorCode.GROUP_AUTHORIZATION_FAILED) }
  return { topicError: topicReadError(permissions) }
}
