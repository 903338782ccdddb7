import { ErrorCode } from '@millrace/base'
import { type Cluster, UNKNOWN_TOPIC_TIMEOUT_MS } from '../cluster/cluster.ts'
import { PROMPT_MS } from '../cluster/connection.ts'
import { type Denials, MetadataRefresher } from '../cluster/metadata-refresher.ts'
import { MissingTopicError } from '../errors.ts'
import type { ClientTimer } from '../world.ts'
import { Acknowledgements } from './acknowledgements.ts'
import type { PendingRecord, ProducerBatch, Withdrawal } from './batch.ts'
import { canShareRequest } from './delivery.ts'
import { FailedBatches } from './failed-batches.ts'
import type { Flushes } from './flushes.ts'
import { PartitionSequence, ProducerIdentity, type ProducerIds } from './idempotence.ts'
import { InFlightRequests } from './in-flight-requests.ts'
import type { ProducerSettings } from './options.ts'
import { type PartitionLog, PartitionQueue } from './partition-queue.ts'
import type { StickyPartition } from './partitioner.ts'
import { RequestSize } from './request-size.ts'
import { type PartitionResponse, ProduceRequests, type SentBatch, WRITTEN, type RequestDeps } from './requests.ts'

/** The batches for the next request to a broker. */
interface NextRequest {
  readonly batches: SentBatch[]
  bytes: number
}

export interface SenderHooks {
  readonly flushes: Flushes
  /** Called when records have left the buffer. */
  readonly released: () => void
  /** Called when the state of an idle topic has been dropped. */
  readonly forgotten: (topic: string) => void
  /** The source of the producer ID for transactions, or null for a non-transactional producer. */
  readonly transactional: ProducerIds | null
  /** Aborted when the producer is closed. */
  readonly signal: AbortSignal
  /** Called right before a request is sent. If it throws, the batches fail with its error. */
  readonly beforeRequest: RequestDeps['beforeRequest']
}

/** Metadata is refreshed at this fraction of its maximum age, so that a busy producer never waits for it. */
const REFRESH_AGE = 0.9
/** Keyless records fill the batch of a busy leader for at least this long, so that batches stay large. */
const MIN_FILL_MS = 5
/** How often a throttled producer checks whether the connection has closed or the leader has changed. */
const THROTTLE_CHECK_MS = 1_000
/** A topic is forgotten after this time without records. It is the default of Kafka's `metadata.max.idle.ms`. */
const IDLE_TOPIC_MS = 300_000

/**
 * Sends the batches of all partitions to their leaders, and retries them until they are written or fail permanently.
 */
export class ProducerSender {
  private readonly cluster: Cluster
  private readonly options: ProducerSettings
  private readonly hooks: SenderHooks
  private readonly requests: ProduceRequests
  private readonly size: RequestSize
  private readonly queues = new Map<string, PartitionQueue[]>()
  /** Queues with batches that may be sent. A queue moves to the end after each batch. */
  private readonly active = new Set<PartitionQueue>()
  /** Queues whose batches wait for the response to earlier ones. */
  private readonly blocked = new Set<PartitionQueue>()
  private readonly inFlight: InFlightRequests
  private readonly refresher: MetadataRefresher
  /** The source of the producer ID, or null if the producer is not idempotent. */
  private readonly ids: ProducerIds | null
  private readonly failed: FailedBatches
  private readonly acknowledgements: Acknowledgements
  private buffered = 0
  private sweptAt = Number.NEGATIVE_INFINITY
  /** Set by `abandon`: a function that creates the error with which each remaining batch fails. */
  private abandoned: (() => Error) | null = null
  private immediate: ClientTimer | null = null
  private timer: ClientTimer | null = null
  private timerAt = Number.POSITIVE_INFINITY

