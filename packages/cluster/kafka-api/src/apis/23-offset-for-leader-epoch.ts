import { ErrorCode } from '@millrace/base'
import type { Replica } from '@millrace/broker'
import type { OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { type AccessRule, splitByAccess } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'

type RequestedPartition = OffsetForLeaderEpochRequest['topics'][number]['partitions'][number]
type PartitionResponse = OffsetForLeaderEpochResponse['topics'][number]['partitions'][number]

/**
 * Returns the largest leader epoch that is not above the requested epoch, and its end offset. Both are -1 if there is
 * no such epoch. A consumer uses the result to detect that records it has already read were truncated (KIP-320).
 *
 * librdkafka uses version 2 only. Followers do not use this API, so the replica id is ignored.
 */
export function offsetForLeaderEpoch(
  exchange: Exchange<OffsetForLeaderEpochResponse>,
  request: OffsetForLeaderEpochRequest,
  deps: HandlerDeps,
): void {
  const topics: { topic: string; partitions: PartitionResponse[] }[] = []
  let incomplete = 1
  const countDown = (): void => {
    if (--incomplete === 0) exchange.connection.guard(() => exchange.respond({ throttleTimeMs: 0, topics }))
  }
  for (const { topic, partitions } of request.topics) {
    const responses: PartitionResponse[] = []
    topics.push({ topic, partitions: responses })
    incomplete += partitions.length
    partitions.forEach((requested, at) =>
      findEpochEnd(deps.broker.replicas.find(topic, requested.partition), requested, (response) => {
        responses[at] = response
        countDown()
      }),
    )
  }
  countDown()
}

function findEpochEnd(
  replica: Replica | ErrorCode,
  requested: RequestedPartition,
  done: (response: PartitionResponse) => void,
): void {
  const { partition, leaderEpoch, currentLeaderEpoch } = requested
  if (typeof replica === 'number') return done(failedPartition(partition, replica))
  replica.epochEnd(leaderEpoch, currentLeaderEpoch, ({ error, epoch, endOffset }) =>
    done(
      error === ErrorCode.NONE
        ? { errorCode: error, partition, leaderEpoch: epoch, endOffset }
        : failedPartition(partition, error),
    ),
  )
}

function failedPartition(partition: number, errorCode: ErrorCode): PartitionResponse {
  return { errorCode, partition, leaderEpoch: -1, endOffset: -1 }
}

export const offsetForLeaderEpochAccess: AccessRule<OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse> = ({
  request,
  permissions,
}) => {
  if (permissions.canCluster(Operation.CLUSTER_ACTION)) return null
  const topics = splitByAccess(request.topics, ({ topic }) => permissions.mayTopic(Operation.DESCRIBE, topic))
  if (topics === null) return null
  const denied = topics.denied.map(({ topic, partitions }) => ({
    topic,
    partitions: partitions.map(({ partition }) => failedPartition(partition, ErrorCode.TOPIC_AUTHORIZATION_FAILED)),
  }))
  return {
    request: { ...request, topics: topics.allowed },
    complete: (response) => ({ ...response, topics: [...response.topics, ...denied] }),
  }
}
