import { ErrorCode, type Uuid, ZERO_UUID } from '@millrace/base'
import type { DeleteShareOffsets } from '@millrace/groups'
import type { DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { type AccessRule, GROUP_DENIED, topicReadError, TOPIC_DENIED } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import { callCoordinator } from '../groups/coordinator-requests.ts'
import type { HandlerDeps } from '../handler-deps.ts'

type DeleteResult = Parameters<DeleteShareOffsets['reply']>[0]
type TopicResponse = DeleteShareGroupOffsetsResponse['responses'][number]

/**
 * Deletes an empty share group's delivery state for the given topics. A topic that is missing or has no state fails
 * with UNKNOWN_TOPIC_OR_PARTITION. Group errors are returned at the top level.
 */
export function deleteShareGroupOffsets(
  exchange: Exchange<DeleteShareGroupOffsetsResponse>,
  { groupId, topics }: DeleteShareGroupOffsetsRequest,
  deps: HandlerDeps,
): void {
  const names = new Set(topics.map(({ topicName }) => topicName))
  const found = Array.from(names, (name) => lookUp(name, exchange, deps))
  const topicIds = found.flatMap(({ errorCode, topicId }) => (errorCode === ErrorCode.NONE ? [topicId] : []))
  const coordinatorRequest = {
    groupId,
    request: (reply: DeleteShareOffsets['reply']): DeleteShareOffsets => ({
      kind: 'deleteShareOffsets',
      groupId,
      topicIds,
      reply,
    }),
    toResponse: ({ error, message, deleted }: DeleteResult) => ({
      ...failed(error, message),
      ...(error === ErrorCode.NONE && { responses: topicResponses(found, new Set(deleted)) }),
    }),
    failed: (error: ErrorCode) => failed(error, null),
  }
  callCoordinator(exchange, coordinatorRequest, deps)
}

function lookUp(
  topicName: string,
  { topicError }: Pick<Exchange, 'topicError'>,
  { broker }: HandlerDeps,
): TopicResponse {
  const unknown = { topicName, topicId: ZERO_UUID }
  if ((topicError?.(topicName) ?? ErrorCode.NONE) !== ErrorCode.NONE) return { ...unknown, ...TOPIC_DENIED }
  const topic = broker.image.topicByName(topicName)
  return topic === null
    ? { ...unknown, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, errorMessage: 'the topic does not exist' }
    : { topicName, topicId: topic.id, errorCode: ErrorCode.NONE, errorMessage: null }
}

const NO_STATE = {
  errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  errorMessage: 'the group has no offsets for the topic',
}

function topicResponses(found: readonly TopicResponse[], deleted: ReadonlySet<Uuid>): TopicResponse[] {
  return found.map((topic) =>
    topic.errorCode !== ErrorCode.NONE || deleted.has(topic.topicId) ? topic : { ...topic, ...NO_STATE },
  )
}

function failed(errorCode: ErrorCode, errorMessage: string | null): DeleteShareGroupOffsetsResponse {
  return { throttleTimeMs: 0, errorCode, errorMessage, responses: [] }
}

export const deleteShareGroupOffsetsAccess: AccessRule<
  DeleteShareGroupOffsetsRequest,
  DeleteShareGroupOffsetsResponse
> = ({ request, permissions }) =>
  permissions.mayGroup(Operation.DELETE, request.groupId)
    ? { topicError: topicReadError(permissions) }
    : { response: failed(GROUP_DENIED.errorCode, GROUP_DENIED.errorMessage) }