  constructor(cluster: Cluster, options: ProducerSettings, hooks: SenderHooks) {
    this.cluster = cluster
    this.options = options
    this.hooks = hooks
    this.ids = hooks.transactional ?? (options.idempotent ? new ProducerIdentity(cluster, hooks.signal) : null)
    const { maxRequestBytes = cluster.options.maxRequestBytes, transactionalId } = options
    this.size = new RequestSize(maxRequestBytes, [cluster.options.clientId, transactionalId])
    this.inFlight = new InFlightRequests(cluster.world)
    this.acknowledgements = new Acknowledgements(cluster.world, () => this.schedule())
    this.requests = new ProduceRequests({
      inFlight: this.inFlight,
      size: this.size,
      cluster,
      options,
      ids: this.ids,
      signal: hooks.signal,
      beforeRequest: hooks.beforeRequest,
    })
    this.refresher = new MetadataRefresher(cluster, (denials) => this.onMetadataUpdate(denials))
    this.failed = new FailedBatches({
      cluster,
      refresher: this.refresher,
      retryDelay: options.retryDelay,
      deliveryTimeoutMs: options.deliveryTimeoutMs,
      canRenumber: hooks.transactional === null,
      begin: (batch) => {
        hooks.flushes.begin(batch.epoch)
        this.buffered += batch.bufferedBytes
      },
      finish: (batch, report) => this.finish(batch, report),
      report: (sent, error) => this.report(sent, error),
    })
  }

  /** Whether batches will be sent at the end of this turn of the event loop. */
  get sendsInThisTurn(): boolean {
    return this.immediate !== null
  }

  get bufferedBytes(): number {
    return this.buffered
  }

  /**
   * Whether the partition that was chosen for keyless records is still filling its batch. A batch that is unsent only
   * because its leader is busy does not count, or the slowest broker would get the most records (KIP-794). A partition
   * that was full when it was chosen gets another `batchBytes`, so that a backlog does not cost a choice per record.
   */
  isFilling({ topic, partition, chosenAt, bytes }: StickyPartition, leader: number, now: number): boolean {
    const queue = this.queues.get(topic)?.[partition]
    if (queue === undefined || !queue.hasOpenBatch) return false
    if (bytes >= queue.fullBytes && queue.full) return false
    if (now - chosenAt <= Math.max(this.options.lingerMs, MIN_FILL_MS)) return true
    return leader >= 0 && this.inFlight.to(leader).length === 0
  }

  /** Why records are waiting for a broker, or null if none has failed or is overdue. A quota is not an outage. */
  get outage(): string | null {
    const now = this.cluster.world.now()
    for (const { topic, partition, head } of [...this.active, ...this.blocked])
      if (head?.lastError) return `topic ${topic} partition ${partition} cannot be written: ${head.lastError.message}`
    const overdue = this.inFlight.oldest.find(
      ({ broker, startedAt }) => now - Math.max(startedAt, this.requests.throttledUntil(broker)) > PROMPT_MS,
    )
    return overdue === undefined ? null : `broker ${overdue.broker} has not acknowledged records within ${PROMPT_MS} ms`
  }

  latencyMs(broker: number): number {
    return this.inFlight.latencyMs(broker)
  }

  partitionLog(topic: string, partition: number): PartitionLog | null {
    return this.queues.get(topic)?.[partition]?.log ?? null
  }

  add(topic: string, partition: number, record: PendingRecord, now: number): void {
    const queue = this.queue(topic, partition)
    const batch = queue.open(record, now)
    const isNew = batch.count === 0
    if (isNew) this.hooks.flushes.begin(batch.epoch)
    this.buffered += batch.add(record.record, record.record.timestamp ?? record.date, record)
    if (record.track !== null) Object.assign(record.track, { batch, topic })
    if (this.immediate === null && (this.isFull || (queue.full && !queue.busy))) this.schedule()
    if (!isNew) return
    if (queue.busy) return this.block(queue, now)
    this.active.add(queue)
    if (!queue.full) this.wakeAt(Math.min(this.dueAt(queue), batch.deadline), now)
  }

  /**
   * Requests the producer ID before the first batch needs it, so that this request runs in parallel with the metadata
   * request.
   */
  prefetchId(): void {
    if (this.ids instanceof ProducerIdentity) this.ids.prefetch()
  }

