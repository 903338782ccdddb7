import { ErrorCode, ZERO_UUID } from '@millrace/base'
import type { OffsetCommitResponse } from '@millrace/groups'
import type { TxnOffsetCommitRequest, TxnOffsetCommitResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { type AccessRule } from '../access/access.ts'
import { budgetedClient } from '../connections/budgeted-client.ts'
import type { Exchange } from '../connections/exchange.ts'
import { withCurrentMetadata } from '../controller/current-metadata.ts'
import { RequestedPartitions } from '../groups/requested-partitions.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import { fencedError } from '../transactions/coordinator-requests.ts'

/** No version supports PRODUCER_FENCED. */
const FENCED_SINCE = Infinity
/** The first version that adds the offsets to the transaction, without AddOffsetsToTxn (KIP-890). */
const ADDS_OFFSETS_SINCE = 5
/** The first version that supports TRANSACTION_ABORTABLE. */
const ABORTABLE_SINCE = 4

/**
 * Commits a group's offsets as part of a transaction. The offsets are written at once, but take effect only when the
 * transaction commits. Until then, an OffsetFetch that requires stable offsets fails, so that no consumer starts from
 * the old offsets.
 */
export function txnOffsetCommit(
  exchange: Exchange<TxnOffsetCommitResponse>,
  request: TxnOffsetCommitRequest,
  deps: HandlerDeps,
): void {
  const requested = requestedPartitions(exchange, request, deps)
  if (requested.allExist) return commit(exchange, { request, requested }, deps)
  // Refresh the metadata first, as OffsetCommit does, in case the topic was just created.
  withCurrentMetadata(exchange, deps, () =>
    commit(exchange, { request, requested: requestedPartitions(exchange, request, deps) }, deps),
  )
}

type CommittedPartition = TxnOffsetCommitRequest['topics'][number]['partitions'][number]

function requestedPartitions(
  { topicError }: Exchange,
  { topics }: TxnOffsetCommitRequest,
  { broker }: HandlerDeps,
): RequestedPartitions<CommittedPartition> {
  const byName = topics.map((topic) => ({ ...topic, topicId: ZERO_UUID }))
  return new RequestedPartitions(broker.image, byName, { key: 'name', topicError })
}

function commit(
  exchange: Exchange<TxnOffsetCommitResponse>,
  {
    request,
    requested,
  }: { readonly request: TxnOffsetCommitRequest; readonly requested: RequestedPartitions<CommittedPartition> },
  deps: HandlerDeps,
): void {
  const { groupId, transactionalId, producerId, producerEpoch, memberId, groupInstanceId } = request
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
  const respond = (results: TxnOffsetCommitResponse['topics']): void =>
    exchange.connection.guard(() => exchange.respond({ throttleTimeMs: 0, topics: results }))
  if (topics.length === 0) return respond(requested.withError(ErrorCode.NONE))
  exchange.releaseRequest()
  const producer = { producerId, producerEpoch }
  const member = { memberId, groupInstanceId, generation: request.generationId }
  // Hold back the connection's later requests while we wait for the transaction coordinator, so that a later commit
  // cannot overtake this one.
  const release = exchange.hold()
  const cancel = deps.broker.groups.submitInTransaction<OffsetCommitResponse>(
    {
      groupId,
      client: budgetedClient(exchange),
      // Wait for the coordinator to load, because kafkajs does not retry this request.
      waitsForLoading: true,
      request: (reply) => {
        release()
        return { kind: 'txnOffsetCommit', groupId, ...member, ...producer, topics, reply }
      },
      completed: (result) => respond(requested.withErrorsFrom(result.topics)),
      failed: (error) => {
        release()
        respond(requested.withError(errorForClient(error, exchange)))
      },
    },
    producer,
    { transactionalId, raisesEpoch: exchange.version >= ADDS_OFFSETS_SINCE },
  )
  if (!exchange.finished) exchange.onDisconnect = cancel
}

/**
 * Translates errors from the write to `__consumer_offsets` into errors that clients expect from a group coordinator.
 */
function errorForClient(error: ErrorCode, exchange: Exchange): ErrorCode {
  switch (error) {
    case ErrorCode.NOT_ENOUGH_REPLICAS:
      return ErrorCode.COORDINATOR_NOT_AVAILABLE
    case ErrorCode.NOT_LEADER_OR_FOLLOWER:
      return ErrorCode.NOT_COORDINATOR
    // Prefer TRANSACTION_ABORTABLE if the producer supports it, because INVALID_TXN_STATE is fatal.
    case ErrorCode.INVALID_TXN_STATE:
      return exchange.version >= ABORTABLE_SINCE ? ErrorCode.TRANSACTION_ABORTABLE : error
    case ErrorCode.TRANSACTION_ABORTABLE:
      return exchange.version >= ABORTABLE_SINCE ? error : ErrorCode.INVALID_TXN_STATE
    default:
      return fencedError(error, exchange, FENCED_SINCE)
  }
}

export const txnOffsetCommitAccess: AccessRule<TxnOffsetCommitRequest, TxnOffsetCommitResponse> = ({
  request,
  permissions,
}) => {
  if (!permissions.mayTransactionalId(Operation.WRITE, request.transactionalId))
    return { response: deniedResponse(request, ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED) }
  if (!permissions.mayGroup(Operation.READ, request.groupId))
    return { response: deniedResponse(request, ErrorCode.GROUP_AUTHORIZATION_FAILED) }
  return {
    topicError: (name) =>
      permissions.mayTopic(Operation.READ, name) ? ErrorCode.NONE : ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  }
}

function deniedResponse({ topics }: TxnOffsetCommitRequest, errorCode: ErrorCode): TxnOffsetCommitResponse {
  const failed = topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
  }))
  return { throttleTimeMs: 0, topics: failed }
}
