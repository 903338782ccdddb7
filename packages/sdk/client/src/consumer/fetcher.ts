import { ErrorCode, partitionKey, ZERO_UUID } from '@millrace/base'
import type { FetchResponse } from '@millrace/protocol'
import { responseError } from '../cluster/check-response.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { ConnectionPool } from '../cluster/connection-pool.ts'
import { type Denials, MetadataRefresher } from '../cluster/metadata-refresher.ts'
import { KafkaError, mayContinue, ProtocolError } from '../errors.ts'
import { BatchReader, measureBatches } from '../records/batch-reader.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import { backoff } from '../retry.ts'
import { needing } from '../security/authorization-error.ts'
import {
  type FetchPosition,
  fetchRecords,
  type FetchSettings,
  forTopic,
  throttledFetchBytes,
} from './fetch-requests.ts'
import { WHOLE_LOG, type Cursor, type FetchRange, type OwnedPartition } from './cursor.ts'
import { OffsetFetcher } from './offset-fetcher.ts'
import { IN_SYNC_CHECK_MS, ReadReplicas } from './read-replicas.ts'
import type { FetchPlan, Scheduler } from './scheduler.ts'

type PartitionData = FetchResponse['responses'][number]['partitions'][number]
type RequestedPosition = FetchPosition & { readonly cursor: Cursor }

/** How often to check for new partitions, if the consumer was assigned a whole topic. */
const NEW_PARTITIONS_MS = 3_000
/** The maximum wait of a fetch that omits some of the broker's partitions because memory is short. */
const PARTIAL_WAIT_MS = 50
/** The maximum wait of a fetch while a partition may still be rewound, resumed or retried. */
const REFETCH_WAIT_MS = 200
/**
 * If a partition's data is smaller than this fraction of the fetch response, the data is copied for buffering. A view
 * would keep the whole response in memory.
 */
const COPY_BELOW_FRACTION = 1 / 16

interface FetcherDeps {
  readonly cluster: Cluster
  readonly pool: ConnectionPool
  readonly signal: AbortSignal
  readonly scheduler: Scheduler
  /** The hooks of the consumer group, or null for a consumer without a group. */
  readonly group: { recreated(owner: OwnedPartition): void } | null
  /** See `FetchLoop`. */
  readonly fetchLoop: {
    readonly owned: readonly OwnedPartition[]
    find(topicPartition: TopicPartition): OwnedPartition | undefined
    add(topicPartition: TopicPartition, range: FetchRange): void
    changed(): void
    responded(): void
  }
}

/**
 * Sends Fetch requests, at most one at a time to each broker, and buffers the records in the queues of the cursors.
 * The `Scheduler` chooses the partitions, `ReadReplicas` the broker, and the `OffsetFetcher` finds positions that are
 * unknown or out of range.
 */
export class Fetcher {
  /** The error that stopped fetching. */
  failure: Error | null = null
  private readonly deps: FetcherDeps
  private readonly settings: FetchSettings
  private readonly brokersInFlight = new Set<number>()
  /** For each broker, the time since which a quota has kept its responses empty. */
  private readonly withheldSince = new Map<number, number>()
  private readonly refresher: MetadataRefresher
  private readonly replicas: ReadReplicas
  private readonly offsetFetcher: OffsetFetcher
  /** The consumer's rack, or an empty string if it has none. */
  private readonly rack: string

  constructor(deps: FetcherDeps, settings: FetchSettings) {
    const { cluster, pool, signal } = deps
    const { committedOnly, onOutOfRange } = settings
    this.deps = deps
    this.settings = settings
    this.rack = settings.rack ?? cluster.options.rack ?? ''
    this.replicas = new ReadReplicas(cluster)
    this.refresher = new MetadataRefresher(cluster, (denials) => this.onMetadataUpdate(denials))
    this.offsetFetcher = new OffsetFetcher(cluster, { pool, signal, committedOnly, onOutOfRange }, (owner) =>
      deps.group?.recreated(owner),
    )
  }