  /** Sends the batches for which a flush waits. */
  flush(): void {
    if (this.active.size > 0) this.schedule()
  }

  /**
   * Removes a record from its batch, unless the batch may have been written. If the batch is in flight, the record is
   * removed only once the response shows that the batch was not written.
   */
  withdraw(topic: string, first: ProducerBatch, withdrawal: Withdrawal): void {
    const batch = first.findBatch(withdrawal)
    batch.withdrawals.push(withdrawal)
    for (const queue of this.queues.get(topic) ?? []) if (queue?.has(batch)) this.failed.withdrawRecords(queue, batch)
  }

  /** The number of records in batches that are waiting to be sent, and in batches that are in flight. */
  get records(): { readonly waiting: number; readonly inFlight: number } {
    const total = { waiting: 0, inFlight: 0 }
    for (const queue of [...this.queues.values()].flat()) {
      const { waiting, inFlight } = queue.records
      total.waiting += waiting
      total.inFlight += inFlight
    }
    return total
  }

  /** Called before a transaction, when all batches of the previous one have completed. */
  beginTransaction(): void {
    this.forgetIdleTopics(this.cluster.world.now())
    for (const queue of [...this.queues.values()].flat()) queue.sequence?.restart()
  }

  /** Fails all waiting batches. Batches in flight complete normally. */
  discard(error: () => Error): void {
    for (const queue of [...this.queues.values()].flat())
      for (const batch of queue.clear()) {
        const failure = error()
        this.report({ queue, batch }, failure)
        this.finish(batch, () => batch.fail(failure))
      }
  }

  /** Fails all waiting batches. Those in flight fail when their connection is closed. */
  abandon(error: () => Error): void {
    this.abandoned = error
    this.discard(error)
    this.close()
  }

  close(): void {
    this.requests.close()
    this.immediate?.cancel()
    this.timer?.cancel()
    this.active.clear()
    this.blocked.clear()
  }

  private queue(topic: string, partition: number): PartitionQueue {
    let byPartition = this.queues.get(topic)
    if (byPartition === undefined) this.queues.set(topic, (byPartition = []))
    return (byPartition[partition] ??= this.newQueue(topic, partition))
  }

  private newQueue(topic: string, partition: number): PartitionQueue {
    const { lingerMs, batchBytes } = this.options
    const maxBatchBytes = Math.min(this.options.maxBatchBytes, this.size.maxBatchBytes(topic))
    const sequence = this.ids === null ? null : new PartitionSequence(this.ids)
    return new PartitionQueue(topic, partition, { lingerMs, batchBytes, maxBatchBytes }, sequence)
  }

  private forgetIdleTopics(now: number): void {
    if (now - this.sweptAt < IDLE_TOPIC_MS / 4) return
    this.sweptAt = now
    for (const [topic, queues] of this.queues) {
      if (!queues.every((queue) => queue.isIdleSince(now - IDLE_TOPIC_MS))) continue
      queues.forEach(({ sequence }) => sequence?.retire())
      this.queues.delete(topic)
      this.hooks.forgotten(topic)
    }
  }

  private schedule(): void {
    this.immediate ??= this.cluster.world.afterReading(() => {
      this.immediate = null
      this.sendDue()
    })
  }

  private wakeAt(time: number, now: number): void {
    if (time >= this.timerAt) return
    if (time <= now) return this.schedule()
    this.timer?.cancel()
    this.timerAt = time
    this.timer = this.cluster.world.after(time - now, () => {
      this.timerAt = Number.POSITIVE_INFINITY
      this.timer = null
      this.sendDue()
    })
  }

  private get isFull(): boolean {
    return this.buffered >= this.options.bufferBytes
  }

  /**
   * Returns the time at which a queue's next batch is due. A full buffer disables `lingerMs`, because no more records
   * can arrive.
   */
  private dueAt(queue: PartitionQueue): number {
    return queue.dueAt(this.isFull ? Number.POSITIVE_INFINITY : this.hooks.flushes.flushedEpoch)
  }

