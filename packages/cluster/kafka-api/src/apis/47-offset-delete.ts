import { ErrorCode, ZERO_UUID } from '@millrace/base'
import type { OffsetDelete } from '@millrace/groups'
import type { OffsetDeleteRequest, OffsetDeleteResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { type Access, topicReadError } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import { askCoordinator } from '../groups/coordinator-requests.ts'
import { RequestedPartitions } from '../groups/requested-partitions.ts'
import type { Services } from '../services.ts'

type DeleteResult = Parameters<OffsetDelete['reply']>[0]

/**
 * Deletes a group's offsets of topics that no member is subscribed to. A partition that does not exist gets
 * UNKNOWN_TOPIC_OR_PARTITION; an error of the group is the error of the response.
 */
export function offsetDelete(
  exchange: Exchange<OffsetDeleteResponse>,
  { groupId, topics }: OffsetDeleteRequest,
  services: Services,
): void {
  const withIds = topics.map((topic) => ({ ...topic, topicId: ZERO_UUID }))
  const requested = new RequestedPartitions(services.broker.image, withIds, {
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
        ? { errorCode: error, throttleTimeMs: 0, topics: requested.withErrorsOf(deleted) }
        : failed(error),
    failed,
  }
  askCoordinator(exchange, coordinatorRequest, services)
}

function failed(errorCode: ErrorCode): OffsetDeleteResponse {
  return { errorCode, throttleTimeMs: 0, topics: [] }
}

export const offsetDeleteAccess: Access<OffsetDeleteRequest, OffsetDeleteResponse> = ({ request, permissions }) => {
  if (!permissions.mayGroup(Operation.DELETE, request.groupId))
    return { response: failed(ErrorCode.GROUP_AUTHORIZATION_FAILED) }
  return { topicError: topicReadError(permissions) }
}
