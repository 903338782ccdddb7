import { ErrorCode, getOrInsert } from '@millrace/base'
import type { ListOffsetsRequest, ListOffsetsResponse } from '@millrace/protocol'
import type { TimestampHit } from '@millrace/storage'
import type { OffsetResult, OffsetLimits, Replica, TierBoundary } from '@millrace/broker'
import { Operation } from '@millrace/security'
import { type AccessRule, splitByAccess } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'

type RequestedPartition = ListOffsetsRequest['topics'][number]['partitions'][number]
type PartitionResponse = ListOffsetsResponse['topics'][number]['partitions'][number]

// Timestamps with a special meaning.
const LATEST = -1
const EARLIEST = -2
const MAX_TIMESTAMP = -3
const EARLIEST_LOCAL = -4
const LATEST_TIERED = -5
const EARLIEST_PENDING_UPLOAD = -6
const TIER_BOUNDARIES: ReadonlyMap<number, TierBoundary> = new Map([
  [EARLIEST_LOCAL, 'earliestLocal'],
  [LATEST_TIERED, 'latestTiered'],
  [EARLIEST_PENDING_UPLOAD, 'earliestPendingUpload'],
])
/** The first version that supports each special timestamp. */
const KNOWN_SINCE: ReadonlyMap<number, number> = new Map([
  [LATEST, 1],
  [EARLIEST, 1],
  [MAX_TIMESTAMP, 7],
  [EARLIEST_LOCAL, 8],
  [LATEST_TIERED, 9],
  [EARLIEST_PENDING_UPLOAD, 11],
])
/** The first version that supports OFFSET_NOT_AVAILABLE. */
const OFFSET_NOT_AVAILABLE_SINCE = 5
const UNKNOWN = -1
/** The replica id with which tools ask for the end of the log instead of the high watermark. */
const DEBUGGING_REPLICA = -2

/**
 * Looks up offsets by timestamp on the leader.
 *
 * - If no record is new enough, the offset is -1 and there is no error.
 * - Right after an election, the latest offset is unknown. Clients retry on the OFFSET_NOT_AVAILABLE error.
 * - LATEST_TIERED (-5) and EARLIEST_PENDING_UPLOAD (-6) find nothing unless the topic is tiered.
 * - A partition that is listed twice fails with INVALID_REQUEST.
 *
 * Followers do not use this API, so every replica id except DEBUGGING_REPLICA (-2) is treated as a consumer. This
 * matters for clients built on an older franz-go, such as KMinion, which send replica id 0. With DEBUGGING_REPLICA, a
 * follower reports the start and end of its log too. The exception is Millrace's client, which always means the leader.
 */
export function listOffsets(
  exchange: Exchange<ListOffsetsResponse>,
  request: ListOffsetsRequest,
  deps: HandlerDeps,
): void {
  // Take turns with the fetches. Java's consumer keeps the end offset of the last response, and if that is below its
  // position, Kafka Streams stops processing the task.
  exchange.connection.startFetch(exchange, () => new PendingListOffsets(exchange, request, deps).start())
}

class PendingListOffsets {
  private readonly deps: HandlerDeps
  private readonly exchange: Exchange<ListOffsetsResponse>
  private readonly request: ListOffsetsRequest
  private incomplete = 1

  constructor(exchange: Exchange<ListOffsetsResponse>, request: ListOffsetsRequest, deps: HandlerDeps) {
    this.deps = deps
    this.exchange = exchange
    this.request = request
  }

  start(): void {
    const topics = this.request.topics.map(({ name, partitions }) => {
      const responses: PartitionResponse[] = Array.from(partitions, ({ partitionIndex }) =>
        failedPartition(partitionIndex, ErrorCode.NONE),
      )
      return { name, partitions: responses }
    })
    const seen = new Map<string, Set<number>>()
    this.request.topics.forEach(({ name, partitions }, topic) => {
      const indexes = getOrInsert(seen, name, () => new Set<number>())
      partitions.forEach((requested, at) => {
        this.incomplete++
        const complete = (response: PartitionResponse): void => {
          const responses = (topics[topic] as (typeof topics)[number]).partitions
          responses[at] = { ...response, errorCode: this.errorForVersion(response.errorCode) }
          this.countDown(topics)
        }
        if (indexes.has(requested.partitionIndex))
          complete(failedPartition(requested.partitionIndex, ErrorCode.INVALID_REQUEST))
        else this.findOffset(name, requested, complete)
        indexes.add(requested.partitionIndex)
      })
    })
    this.countDown(topics)
  }