  /** Sends one request to each leader that has batches to receive now. */
  private sendDue(): void {
    const now = this.cluster.world.now()
    // A transaction cannot change its epoch, so it needs all its sequence numbers until it ends.
    if (this.hooks.transactional === null) this.forgetIdleTopics(now)
    const requests = new Map<number, NextRequest>()
    let next = this.expireBlocked(now)
    for (const queue of this.active) {
      this.failed.expire(queue, queue.takeExpired(now))
      const isSent = this.dueAt(queue) <= now && this.addToRequest(queue, requests, now)
      const { head } = queue
      if (head === null || queue.busy) {
        this.active.delete(queue)
        if (head !== null) this.block(queue, now)
        continue
      }
      const due = this.dueAt(queue)
      if (isSent && due <= now) this.schedule()
      // A due batch that could not be sent needs no timer, because its leader's next response runs this method again.
      next = Math.min(next, due > now ? due : Number.POSITIVE_INFINITY, head.deadline)
    }
    for (const [leader, { batches }] of requests) {
      // Move these queues to the back, so that the same partitions do not fill every request.
      for (const { queue } of batches) if (this.active.delete(queue)) this.active.add(queue)
      void this.send(leader, batches)
    }
    this.wakeAt(next, now)
  }

  /** Adds the next batch of a queue to the request for its leader. Returns false if it cannot be sent now. */
  private addToRequest(queue: PartitionQueue, requests: Map<number, NextRequest>, now: number): boolean {
    if (this.cluster.isStale(queue.topic, REFRESH_AGE)) this.refresher.requestUpdate(queue.topic)
    const leader = this.cluster.leader(queue.topic, queue.partition)
    const topicId = this.cluster.cachedTopic(queue.topic)?.topicId ?? queue.topicId
    // After a leader change, the batches in flight to the old leader must complete first. The new leader could
    // otherwise write a later batch before them, and would then reject them as out of order. The same is true when the
    // topic was recreated.
    if (queue.hasInFlight && (leader !== queue.lastLeader || topicId !== queue.topicId)) return false
    queue.switchLeader(leader, now)
    if (topicId !== queue.topicId) queue.beginTopic(topicId)
    if (leader < 0) {
      this.waitForLeader(queue, now)
      return false
    }
    queue.leaderless = 0
    queue.missingSince = null
    const request = requests.get(leader) ?? { batches: [], bytes: 0 }
    if (this.inFlight.to(leader).length >= this.options.maxInFlight) return false
    // A batch waits out the throttle time in its queue, where it can still expire or be withdrawn.
    const throttledUntil = this.requests.throttledUntil(leader)
    if (throttledUntil > now) {
      this.wakeAt(Math.min(throttledUntil, now + THROTTLE_CHECK_MS), now)
      return false
    }
    const bytes = this.size.estimate(queue.topic, queue.nextBytes)
    const isCompatible = canShareRequest(request.batches[0]?.batch.delivery, queue.head?.delivery)
    if (request.bytes > 0 && (request.bytes + bytes > this.size.capacity || !isCompatible)) {
      // The batch is sent with the next request.
      this.schedule()
      return false
    }
    const batch = queue.take()
    request.batches.push({ queue, batch })
    request.bytes += bytes
    requests.set(leader, request)
    return true
  }

  /** Called if the partition has no leader or does not exist any more. */
  private waitForLeader(queue: PartitionQueue, now: number): void {
    const { topic, partition } = queue
    const known = this.cluster.cachedTopic(topic)
    if (known !== null && partition >= known.partitions.length) queue.missingSince ??= now
    const missingForMs = queue.missingSince === null ? this.cluster.missingForMs(topic) : now - queue.missingSince
    if (missingForMs > UNKNOWN_TOPIC_TIMEOUT_MS) {
      const what = `partition ${partition} of topic ${topic}`
      const error = new MissingTopicError(topic, 'it no longer exists', what)
      queue.missingSince = null
      return this.failed.failWaiting(queue, error)
    }
    this.failed.leaderless({ queue, batch: queue.head as ProducerBatch }, now)
    // Schedule the next attempt here, because no pending response will trigger it.
    if (queue.notBefore <= now) this.schedule()
  }