  /** Sends all requests that can be sent now. Returns the time at which the next retry is due. */
  sendFetches(cursors: readonly Cursor[], nowMs: number): number {
    const { cluster, scheduler } = this.deps
    for (const topic of this.settings.wholeTopics) this.addPartitions(topic)
    let dueMs = Number.POSITIVE_INFINITY
    const fetchable: Cursor[] = []
    for (const cursor of cursors) {
      if (cursor.inFlight || this.failure !== null || !scheduler.wants(cursor, nowMs)) continue
      if (cursor.notBefore <= nowMs && this.prepareFetch(cursor, nowMs)) fetchable.push(cursor)
      if (cursor.notBefore > nowMs) dueMs = Math.min(dueMs, cursor.notBefore)
    }
    if (fetchable.length === 0) return dueMs
    const plan = scheduler.plan(fetchable, cursors)
    const readReplica = ({ owner, lastLeader }: Cursor): number => this.replicas.follower(owner) ?? lastLeader
    const brokers = new Set([...fetchable.map(readReplica), ...this.brokersInFlight]).size
    // A response may exceed the requested size by one batch, and must still fit into a frame.
    const bytes = Math.max(1, Math.floor(Math.min(plan.bytes / brokers, cluster.options.maxFrameBytes / 2)))
    for (const [broker, planned] of Map.groupBy(plan.cursors, readReplica)) {
      if (this.brokersInFlight.has(broker)) continue
      const omits = (others: readonly Cursor[]): boolean =>
        others.filter((cursor) => readReplica(cursor) === broker).length > planned.length
      // Only one fetch per broker is in flight, so a long poll delays the next fetch. Shorten the wait if some
      // partition may need to be fetched again soon.
      const mayBeAwaited = this.settings.minBytes <= 1 && (scheduler.mayRefetch || omits(cursors))
      const waitMs = mayBeAwaited ? REFETCH_WAIT_MS : this.settings.maxWaitMs
      void this.sendFetch(broker, { ...plan, cursors: planned, bytes }, omits(fetchable) ? PARTIAL_WAIT_MS : waitMs)
    }
    return dueMs
  }

  /**
   * Whether the cursor is ready to fetch from `lastLeader` or a follower. If its leader or start offset is unknown,
   * starts looking that up.
   */
  private prepareFetch(cursor: Cursor, nowMs: number): boolean {
    const { cluster, group } = this.deps
    const { topic, partition, range } = cursor
    const metadata = cluster.cachedTopic(topic)
    if (this.needsMetadata(cursor, nowMs - (metadata?.fetchedAt ?? nowMs))) this.refresher.requestUpdate(topic)
    // A topic that is given its first ID is still the same topic, not a recreated one.
    if (metadata !== null && cursor.topicId === ZERO_UUID) cursor.topicId = metadata.topicId
    cursor.lastLeader = cluster.leader(topic, partition)
    if (cluster.isRecreated(cursor) && partition < (metadata?.partitions.length ?? 0)) {
      // The topic was recreated. A consumer without a group first finishes the buffered records of the old topic. A
      // group consumer discards them, because their offsets can no longer be committed.
      if (group === null) this.resetWhenDrained(cursor, null)
      else this.resetPosition(cursor, null)
      return false
    }
    if (cursor.lastLeader < 0) {
      const code = metadata === null ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.LEADER_NOT_AVAILABLE
      this.retryOrFail(cursor, new KafkaError(code, describePartition(cursor)))
      return false
    }
    if (range.unresolvedStart === null) return true
    void this.lookUp(cursor, () => this.offsetFetcher.resolveStart(cursor))
    return false
  }

  private needsMetadata({ topic, owner }: Cursor, ageMs: number): boolean {
    if (ageMs > NEW_PARTITIONS_MS && this.settings.wholeTopics.has(topic)) return true
    if (ageMs > IN_SYNC_CHECK_MS && this.replicas.follower(owner) !== null) return true
    return this.deps.cluster.isStale(topic)
  }

  /** Sends one Fetch request and handles its outcome. Never rejects. */
  private async sendFetch(
    broker: number,
    { cursors, bytes, partitionBytes }: FetchPlan,
    waitMs: number,
  ): Promise<void> {
    const { cluster, pool, signal, fetchLoop } = this.deps
    const { maxWaitMs, minBytes, maxPartitionBytes, committedOnly, onFetch } = this.settings
    const sentMs = cluster.world.now()
    const positions = cursors.map((cursor) => requestedPosition(cursor, broker))
    const withheldSince = this.withheldSince.get(broker) ?? sentMs
    const maxBytes = throttledFetchBytes(bytes, sentMs - withheldSince)
    const query = { broker, positions, maxBytes, rack: this.rackFor(cursors) }
    const options = {
      minBytes,
      committedOnly,
      maxWaitMs: Math.min(waitMs, maxWaitMs),
      maxPartitionBytes: Math.min(partitionBytes, maxPartitionBytes),
    }
    this.brokersInFlight.add(broker)
    for (const cursor of cursors) cursor.inFlight = true
    onFetch?.({ type: 'request', broker })
    const response = await fetchRecords({ cluster, pool }, query, options).catch((error: Error) => error)
    for (const cursor of cursors) cursor.inFlight = false
    this.brokersInFlight.delete(broker)
    if (signal.aborted) return
    if (response instanceof Error) this.handleFetchFailure(response, positions)
    else {
      if (response.throttleTimeMs > 0 && response.responses.length === 0) this.withheldSince.set(broker, withheldSince)
      else this.withheldSince.delete(broker)
      this.handleFetchResponse(response, positions)
      onFetch?.({
        type: 'response',
        broker,
        durationMs: cluster.world.now() - sentMs,
        partitions: countWithRecords(response),
      })
    }
    fetchLoop.responded()
  }

