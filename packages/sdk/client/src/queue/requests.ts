import { ErrorCode } from '@millrace/base'
import { ShareAcknowledgeApi, ShareFetchApi, type ShareFetchRequest } from '@millrace/protocol'
import { type ErrorFields, responseError } from '../cluster/check-response.ts'
import type { KafkaError } from '../errors.ts'
import { AuthorizationError } from '../security/authorization-error.ts'
import type { Demand } from './demand.ts'
import { sharePartitionKey, type SharePartition } from './job.ts'
import type { PartitionAcknowledgements } from './locks.ts'

/** ShareFetch version 2 (Apache Kafka 4.2), the first that renews locks and limits the number of records. */
export const FETCH: typeof ShareFetchApi = { ...ShareFetchApi, versions: [2, 2] }
export const ACKNOWLEDGE: typeof ShareAcknowledgeApi = { ...ShareAcknowledgeApi, versions: [2, 2] }

const RECORD_LIMIT_MODE = 1
const ACCEPT_LOSS =
  "To continue without these jobs, set onOutOfRange: 'earliest', or move the group with millrace group reset-offsets --to-earliest. If retention deleted them, raise the topic's retention."

/** The fields of a ShareFetch request that limit its response. */
export function fetchLimits({ maxRecords, maxBytes }: Demand, maxWaitMs: number) {
  const batchSize = maxRecords
  return { maxWaitMs, minBytes: 1, maxBytes, maxRecords, batchSize, shareAcquireMode: RECORD_LIMIT_MODE }
}

/** The `topics` of a request: the partitions that have acknowledgements, and those that are fetched. */
export function buildTopics(
  acknowledgements: readonly PartitionAcknowledgements[],
  fetched: Iterable<SharePartition> = [],
): ShareFetchRequest['topics'] {
  const all = new Map<string, Pick<PartitionAcknowledgements, 'sharePartition' | 'ranges'>>()
  for (const sharePartition of fetched)
    all.set(sharePartitionKey(sharePartition.topicId, sharePartition.partition), { sharePartition, ranges: [] })
  for (const ack of acknowledgements)
    all.set(sharePartitionKey(ack.sharePartition.topicId, ack.sharePartition.partition), ack)
  return Array.from(
    Map.groupBy(all.values(), ({ sharePartition }) => sharePartition.topicId),
    ([topicId, own]) => ({
      topicId,
      partitions: own.map(({ sharePartition, ranges }) => ({
        partitionIndex: sharePartition.partition,
        acknowledgementBatches: [...ranges],
      })),
    }),
  )
}

export function buildForgottenTopics(partitions: readonly SharePartition[]): ShareFetchRequest['forgottenTopicsData'] {
  return Array.from(
    Map.groupBy(partitions, ({ topicId }) => topicId),
    ([topicId, own]) => ({ topicId, partitions: own.map(({ partition }) => partition) }),
  )
}

/** The partitions of a response, by `sharePartitionKey`. */
export function indexPartitions<P extends { readonly partitionIndex: number }>(
  responses: readonly { readonly topicId: string; readonly partitions: readonly P[] }[],
): ReadonlyMap<string, P> {
  return new Map(
    responses.flatMap(({ topicId, partitions }) =>
      partitions.map((result) => [sharePartitionKey(topicId, result.partitionIndex), result]),
    ),
  )
}

/** Returns a partition's error from a response, or null. A partition that is missing from the response is an error. */
export function partitionError(
  { topic, partition }: SharePartition,
  result: ErrorFields | undefined,
): KafkaError | null {
  if (result?.errorCode === ErrorCode.NONE) return null
  const error = responseError(result, `topic ${topic} partition ${partition}`)
  if (error.code === ErrorCode.OFFSET_OUT_OF_RANGE) return Object.assign(error, { fix: ACCEPT_LOSS })
  // Add the topic's name to the error, because share group requests carry only topic IDs.
  const isTopicDenied = error instanceof AuthorizationError && error.code === ErrorCode.TOPIC_AUTHORIZATION_FAILED
  return isTopicDenied ? error.with({ resourceNames: [topic] }) : error
}