  /** Sends batches to a leader and handles their outcomes. Never rejects. */
  private async send(leader: number, batches: readonly SentBatch[]): Promise<void> {
    const outcomes = await this.requests.send(leader, batches)
    for (const [at, sent] of batches.entries()) {
      this.handleOutcome(sent, outcomes[at] as PartitionResponse | Error)
      this.failed.handle(sent.queue)
      this.blocked.delete(sent.queue)
      if (!sent.queue.empty) this.active.add(sent.queue)
    }
    // After `abandon`, fail the batches that were just requeued. They would otherwise wait for a leader or until they
    // expire.
    if (this.abandoned !== null) this.discard(this.abandoned)
    if (this.active.size > 0) this.schedule()
    this.acknowledgements.responded()
  }

  private handleOutcome({ queue, batch }: SentBatch, outcome: PartitionResponse | Error): void {
    if (batch.wasSent) queue.reachedAt = this.cluster.world.now()
    if (outcome instanceof Error || !WRITTEN.has(outcome.errorCode as ErrorCode)) {
      this.acknowledgements.reportAll()
      return this.failed.notWritten({ queue, batch }, outcome)
    }
    for (const earlier of queue.written(batch))
      this.acknowledge({ queue, batch: earlier }, { baseOffset: -1, logAppendTimeMs: -1 })
    queue.log = { startOffset: outcome.logStartOffset, usesAppendTime: outcome.logAppendTimeMs >= 0 }
    this.acknowledge({ queue, batch }, outcome)
  }

  private acknowledge({ queue, batch }: SentBatch, response: Parameters<ProducerBatch['complete']>[2]): void {
    this.report({ queue, batch }, null)
    this.acknowledgements.add(batch.bufferedBytes, () => {
      batch.complete(queue.topic, queue.partition, response)
      this.release(batch)
    })
  }

  private block(queue: PartitionQueue, now: number): void {
    this.blocked.add(queue)
    this.wakeAt(queue.nextDeadline, now)
  }

  /** Fails the expired batches of blocked queues, and returns the time at which the next one expires. */
  private expireBlocked(now: number): number {
    let next = Number.POSITIVE_INFINITY
    for (const queue of this.blocked) {
      this.failed.expire(queue, queue.takeExpiredUnsent(now))
      next = Math.min(next, queue.nextDeadline)
    }
    return next
  }

  /** Records a written or failed batch in the metrics. */
  private report({ queue: { topic, partition }, batch }: SentBatch, error: Error | null): void {
    const { remaining: records, size: bytes } = batch
    this.cluster.options.telemetry.produced({ topic, partition, records, bytes, error })
  }

  /** Reports the outcome of a batch that was not acknowledged, after those of earlier batches, and frees its memory. */
  private finish(batch: ProducerBatch, report: () => void): void {
    this.acknowledgements.reportAll()
    report()
    this.release(batch)
  }

  private release(batch: ProducerBatch): void {
    this.buffered -= batch.bufferedBytes
    this.hooks.flushes.end(batch.epoch)
    this.hooks.released()
  }

  /** Cancels long backoffs of partitions whose leader has changed, and fails the waiting batches of denied topics. */
  private onMetadataUpdate(denials: Denials): void {
    for (const queue of this.active) {
      const denial = denials.get(queue.topic)
      if (denial !== undefined && !queue.hasInFlight) this.failed.failWaiting(queue, denial.needing('write'))
    }
    const soon = this.cluster.world.now() + this.cluster.options.retryBackoffMs
    for (const queue of this.active)
      if (this.cluster.leader(queue.topic, queue.partition) !== queue.lastLeader)
        queue.notBefore = Math.min(queue.notBefore, queue.lastLeader < 0 ? 0 : soon)
    if (this.active.size > 0) this.schedule()
  }
}
