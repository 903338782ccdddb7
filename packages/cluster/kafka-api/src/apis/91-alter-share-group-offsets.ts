import { ErrorCode, ZERO_UUID } from '@millrace/base'
import type { ResetShareOffsets, ShareOutcome } from '@millrace/groups'
import type { AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { type AccessRule, GROUP_DENIED, topicReadError } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import { callCoordinator } from '../groups/coordinator-requests.ts'
import { RequestedPartitions } from '../groups/requested-partitions.ts'
import type { HandlerDeps } from '../handler-deps.ts'

/**
 * Sets the start offsets of an empty share group, discarding the delivery state above them. A missing group is created.
 * A missing partition fails with UNKNOWN_TOPIC_OR_PARTITION. Group errors are returned at the top level.
 */
export function alterShareGroupOffsets(
  exchange: Exchange<AlterShareGroupOffsetsResponse>,
  { groupId, topics }: AlterShareGroupOffsetsRequest,
  deps: HandlerDeps,
): void {
  if (topics.some(({ partitions }) => partitions.some(({ startOffset }) => !isOffset(startOffset))))
    return exchange.respond(failed(ErrorCode.INVALID_REQUEST, 'a start offset must be -1, or from 0 to 2^53 - 1'))
  const named = topics.map(({ topicName: name, partitions }) => ({ name, topicId: ZERO_UUID, partitions }))
  const requested = new RequestedPartitions(deps.broker.image, named, {
    key: 'name',
    topicError: exchange.topicError,
  })
  const existing = requested.existing.map(({ topic, partitions }) => ({
    name: topic.name,
    topicId: topic.id,
    offsets: partitions.map(({ partitionIndex: partition, startOffset }) => ({ partition, startOffset })),
  }))
  const ids = new Map(existing.map(({ name, topicId }) => [name, topicId]))
  const responses = requested.withError(ErrorCode.NONE).map(({ name, partitions }) => ({
    topicName: name,
    topicId: ids.get(name) ?? ZERO_UUID,
    partitions: partitions.map((partition) => ({ ...partition, errorMessage: null })),
  }))
  const coordinatorRequest = {
    groupId,
    needsShareState: true,
    request: (reply: ResetShareOffsets['reply']): ResetShareOffsets => ({
      kind: 'resetShareOffsets',
      groupId,
      topics: existing,
      reply,
    }),
    toResponse: ({ error, message }: ShareOutcome) => ({
      ...failed(error, message),
      ...(error === ErrorCode.NONE && { responses }),
    }),
    failed: (error: ErrorCode) => failed(error, null),
  }
  callCoordinator(exchange, coordinatorRequest, deps)
}

function isOffset(offset: number): boolean {
  return Number.isSafeInteger(offset) && offset >= -1
}

function failed(errorCode: ErrorCode, errorMessage: string | null): AlterShareGroupOffsetsResponse {
  return { throttleTimeMs: 0, errorCode, errorMessage, responses: [] }
}

export const alterShareGroupOffsetsAccess: AccessRule<
  AlterShareGroupOffsetsRequest,
  AlterShareGroupOffsetsResponse
> = ({ request, permissions }) =>
  permissions.mayGroup(Operation.READ, request.groupId)
    ? { topicError: topicReadError(permissions) }
    : { response: failed(GROUP_DENIED.errorCode, GROUP_DENIED.errorMessage) }