  /** Returns the rack to send in a request. An empty rack makes the leader serve the records itself. */
  private rackFor(cursors: readonly Cursor[]): string {
    const nowMs = this.deps.cluster.world.now()
    return this.rack === '' || cursors.some(({ owner }) => this.replicas.isSuspended(owner, nowMs)) ? '' : this.rack
  }

  private handleFetchFailure(error: Error, positions: readonly RequestedPosition[]): void {
    for (const { cursor, fromFollower } of positions)
      if (fromFollower) this.returnToLeader(cursor)
      else this.retryOrFail(cursor, error)
  }

  private handleFetchResponse(response: FetchResponse, positions: readonly RequestedPosition[]): void {
    const names = new Map(positions.map(({ topic, topicId }) => [topicId, topic]))
    const byName = new Map(positions.map((requested) => [partitionKey(requested), requested]))
    for (const { topic, topicId, partitions } of response.responses)
      for (const data of partitions) {
        const requested = byName.get(`${topic || names.get(topicId)}/${data.partitionIndex}`)
        // Ignore the response if the fetch position has moved, for example because the queue was trimmed.
        if (requested?.cursor.isLive === true && requested.next === requested.cursor.queue.fetched.offset)
          this.handlePartition(requested, data, requested === positions[0])
      }
  }

