import { ErrorCode, partitionKey, ZERO_UUID } from '@millrace/base'
import { NO_LEADER, ProduceApi, type ProduceRequest, type ProduceResponse } from '@millrace/protocol'
import { withMaxVersion } from '../cluster/api-versions.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { ConnectionPool } from '../cluster/connection-pool.ts'
import type { Connection } from '../cluster/connection.ts'
import { sendToLeader } from '../cluster/leader-watch.ts'
import { ConnectionError } from '../errors.ts'
import type { ProducerEpoch } from '../records/batch-writer.ts'
import { withDeadline } from '../retry.ts'
import type { ProducerBatch } from './batch.ts'
import type { ProducerIds } from './idempotence.ts'
import type { InFlightRequests } from './in-flight-requests.ts'
import type { ProducerSettings } from './options.ts'
import type { PartitionQueue } from './partition-queue.ts'
import type { RequestSize } from './request-size.ts'

/** A batch that was taken from its queue to be sent. */
export interface SentBatch {
  readonly queue: PartitionQueue
  readonly batch: ProducerBatch
}

type PartitionRecords = ProduceRequest['topicData'][number]['partitionData'][number]

/** The response for one partition of a Produce request. */
export type PartitionResponse = ProduceResponse['responses'][number]['partitionResponses'][number]

/** The result codes that mean that the broker has the batch. */
export const WRITTEN: ReadonlySet<ErrorCode> = new Set([ErrorCode.NONE, ErrorCode.DUPLICATE_SEQUENCE_NUMBER])

/**
 * The errors after which a batch may be in the log anyway. A leader can return them after appending the batch, because
 * replication did not complete or the broker lost its leadership.
 */
export const MAYBE_WRITTEN: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.UNKNOWN_SERVER_ERROR,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.KAFKA_STORAGE_ERROR,
  ErrorCode.UNKNOWN_TOPIC_ID,
])

/**
 * The errors that a broker returns if a batch's sequence numbers do not follow on from the producer's previous batch.
 */
export const WRONG_SEQUENCE: ReadonlySet<ErrorCode> = new Set([
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.UNKNOWN_PRODUCER_ID,
])

/** Produce by topic name. Later versions identify topics only by ID. */
const ProduceByNameApi = withMaxVersion(12, ProduceApi)
/** How much later than the broker's own timeout the response may arrive. */
const RESPONSE_SLACK_MS = 5_000

/** What the requests need from their producer. */
export interface RequestDeps {
  readonly cluster: Cluster
  readonly options: ProducerSettings
  readonly size: RequestSize
  readonly inFlight: InFlightRequests
  /** The source of the producer ID, or null if the producer is not idempotent. */
  readonly ids: ProducerIds | null
  /** Aborted when the producer is closed. */
  readonly signal: AbortSignal
  /** Called right before a request is sent. If it throws, the batches fail with its error. */
  readonly beforeRequest: (connection: Connection) => void
}

/** Sends batches as Produce requests and returns the response for each of them. */
export class ProduceRequests {
  private readonly cluster: Cluster
  private readonly pool: ConnectionPool
  private readonly stopLending: (() => void) | null
  private readonly options: ProducerSettings
  private readonly size: RequestSize
  private readonly inFlight: InFlightRequests
  private readonly ids: ProducerIds | null
  private readonly signal: AbortSignal
  private readonly beforeRequest: RequestDeps['beforeRequest']
  /**
   * For each broker, the connection that last carried a request with acks=0. Such requests get no response, so the only
   * sign of an error is that the broker has closed this connection.
   */
  private readonly unanswered = new Map<number, Connection>()
  /**
   * The brokers that closed a connection after a request with acks=0. To learn the reason, such as an authorization
   * error, the producer asks these brokers for acknowledgements until a request succeeds.
   */
  private readonly suspected = new Set<number>()
  /**
   * For each broker, a promise that resolves once the latest request has been handed to the connection. The next
   * request waits for this promise, so that batches are sent in order.
   */
  private readonly lastSent = new Map<number, Promise<void>>()
  /** The connection that last carried a request to each broker. */
  private readonly connections = new Map<number, Connection>()

  constructor({ cluster, options, size, inFlight, ids, signal, beforeRequest }: RequestDeps) {
    this.cluster = cluster
    this.options = options
    this.size = size
    this.inFlight = inFlight
    this.ids = ids
    this.signal = signal
    this.beforeRequest = beforeRequest
    this.pool = new ConnectionPool(cluster.options)
    // Only an idempotent producer shares its connections with metadata lookups. A lookup that times out closes the
    // connection, and a non-idempotent producer would then write duplicates when it retries.
    this.stopLending = ids === null ? null : cluster.lend(this.pool)
  }