  private countDown(topics: ListOffsetsResponse['topics']): void {
    if (--this.incomplete === 0) this.exchange.respond({ throttleTimeMs: 0, topics })
  }

  /** Replaces an error that the request's version does not define, because clients treat such errors as fatal. */
  private errorForVersion(error: number): number {
    return error === ErrorCode.OFFSET_NOT_AVAILABLE && this.exchange.version < OFFSET_NOT_AVAILABLE_SINCE
      ? ErrorCode.LEADER_NOT_AVAILABLE
      : error
  }

  private findOffset(
    topic: string,
    requested: RequestedPartition,
    complete: (response: PartitionResponse) => void,
  ): void {
    const { partitionIndex: index, timestamp } = requested
    if (timestamp < 0 && !((KNOWN_SINCE.get(timestamp) ?? Infinity) <= this.exchange.version))
      return complete(failedPartition(index, ErrorCode.UNSUPPORTED_VERSION))
    const replica = this.deps.broker.replicas.find(topic, index)
    if (typeof replica === 'number') return complete(failedPartition(index, replica))
    this.searchLog(replica, requested, complete)
  }

  private searchLog(
    replica: Replica,
    requested: RequestedPartition,
    complete: (response: PartitionResponse) => void,
  ): void {
    const { partitionIndex: index, timestamp, currentLeaderEpoch } = requested
    const limits: OffsetLimits = { currentLeaderEpoch, isolation: this.request.isolationLevel === 1 ? 1 : 0 }
    const found = (error: ErrorCode, hit: TimestampHit | null): void =>
      this.exchange.connection.guard(() =>
        complete(error === ErrorCode.NONE ? fromHit(index, hit) : failedPartition(index, error)),
      )
    const boundary = TIER_BOUNDARIES.get(timestamp)
    const isDebugging = this.request.replicaId === DEBUGGING_REPLICA
    const allowsFollower = isDebugging && this.exchange.connection.software !== 'millrace'
    if (allowsFollower && (timestamp === EARLIEST || timestamp === LATEST))
      complete(fromOffset(index, replica.logBoundary(timestamp === LATEST ? 'end' : 'start', currentLeaderEpoch)))
    else if (isDebugging && timestamp === LATEST) complete(fromOffset(index, logEnd(replica, currentLeaderEpoch)))
    else if (timestamp === LATEST)
      complete(fromOffset(index, replica.latestOffset(currentLeaderEpoch, limits.isolation)))
    else if (timestamp === EARLIEST) complete(fromOffset(index, replica.earliestOffset(currentLeaderEpoch)))
    else if (timestamp === MAX_TIMESTAMP) replica.maxTimestamp(limits, found)
    else if (boundary === undefined) replica.offsetForTimestamp(timestamp, limits, found)
    else complete(fromOffset(index, replica.tierOffset(boundary, currentLeaderEpoch)))
  }
}

function logEnd(replica: Replica, currentLeaderEpoch: number): OffsetResult {
  return { ...replica.latestOffset(currentLeaderEpoch, 0), offset: replica.copied.endOffset }
}

function fromOffset(partitionIndex: number, { error, offset, leaderEpoch }: OffsetResult): PartitionResponse {
  if (error !== ErrorCode.NONE) return failedPartition(partitionIndex, error)
  return { partitionIndex, errorCode: ErrorCode.NONE, timestamp: UNKNOWN, offset, leaderEpoch }
}

function fromHit(partitionIndex: number, hit: TimestampHit | null): PartitionResponse {
  if (hit === null) return failedPartition(partitionIndex, ErrorCode.NONE)
  const { timestamp, offset, leaderEpoch } = hit
  return { partitionIndex, errorCode: ErrorCode.NONE, timestamp, offset, leaderEpoch }
}

function failedPartition(partitionIndex: number, errorCode: ErrorCode): PartitionResponse {
  return { partitionIndex, errorCode, timestamp: UNKNOWN, offset: UNKNOWN, leaderEpoch: UNKNOWN }
}

/** Requires DESCRIBE on the topics. */
export const listOffsetsAccess: AccessRule<ListOffsetsRequest, ListOffsetsResponse> = ({ request, permissions }) => {
  const topics = splitByAccess(request.topics, ({ name }) => permissions.mayTopic(Operation.DESCRIBE, name))
  if (topics === null) return null
  const denied = topics.denied.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map((partition) =>
      failedPartition(partition.partitionIndex, ErrorCode.TOPIC_AUTHORIZATION_FAILED),
    ),
  }))
  return {
    request: { ...request, topics: topics.allowed },
    complete: (response) => ({ ...response, topics: [...response.topics, ...denied] }),
  }
}
