import { ErrorCode, isInternalTopic } from '@millrace/base'
import type { AddPartitionsToTxnRequest, AddPartitionsToTxnResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { isBeingCopied } from '@millrace/metadata'
import { type AccessRule } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import { callTransactionCoordinator, fencedError } from '../transactions/coordinator-requests.ts'

/** The first version that supports PRODUCER_FENCED. */
const FENCED_SINCE = 2

/**
 * Adds partitions to a transaction before the client produces to them. If any partition does not exist, none is added.
 * Clients use versions up to 3. Newer clients skip this request, and the partition leaders contact the coordinator
 * instead.
 */
export function addPartitionsToTxn(
  exchange: Exchange<AddPartitionsToTxnResponse>,
  request: AddPartitionsToTxnRequest,
  deps: HandlerDeps,
): void {
  const {
    v3AndBelowTransactionalId: transactionalId,
    v3AndBelowProducerId: producerId,
    v3AndBelowProducerEpoch: producerEpoch,
    v3AndBelowTopics: topics,
  } = request
  const { image } = deps.broker
  const exists = (topic: string, partition: number): boolean =>
    image.topicByName(topic)?.partitions[partition] !== undefined
  const respondWith = (errorFor: (topic: string, partition: number) => ErrorCode): AddPartitionsToTxnResponse =>
    buildResponse(topics, (topic, partition) => fencedError(errorFor(topic, partition), exchange, FENCED_SINCE))
  if (!topics.every(({ name, partitions }) => partitions.every((index) => exists(name, index))))
    return exchange.respond(
      respondWith((topic, partition) =>
        exists(topic, partition) ? ErrorCode.OPERATION_NOT_ATTEMPTED : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
      ),
    )
  // A mirror topic accepts no markers, so the transaction could not complete. Fail with a retriable error.
  if (topics.some(({ name }) => isBeingCopied(image, name)))
    return exchange.respond(respondWith(() => ErrorCode.CONCURRENT_TRANSACTIONS))
  const partitions = topics.map(({ name, partitions: numbers }) => ({ topic: name, partitions: numbers }))
  const producer = { transactionalId, producerId, producerEpoch }
  callTransactionCoordinator<{ readonly error: ErrorCode }, AddPartitionsToTxnResponse>(
    exchange,
    {
      transactionalId,
      request: (reply) => ({ kind: 'addPartitions', ...producer, partitions, raisesEpoch: false, reply }),
      toResponse: ({ error }) => respondWith(() => error),
      failed: (error) => respondWith(() => error),
    },
    deps,
  )
}

/** Authorizes AddPartitionsToTxn. If any topic is denied, no partition is added. */
export const addPartitionsToTxnAccess: AccessRule<AddPartitionsToTxnRequest, AddPartitionsToTxnResponse> = ({
  request,
  permissions,
  deps,
}) => {
  const { v3AndBelowTransactionalId: transactionalId, v3AndBelowTopics: topics } = request
  if (!permissions.mayTransactionalId(Operation.WRITE, transactionalId))
    return { response: buildResponse(topics, () => ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED) }
  const isAllowed = (name: string): boolean => !isInternalTopic(name) && permissions.mayTopic(Operation.WRITE, name)
  if (topics.every(({ name }) => isAllowed(name))) return null
  const { image } = deps.broker
  const errorFor = (topic: string, partition: number): ErrorCode => {
    if (!isAllowed(topic)) return ErrorCode.TOPIC_AUTHORIZATION_FAILED
    const exists = image.topicByName(topic)?.partitions[partition] !== undefined
    return exists ? ErrorCode.OPERATION_NOT_ATTEMPTED : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  }
  return { response: buildResponse(topics, errorFor) }
}

function buildResponse(
  topics: AddPartitionsToTxnRequest['v3AndBelowTopics'],
  errorFor: (topic: string, partition: number) => ErrorCode,
): AddPartitionsToTxnResponse {
  return {
    throttleTimeMs: 0,
    errorCode: ErrorCode.NONE,
    resultsByTransaction: [],
    resultsByTopicV3AndBelow: topics.map(({ name, partitions }) => ({
      name,
      resultsByPartition: partitions.map((partitionIndex) => ({
        partitionIndex,
        partitionErrorCode: errorFor(name, partitionIndex),
      })),
    })),
  }
}