  close(): void {
    this.stopLending?.()
    this.pool.close()
  }

  /** The time until which a broker throttles this producer. */
  throttledUntil(leader: number): number {
    const connection = this.connections.get(leader)
    return connection?.open === true ? connection.throttle.endsAt : Number.NEGATIVE_INFINITY
  }

  /** Sends one request to a leader. Never rejects: resolves with a response or an error for each batch, in order. */
  async send(leader: number, batches: readonly SentBatch[]): Promise<readonly (PartitionResponse | Error)[]> {
    try {
      const byPartition = await this.request(leader, batches)
      return batches.map(({ queue }) => byPartition.get(partitionKey(queue)) ?? leftOut())
    } catch (error) {
      return batches.map(() => error as Error)
    }
  }

  private async request(
    leader: number,
    batches: readonly SentBatch[],
  ): Promise<ReadonlyMap<string, PartitionResponse>> {
    const partitions = batches.map(({ queue }) => queue)
    const pending = this.inFlight.begin(leader, partitions)
    const before = this.lastSent.get(leader)
    const sent = Promise.withResolvers<void>()
    this.lastSent.set(leader, sent.promise)
    try {
      const request = await this.encode(batches)
      await before
      this.cluster.giveConnection(this.pool, leader)
      const watch = { pool: this.pool, leader, partitions, mayAbandon: () => this.mayAbandon(leader) }
      return await sendToLeader(this.cluster, watch, async (connection) => {
        this.connections.set(leader, connection)
        this.size.adaptTo(connection.version(ProduceApi))
        this.beforeRequest(connection)
        for (const { batch } of batches) batch.attempted()
        const refusal = this.refuseOversized(request)
        if (refusal !== null) return refusal
        const response =
          request.acks === 0 && !this.suspected.has(leader)
            ? this.sendWithoutResponse(leader, connection, request)
            : this.sendWithResponse(leader, connection, request)
        sent.resolve()
        return response
      })
    } finally {
      sent.resolve()
      this.inFlight.end(pending)
    }
  }

  /**
   * Whether the connection to a former leader may be closed, which fails all its requests. Without idempotence, their
   * retries would duplicate the batches of partitions that the broker still leads.
   */
  private mayAbandon(broker: number): boolean {
    if (this.ids !== null) return true
    const partitions = this.inFlight.to(broker).flatMap((request) => request.partitions)
    return partitions.every(({ topic, partition }) => this.cluster.leader(topic, partition) !== broker)
  }

  /**
   * If a batch exceeds `maxRequestBytes`, returns the error response that a broker would send, and otherwise null. Only
   * the first batch is checked, because an oversized batch is always alone in its request.
   */
  private refuseOversized({ topicData: [topic] }: ProduceRequest): ReadonlyMap<string, PartitionResponse> | null {
    const { name, partitionData } = topic as ProduceRequest['topicData'][number]
    const { index, records } = partitionData[0] as PartitionRecords
    const bytes = records?.length ?? 0
    if (!this.size.refuses(name, bytes)) return null
    const errorMessage = `a batch of ${bytes} bytes does not fit into a request (maxRequestBytes)`
    return new Map([
      [
        partitionKey({ topic: name, partition: index }),
        { ...UNKNOWN_OFFSET, index, errorCode: ErrorCode.MESSAGE_TOO_LARGE, errorMessage },
      ],
    ])
  }

  /**
   * Chooses the Produce API versions, preferring those with topic IDs if every topic has an ID. With topic names, a
   * late batch for a deleted topic could be written, out of order, to a new topic of the same name.
   */
  private apiFor({ topicData }: ProduceRequest): typeof ProduceApi {
    const api = this.ids?.produceApi ?? ProduceApi
    const hasIds = topicData.every(({ topicId }) => topicId !== ZERO_UUID)
    // The transaction protocol before KIP-890 needs no fallback, because all its Produce versions use topic names.
    return hasIds || api !== ProduceApi ? api : ProduceByNameApi
  }