  private handlePartition({ cursor, fromFollower }: RequestedPosition, data: PartitionData, isFirst: boolean): void {
    const { errorCode, divergingEpoch, preferredReadReplica } = data
    const hasDiverged = divergingEpoch.endOffset >= 0
    if (fromFollower) {
      if (errorCode !== ErrorCode.NONE || hasDiverged || preferredReadReplica >= 0) return this.returnToLeader(cursor)
      this.replicas.succeeded(cursor.owner)
    }
    if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) return this.handleOutOfRange(cursor)
    if (errorCode !== ErrorCode.NONE) return this.handleError(cursor, data)
    if (hasDiverged) return this.handleDivergence(cursor, divergingEpoch)
    const isRedirected = preferredReadReplica >= 0 && preferredReadReplica !== cursor.lastLeader
    if (!isRedirected) return this.handleRecords(cursor, data, isFirst)
    if (!this.replicas.setPreferred(cursor.owner, preferredReadReplica)) this.returnToLeader(cursor)
  }

  /**
   * Handles OFFSET_OUT_OF_RANGE. Brokers also return it for an unknown last fetched epoch, so the fetch is retried once
   * without the epoch.
   */
  private handleOutOfRange(cursor: Cursor): void {
    const { offset, epoch } = cursor.queue.fetched
    if (epoch >= 0) cursor.queue.fetched = { offset, epoch: -1 }
    else this.resetWhenDrained(cursor, null)
  }

  private handleError(cursor: Cursor, data: PartitionData): void {
    const isNewLeader = this.deps.cluster.updateLeader(cursor, data.currentLeader)
    this.retryOrFail(cursor, responseError(data, describePartition(cursor)))
    // The response has named the new leader (KIP-951), so the first retry needs no backoff.
    if (isNewLeader && cursor.failures === 1) cursor.notBefore = 0
  }

  /**
   * Handles a response that says that the leader's log was truncated below the fetch position (KIP-320). Resuming at
   * the leader's `endOffset` is not always safe:
   *
   * 1. The consumer reads offsets 0 to 79 of epoch 4, then 80 to 99 of epoch 5.
   * 2. An unclean election picks the leader of epoch 4 again. That broker has offsets 80 to 89 of epoch 4, which it
   *    never replicated.
   * 3. The broker responds that epoch 4 ends at offset 90. Resuming there would skip ten records that the consumer has
   *    not seen.
   *
   * So if the leader lacks the last epoch that the consumer has read, resume no later than the start of that epoch (80
   * in the example).
   */
  private handleDivergence(cursor: Cursor, { epoch, endOffset }: PartitionData['divergingEpoch']): void {
    const { fetched, epochStart } = cursor.queue
    const ownEndOffset = epoch < fetched.epoch ? epochStart : fetched.offset
    // Detect a false alarm. Other clients may commit an offset with the epoch of a leader that wrote no records. The
    // next leader does not know that epoch and reports a divergence, although nothing was truncated.
    const isEmptyEpoch = endOffset === ownEndOffset && endOffset === fetched.offset
    if (isEmptyEpoch) cursor.queue.fetched = { offset: endOffset, epoch: -1 }
    else this.resetWhenDrained(cursor, Math.min(endOffset, ownEndOffset))
  }

  private handleRecords(cursor: Cursor, data: PartitionData, isFirst: boolean): void {
    const { records, lastStableOffset, highWatermark } = data
    const hasRecords = records !== null && records.length > 0
    cursor.logEnd = this.settings.committedOnly && lastStableOffset >= 0 ? lastStableOffset : highWatermark
    cursor.highWatermark = highWatermark
    cursor.logEndAt = this.deps.cluster.world.now()
    cursor.failures = 0
    const isStillUnreadable = cursor.isUnreadable && !hasRecords && cursor.queue.fetched.offset < cursor.logEnd
    if (!isStillUnreadable) {
      cursor.failingSince = null
      cursor.lastError = null
    }
    if (hasRecords) this.bufferRecords(cursor, data, isFirst)
  }

  private bufferRecords(cursor: Cursor, data: PartitionData, isFirst: boolean): void {
    const records = data.records as Uint8Array
    const { topic, partition, queue } = cursor
    const from = queue.fetched.offset
    const { bytes, next, epoch, malformed } = measureBatches(records)
    // Only the first partition of a request is certain to get a whole batch (KIP-74).
    if (bytes === 0 && !malformed && !isFirst) return
    if (next <= from) {
      const problem = malformed ? 'no batch in message format v2' : 'no complete batch from that offset'
      return this.fail(
        new ProtocolError(`${describePartition(cursor)}: the response for offset ${from} has ${problem}`),
      )
    }
    this.deps.cluster.options.telemetry.counts.bytesRead += bytes
    const aborted = this.settings.committedOnly ? (data.abortedTransactions ?? []) : []
    const range = {
      topic,
      partition,
      from,
      below: cursor.range.end,
      aborted,
      asBuffers: this.deps.scheduler.mode.asBuffers,
      maxDecompressedBytes: this.deps.cluster.options.maxDecompressedBytes,
      maxRecords: this.settings.maxBatchRecords,
    }
    const view = records.subarray(0, bytes)
    const isCopied = !queue.isEmpty && bytes < COPY_BELOW_FRACTION * view.buffer.byteLength
    queue.add(new BatchReader(isCopied ? Buffer.from(view) : view, range), { offset: next, epoch })
    this.deps.scheduler.onRecords(cursor)
  }

  /**
   * Resets the position, but only if all buffered records have been handled, because a reset would discard them. If
   * records remain, the cursor backs off, and a later fetch runs into the same problem and calls this again.
   */
  private resetWhenDrained(cursor: Cursor, truncatedTo: number | null): void {
    if (cursor.queue.isEmpty && cursor.owner.running === 0) this.resetPosition(cursor, truncatedTo)
    else this.backOff(cursor)
  }

  /**
   * Handles a position that is not in the log: the topic was recreated, the log was truncated to `truncatedTo`, or the
   * offset was deleted or never existed.
   */
  private resetPosition(cursor: Cursor, truncatedTo: number | null): void {
    if (forTopic(this.settings.onOutOfRange ?? 'earliest', cursor.topic) === 'fail')
      this.fail(outOfRangeError(this.deps.cluster, cursor, truncatedTo))
    else void this.lookUp(cursor, () => this.offsetFetcher.resetPosition(cursor, truncatedTo))
  }

  /**
   * Runs an offset lookup for a cursor, and suspends the cursor's fetches in the meantime. Never rejects: errors are
   * passed to `retryOrFail`.
   */
  private async lookUp(cursor: Cursor, find: () => Promise<void>): Promise<void> {
    const { signal, fetchLoop } = this.deps
    cursor.inFlight = true
    await find().catch((error: Error) => {
      if (!signal.aborted) this.retryOrFail(cursor, needing('read', error))
    })
    cursor.inFlight = false
    fetchLoop.changed()
  }

  private retryOrFail(cursor: Cursor, error: Error): void {
    if (!cursor.isLive) return
    const { cluster, group } = this.deps
    const { giveUpAfterMs } = this.settings
    const { failingMs, unknownTopicMs } = cursor.recordFailure(error, cluster.world.now())
    const deletedAfterMs = Number.isFinite(giveUpAfterMs) ? giveUpAfterMs : cluster.options.retryTimeoutMs
    // A group member keeps retrying an unknown topic, because the group revokes a deleted topic's partitions anyway.
    const awaitsRevocation = group !== null && unknownTopicMs !== null
    const isDeleted = unknownTopicMs !== null && unknownTopicMs > deletedAfterMs
    const isRetriable = awaitsRevocation || (mayContinue(error) && !isDeleted)
    if (!isRetriable || failingMs > giveUpAfterMs) return this.fail(error)
    this.backOff(cursor)
    this.refresher.requestUpdate(cursor.topic)
  }

  private returnToLeader(cursor: Cursor): void {
    this.replicas.failed(cursor.owner)
    this.backOff(cursor)
    this.refresher.requestUpdate(cursor.topic)
  }

  private backOff(cursor: Cursor): void {
    const { cluster } = this.deps
    cursor.notBefore = cluster.world.now() + backoff(cluster.retryPolicy(), cursor.failures++)
  }

  private fail(error: Error): void {
    this.failure ??= error
    this.deps.fetchLoop.changed()
  }

  private onMetadataUpdate(denials: Denials): void {
    const { cluster, signal, fetchLoop } = this.deps
    if (signal.aborted) return
    for (const [topic, error] of denials)
      if (fetchLoop.owned.some((owner) => owner.topic === topic)) this.fail(error.needing('read'))
    // Shorten the backoff of partitions that have a new leader.
    const soon = cluster.world.now() + cluster.options.retryBackoffMs
    for (const { cursor } of fetchLoop.owned)
      if (cluster.leader(cursor.topic, cursor.partition) !== cursor.lastLeader)
        cursor.notBefore = Math.min(cursor.notBefore, cursor.lastLeader < 0 ? 0 : soon)
    fetchLoop.changed()
  }

  /**
   * Starts reading the partitions that were added to a topic, if the consumer was assigned the whole topic. The new
   * partitions are read from their first offset. Any user of the client may have brought them into the cache.
   */
  private addPartitions(topic: string): void {
    const { cluster, fetchLoop } = this.deps
    const metadata = cluster.cachedTopic(topic)
    if (metadata === null || fetchLoop.find({ topic, partition: metadata.partitions.length - 1 }) !== undefined) return
    const assigned = fetchLoop.owned.filter((owner) => owner.topic === topic)
    if (assigned.length === 0 || assigned.some(({ cursor }) => cluster.isRecreated(cursor))) return
    for (let partition = assigned.length; partition < metadata.partitions.length; partition++)
      fetchLoop.add({ topic, partition }, { ...WHOLE_LOG, topicId: metadata.topicId })
  }
}

function requestedPosition(cursor: Cursor, broker: number): RequestedPosition {
  const { topic, topicId, partition, lastLeader } = cursor
  const { offset, epoch } = cursor.queue.fetched
  return { topic, topicId, partition, next: offset, epoch, cursor, fromFollower: broker !== lastLeader }
}

function countWithRecords({ responses }: FetchResponse): number {
  return responses.flatMap(({ partitions }) => partitions.filter(({ records }) => (records?.length ?? 0) > 0)).length
}

function outOfRangeError(cluster: Cluster, cursor: Cursor, truncatedTo: number | null): KafkaError {
  const { offset } = cursor.queue.fetched
  const error = (why: string) => new KafkaError(ErrorCode.OFFSET_OUT_OF_RANGE, describePartition(cursor), why)
  if (cluster.isRecreated(cursor)) return error('the topic was deleted and recreated')
  if (truncatedTo === null) return error(`offset ${offset} is not in its log`)
  return error(`its log was truncated from offset ${offset} to ${truncatedTo} by an unclean leader election`)
}

function describePartition({ topic, partition }: Cursor): string {
  return `topic ${topic} partition ${partition}`
}
