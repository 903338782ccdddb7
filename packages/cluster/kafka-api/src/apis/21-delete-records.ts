import { ErrorCode, isInternalTopic, type Timer, topicNameProblem } from '@millrace/base'
import { isDeleteProtected } from '@millrace/metadata'
import type { DeleteRecordsRequest, DeleteRecordsResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { type AccessRule, splitByAccess } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import { Deadline } from '../timing-wheel.ts'

type RequestedPartition = DeleteRecordsRequest['topics'][number]['partitions'][number]
type PartitionResponse = DeleteRecordsResponse['topics'][number]['partitions'][number]

const HIGH_WATERMARK = -1

/**
 * Deletes the records below an offset, where -1 means the high watermark. The response waits for all replicas. After a
 * timeout, the error is REQUEST_TIMED_OUT, but the deletion continues.
 *
 * The request is rejected for `__consumer_offsets`, protected topics and compact-only topics. It is also rejected for
 * mirror topics, because they take their log start offset from the source cluster.
 */
export function deleteRecords(
  exchange: Exchange<DeleteRecordsResponse>,
  request: DeleteRecordsRequest,
  deps: HandlerDeps,
): void {
  new PendingDeleteRecords(exchange, request, deps).start()
}

interface PendingPartition {
  readonly requested: RequestedPartition
  response: PartitionResponse | null
  /** Set while the replicas advance their log start offset. */
  waiting: Timer | null
}

class PendingDeleteRecords extends Deadline {
  private readonly deps: HandlerDeps
  private readonly exchange: Exchange<DeleteRecordsResponse>
  private readonly timeoutMs: number
  private readonly topics: readonly { readonly name: string; readonly partitions: readonly PendingPartition[] }[]
  private incomplete = 1

  constructor(exchange: Exchange<DeleteRecordsResponse>, request: DeleteRecordsRequest, deps: HandlerDeps) {
    super()
    this.deps = deps
    this.exchange = exchange
    this.timeoutMs = request.timeoutMs
    this.topics = request.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map((requested) => ({ requested, response: null, waiting: null })),
    }))
  }

  start(): void {
    for (const { name, partitions } of this.topics)
      for (const partition of partitions) {
        this.incomplete++
        this.deleteFrom(name, partition)
      }
    this.deps.wheel.add(this, Math.max(0, this.timeoutMs))
    this.exchange.onDisconnect = () => this.expire()
    this.countDown()
  }

  expire(): void {
    this.exchange.connection.guard(() => {
      for (const { partitions } of this.topics)
        for (const partition of partitions) this.complete(partition, ErrorCode.REQUEST_TIMED_OUT)
    })
  }

  private deleteFrom(topic: string, partition: PendingPartition): void {
    const { partitionIndex, offset } = partition.requested
    const error = validate(topic, offset)
    if (error !== ErrorCode.NONE) return this.complete(partition, error)
    const replica = this.deps.broker.replicas.find(topic, partitionIndex)
    if (typeof replica === 'number') return this.complete(partition, replica)
    const { cleanupPolicy } = this.deps.settings.topic(topic).config
    const isOnlyCompacted = cleanupPolicy.includes('compact') && !cleanupPolicy.includes('delete')
    if (replica.copied.source !== null || isOnlyCompacted || isDeleteProtected(this.deps.broker.image, topic))
      return this.complete(partition, ErrorCode.POLICY_VIOLATION)
    partition.waiting = replica.deleteRecords(offset, (result, lowWatermark) =>
      this.exchange.connection.guard(() => this.complete(partition, result, lowWatermark)),
    )
  }

  private complete(partition: PendingPartition, errorCode: ErrorCode, lowWatermark = -1): void {
    if (partition.response !== null) return
    partition.response = {
      partitionIndex: partition.requested.partitionIndex,
      lowWatermark: errorCode === ErrorCode.NONE ? lowWatermark : -1,
      errorCode,
    }
    this.countDown()
  }

  /** Stops waiting for the replicas. */
  private stop(): void {
    this.cancel()
    for (const { partitions } of this.topics) for (const { waiting } of partitions) waiting?.cancel()
  }

  private countDown(): void {
    if (--this.incomplete > 0) return
    this.stop()
    this.exchange.respond({
      throttleTimeMs: 0,
      topics: this.topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ response }) => response as PartitionResponse),
      })),
    })
  }
}

function validate(topic: string, offset: number): ErrorCode {
  if (topicNameProblem(topic) !== null) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  if (isInternalTopic(topic)) return ErrorCode.INVALID_TOPIC_EXCEPTION
  return offset < 0 && offset !== HIGH_WATERMARK ? ErrorCode.OFFSET_OUT_OF_RANGE : ErrorCode.NONE
}

export const deleteRecordsAccess: AccessRule<DeleteRecordsRequest, DeleteRecordsResponse> = ({
  request,
  permissions,
}) => {
  const topics = splitByAccess(request.topics, ({ name }) => permissions.mayTopic(Operation.DELETE, name))
  if (topics === null) return null
  const errorCode = ErrorCode.TOPIC_AUTHORIZATION_FAILED
  const denied = topics.denied.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, lowWatermark: -1, errorCode })),
  }))
  return {
    request: { ...request, topics: topics.allowed },
    complete: (response) => ({ ...response, topics: [...response.topics, ...denied] }),
  }
}