  /** Waits for the producer ID, which can be slow. Batches that expire meanwhile fail, and the others are retried. */
  private async prepare(batches: readonly SentBatch[]): Promise<ProducerEpoch | undefined> {
    if (this.ids === null) return undefined
    const prepared = this.ids.prepare(batches.map(({ queue }) => queue))
    if (!(prepared instanceof Promise)) return prepared
    const deadline = Math.min(...batches.map(({ batch }) => batch.deadline))
    return withDeadline(prepared, {
      world: this.cluster.world,
      deadline,
      signal: this.signal,
      problem: 'no producer id was assigned within deliveryTimeoutMs',
    })
  }

  private async encode(batches: readonly SentBatch[]): Promise<ProduceRequest> {
    const { options } = this
    const { acks, requestTimeoutMs } = batches[0]?.batch.delivery ?? options
    const topics = new Map<string, ProduceRequest['topicData'][number] & { partitionData: PartitionRecords[] }>()
    const producer = await this.prepare(batches)
    for (const { queue, batch } of batches) {
      if (producer !== undefined) queue.sequence?.setProducer(producer)
      batch.numbers ??= queue.sequence?.take(batch.count) ?? null
      const { topic: name, topicId } = queue
      const topic = topics.get(name) ?? { name, topicId, partitionData: [] }
      topics.set(name, topic)
      const { compression } = batch.delivery ?? options
      const compressionLevel = compression === options.compression ? options.compressionLevel : undefined
      topic.partitionData.push({
        index: queue.partition,
        records: await batch.seal(this.cluster.world, compression, compressionLevel),
      })
    }
    return {
      transactionalId: this.ids?.transactionalId ?? null,
      acks: acks === 'all' ? -1 : acks,
      timeoutMs: requestTimeoutMs,
      topicData: [...topics.values()],
    }
  }

  private responseTimeoutMs({ timeoutMs }: ProduceRequest): number {
    return this.options.responseTimeoutMs ?? timeoutMs + RESPONSE_SLACK_MS
  }

  private async sendWithResponse(
    leader: number,
    connection: Connection,
    request: ProduceRequest,
  ): Promise<ReadonlyMap<string, PartitionResponse>> {
    const timeoutMs = this.responseTimeoutMs(request)
    const { responses } = await connection.send(
      this.apiFor(request),
      { ...request, acks: request.acks || 1 },
      timeoutMs,
    )
    const results = byPartition(request, responses)
    if (request.acks === 0 && [...results.values()].every(({ errorCode }) => errorCode === ErrorCode.NONE)) {
      this.suspected.delete(leader)
      this.unanswered.delete(leader)
    }
    return results
  }

  private async sendWithoutResponse(
    leader: number,
    connection: Connection,
    request: ProduceRequest,
  ): Promise<ReadonlyMap<string, PartitionResponse>> {
    const last = this.unanswered.get(leader)
    this.unanswered.set(leader, connection)
    // The broker has closed the previous connection. With acks=0, that is its only way to report an error, such as no
    // longer being the leader. Fail this attempt, so that the metadata is refreshed before anything else is sent.
    if (last !== undefined && last !== connection) {
      this.suspected.add(leader)
      throw new ConnectionError(`broker ${leader} closed the connection after requests with acks 0`)
    }
    await connection.sendOnly(this.apiFor(request), request, this.responseTimeoutMs(request))
    const responses = request.topicData.map(({ name, topicId, partitionData }) => ({
      name,
      topicId,
      partitionResponses: partitionData.map(({ index }) => ({ ...UNKNOWN_OFFSET, index })),
    }))
    return byPartition(request, responses)
  }
}

function leftOut(): Error {
  return new ConnectionError('the broker omitted a partition from its response')
}

/** The response for a batch that was sent with acks 0. */
const UNKNOWN_OFFSET = Object.freeze({
  errorCode: 0,
  baseOffset: -1,
  logAppendTimeMs: -1,
  logStartOffset: -1,
  recordErrors: [],
  errorMessage: null,
  currentLeader: NO_LEADER,
})

/** Indexes the results by partition, whether the response identifies topics by name or by ID. */
function byPartition(
  { topicData }: ProduceRequest,
  responses: ProduceResponse['responses'],
): ReadonlyMap<string, PartitionResponse> {
  const names = new Map(topicData.map(({ name, topicId }) => [topicId, name]))
  const byPartition = new Map<string, PartitionResponse>()
  for (const { name, topicId, partitionResponses } of responses)
    for (const partition of partitionResponses)
      byPartition.set(
        partitionKey({ topic: name === '' ? (names.get(topicId) ?? '') : name, partition: partition.index }),
        partition,
      )
  return byPartition
}
