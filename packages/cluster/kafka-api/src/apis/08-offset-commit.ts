import { ErrorCode } from '@millrace/base'
import type { OffsetCommit, OffsetCommitResponse as CommitResult } from '@millrace/groups'
import type { OffsetCommitRequest, OffsetCommitResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { type AccessRule } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import { withCurrentMetadata } from '../controller/current-metadata.ts'
import { callCoordinator } from '../groups/coordinator-requests.ts'
import { RequestedPartitions } from '../groups/requested-partitions.ts'
import type { HandlerDeps } from '../handler-deps.ts'

/** The first version that has member epochs (KIP-848). */
const MEMBER_EPOCHS_SINCE = 9
/** The first version that names topics by id. */
const TOPIC_IDS_SINCE = 10

type CommittedPartition = OffsetCommitRequest['topics'][number]['partitions'][number]

/**
 * Commits a group's offsets, and responds once they are replicated.
 *
 * A missing partition fails with UNKNOWN_TOPIC_OR_PARTITION (UNKNOWN_TOPIC_ID from version 10), whatever the group's
 * state. The broker first refreshes its metadata, in case the partition was just created. Later requests on the
 * connection wait for the refresh, so that an older offset never replaces a newer one.
 */
export function offsetCommit(
  exchange: Exchange<OffsetCommitResponse>,
  request: OffsetCommitRequest,
  deps: HandlerDeps,
): void {
  const requested = requestedPartitions(exchange, request, deps)
  if (requested.allExist) commit(exchange, { request, requested }, deps)
  else
    withCurrentMetadata(exchange, deps, () =>
      commit(exchange, { request, requested: requestedPartitions(exchange, request, deps) }, deps),
    )
}

function requestedPartitions(
  { version, topicError }: Exchange<OffsetCommitResponse>,
  { topics }: OffsetCommitRequest,
  { broker }: HandlerDeps,
): RequestedPartitions<CommittedPartition> {
  return new RequestedPartitions(broker.image, topics, {
    key: version >= TOPIC_IDS_SINCE ? 'id' : 'name',
    topicError,
  })
}

function commit(
  exchange: Exchange<OffsetCommitResponse>,
  {
    request,
    requested,
  }: { readonly request: OffsetCommitRequest; readonly requested: RequestedPartitions<CommittedPartition> },
  deps: HandlerDeps,
): void {
  const { groupId } = request
  const topics = requested.existing.map(({ topic, partitions }) => ({
    name: topic.name,
    id: topic.id,
    partitions: partitions.map((entry) => ({
      partition: entry.partitionIndex,
      offset: entry.committedOffset,
      leaderEpoch: entry.committedLeaderEpoch,
      metadata: entry.committedMetadata ?? '',
    })),
  }))
  if (topics.length === 0) return exchange.respond(buildResponse(requested.withError(ErrorCode.NONE)))
  const coordinatorRequest = {
    groupId,
    request: (reply: OffsetCommit['reply']): OffsetCommit => ({
      kind: 'offsetCommit',
      groupId,
      memberId: request.memberId,
      groupInstanceId: request.groupInstanceId,
      generation: request.generationIdOrMemberEpoch,
      knowsMemberEpochs: exchange.version >= MEMBER_EPOCHS_SINCE,
      retentionMs: request.retentionTimeMs,
      topics,
      reply,
    }),
    toResponse: (result: CommitResult) => buildResponse(requested.withErrorsFrom(result.topics)),
    failed: (error: ErrorCode) => buildResponse(requested.withError(error)),
  }
  callCoordinator(exchange, coordinatorRequest, deps)
}

function buildResponse(topics: OffsetCommitResponse['topics']): OffsetCommitResponse {
  return { throttleTimeMs: 0, topics }
}

export const offsetCommitAccess: AccessRule<OffsetCommitRequest, OffsetCommitResponse> = ({ request, permissions }) => {
  if (!permissions.mayGroup(Operation.READ, request.groupId)) return { response: deniedResponse(request) }
  return {
    topicError: (name) =>
      permissions.mayTopic(Operation.READ, name) ? ErrorCode.NONE : ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  }
}

function deniedResponse({ topics }: OffsetCommitRequest): OffsetCommitResponse {
  const errorCode = ErrorCode.GROUP_AUTHORIZATION_FAILED
  const failed = topics.map(({ name, topicId, partitions }) => ({
    name,
    topicId,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
  }))
  return buildResponse(failed)
}
