import { ErrorCode, isRetriable } from '@millrace/base'
import { responseError } from '../cluster/check-response.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { MetadataRefresher } from '../cluster/metadata-refresher.ts'
import { KafkaError, TimeoutError } from '../errors.ts'
import { backoff } from '../retry.ts'
import { AuthorizationError } from '../security/authorization-error.ts'
import type { ProducerBatch } from './batch.ts'
import type { ProducerSettings } from './options.ts'
import type { PartitionQueue } from './partition-queue.ts'
import { MAYBE_WRITTEN, type PartitionResponse, type SentBatch, WRONG_SEQUENCE } from './requests.ts'

export interface FailureDeps {
  readonly cluster: Cluster
  readonly refresher: MetadataRefresher
  readonly retryDelay: ProducerSettings['retryDelay']
  readonly deliveryTimeoutMs: number
  /** Whether a batch may be renumbered under a new producer epoch, which is impossible within a transaction. */
  readonly canRenumber: boolean
  /** Starts accounting for a batch that was split from another batch. */
  readonly begin: (batch: ProducerBatch) => void
  /** Reports the outcome of a batch and frees its memory. */
  readonly finish: (batch: ProducerBatch, report: () => void) => void
  /** Records a failed batch in the metrics. */
  readonly report: (sent: SentBatch, error: Error) => void
}

/**
 * Handles batches that a broker has rejected, or whose response is missing: they are retried, split, resequenced or
 * failed.
 */
export class FailedBatches {
  private readonly deps: FailureDeps

  constructor(deps: FailureDeps) {
    this.deps = deps
  }

  notWritten({ queue, batch }: SentBatch, outcome: PartitionResponse | Error): void {
    if (!(outcome instanceof Error) && !MAYBE_WRITTEN.has(outcome.errorCode as ErrorCode)) batch.refused()
    queue.notWritten(batch, outcome)
  }

  /**
   * Handles the error of the first failed batch. Later batches are retried regardless of their own errors, which are
   * usually a consequence of the first.
   */
  handle(queue: PartitionQueue): void {
    const failed = queue.takeFailed<PartitionResponse | Error>()
    const first = failed?.[0]
    if (failed === null || first === undefined) return
    const others = failed.slice(1).map(({ batch }) => batch)
    for (const batch of others) batch.failures++
    queue.reenqueue(others)
    const sent = { queue, batch: first.batch }
    if (first.outcome instanceof Error) this.handleError(sent, forTopic(queue.topic, first.outcome, this.deps.cluster))
    else this.handleRejection(sent, first.outcome)
    for (const { batch } of failed) if (queue.has(batch)) this.withdrawRecords(queue, batch)
  }

  /** Called for the first batch of a queue whose partition has no leader. */
  leaderless({ queue, batch }: SentBatch, now: number): void {
    const error = new KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, `topic ${queue.topic} partition ${queue.partition}`)
    batch.lastError = error
    const delay = this.delay({ queue, batch }, error, queue.leaderless++)
    if (typeof delay === 'number') queue.notBefore = now + delay
    else {
      queue.remove(batch)
      this.giveUp({ queue, batch }, delay)
    }
    this.deps.refresher.requestUpdate(queue.topic)
  }

  /** Fails all batches of a queue that are not in flight. */
  failWaiting(queue: PartitionQueue, error: Error): void {
    const batches = queue.clear()
    // Start a new epoch, so that later batches do not continue sequence numbers that the leader may never have seen.
    if (batches.some(({ numbers }) => numbers !== null)) queue.sequence?.beginEpoch()
    for (const batch of batches) {
      this.deps.report({ queue, batch }, error)
      this.deps.finish(batch, () => batch.fail(error))
    }
  }

  /** Fails batches that were taken from their queue because their delivery timeout has expired. */
  expire(queue: PartitionQueue, expired: readonly ProducerBatch[]): void {
    for (const batch of expired) {
      queue.abandonSequences(batch)
      const last = batch.lastError === null ? '' : `; last error: ${batch.lastError.message}`
      const where = `topic ${queue.topic} partition ${queue.partition}`
      const error = new TimeoutError(
        `${where}: not acknowledged within ${this.deps.deliveryTimeoutMs} ms (deliveryTimeoutMs)${last}`,
      )
      this.deps.report({ queue, batch }, error)
      this.deps.finish(batch, () => batch.fail(Object.assign(error, { cause: batch.lastError })))
    }
  }

  /** Removes the records marked for withdrawal from a waiting batch. */
  withdrawRecords(queue: PartitionQueue, batch: ProducerBatch): void {
    if (batch.maybeWritten || !batch.withdrawRecords()) return
    if (batch.numbers !== null) {
      // The smaller batch would leave a gap in the sequence numbers, so start a new epoch.
      queue.sequence?.beginEpoch()
      queue.resetSequences(batch)
    }
    if (batch.remaining > 0) return
    queue.remove(batch)
    this.deps.finish(batch, () => undefined)
  }

  private handleRejection(sent: SentBatch, response: PartitionResponse): void {
    const { queue, batch } = sent
    const { topic, partition } = queue
    const code = response.errorCode as ErrorCode
    const error = responseError(response, `topic ${topic} partition ${partition}`)
    const isTooLarge = code === ErrorCode.MESSAGE_TOO_LARGE || code === ErrorCode.RECORD_LIST_TOO_LARGE
    if (this.deps.canRenumber && batch.numbers !== null && WRONG_SEQUENCE.has(code))
      return this.resetSequences(sent, error)
    if (isTooLarge && batch.count > 1) return this.splitBatch(sent)
    // Normally the rejected records are removed and the rest are resent. After INVALID_TIMESTAMP, that could create
    // duplicates: the broker validates timestamps before sequence numbers, so it can reject a retry of a batch that is
    // already in the log.
    const mayHavePassed = code === ErrorCode.INVALID_TIMESTAMP && batch.maybeWritten && batch.numbers !== null
    if (response.recordErrors.length > 0 && !mayHavePassed)
      return this.removeRejectedRecords(sent, response.recordErrors, error)
    const isNewLeader = this.deps.cluster.updateLeader(queue, response.currentLeader)
    this.handleError(sent, error)
    if (isNewLeader && batch.failures === 1) queue.notBefore = 0
  }

  /**
   * Halves a batch that the broker rejected as too large, and queues both halves. Also lowers the size limit for later
   * batches.
   */
  private splitBatch({ queue, batch }: SentBatch): void {
    // In a transaction, try to reuse the sequence numbers, because a new epoch would needlessly fail the transaction.
    if (this.deps.canRenumber || !queue.reclaimSequences(batch)) queue.abandonSequences(batch)
    const indices = Array.from({ length: batch.count }, (_, at) => at)
    const half = Math.ceil(batch.count / 2)
    queue.reduceLimit(batch.size)
    this.replace(queue, batch, batch.split([indices.slice(0, half), indices.slice(half)]))
  }

  /** Fails the records that caused the broker to reject a batch, and resends the remaining records. */
  private removeRejectedRecords(
    { queue, batch }: SentBatch,
    refused: PartitionResponse['recordErrors'],
    error: KafkaError,
  ): void {
    const reasons = new Map(
      refused.map(({ batchIndex, batchIndexErrorMessage }) => [batchIndex, batchIndexErrorMessage]),
    )
    queue.abandonSequences(batch)
    const kept: number[] = []
    for (let at = 0; at < batch.count; at++) {
      const reason = reasons.get(at)
      if (reason === undefined) kept.push(at)
      else
        batch.failOne(
          at,
          reason === null
            ? error
            : new KafkaError(error.code, `topic ${queue.topic} partition ${queue.partition}`, reason),
        )
    }
    this.deps.cluster.options.telemetry.counts.produceErrors += batch.count - kept.length
    if (kept.length === batch.count) return this.deps.finish(batch, () => batch.fail(error))
    this.replace(queue, batch, batch.split([kept]))
  }

  private replace(queue: PartitionQueue, batch: ProducerBatch, parts: readonly ProducerBatch[]): void {
    for (const part of parts) {
      this.deps.begin(part)
      part.failures = 1
    }
    queue.reenqueue(parts)
    queue.notBefore = 0
    this.deps.finish(batch, () => undefined)
    for (const part of parts) this.withdrawRecords(queue, part)
  }

  private handleError({ queue, batch }: SentBatch, error: Error): void {
    if (isRetriable(error)) return this.retry({ queue, batch }, error)
    if (error instanceof KafkaError) queue.abandonSequences(batch)
    else queue.sequence?.beginEpoch()
    this.deps.report({ queue, batch }, error)
    this.deps.finish(batch, () => batch.fail(error))
  }

  /**
   * Resends a rejected batch with new sequence numbers. This is needed if the broker has lost earlier batches, or if
   * another producer uses the same producer ID.
   */
  private resetSequences(sent: SentBatch, error: KafkaError): void {
    if (error.code === ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER && sent.queue.markUnresolved(sent.batch)) return
    const { sequence } = sent.queue
    if (error.code === ErrorCode.INVALID_PRODUCER_EPOCH) sequence?.discardProducerId()
    else sequence?.beginEpoch()
    sent.batch.resetSequence()
    // The later batches were not written either, so renumber them too.
    sent.queue.resetSequences()
    this.retry(sent, error)
  }

  private retry({ queue, batch }: SentBatch, error: Error): void {
    const { cluster, refresher } = this.deps
    const delay = this.delay({ queue, batch }, error, batch.failures++)
    if (typeof delay === 'number') {
      queue.notBefore = cluster.world.now() + delay
      cluster.options.telemetry.counts.produceRetries++
      batch.lastError = error
      queue.reenqueue([batch])
    } else this.giveUp({ queue, batch }, delay)
    refresher.requestUpdate(queue.topic)
  }

  /** The milliseconds until the next attempt, or the error with which the batch fails. */
  private delay({ queue, batch }: SentBatch, error: Error, tries: number): number | Error {
    const { cluster, retryDelay } = this.deps
    if (retryDelay === undefined) return backoff(cluster.retryPolicy(), tries)
    const { wasSent, sendCount } = batch
    batch.wasSent = false
    try {
      const delayMs = retryDelay({
        topic: queue.topic,
        error,
        wasSent,
        sendCount,
        unreachableMs: cluster.world.now() - Math.max(batch.openedAt, queue.reachedAt),
      })
      return delayMs !== null && delayMs >= 0 ? delayMs : error
    } catch (cause) {
      return new Error(`retryDelay threw ${String(cause)}`, { cause })
    }
  }

  private giveUp({ queue, batch }: SentBatch, error: Error): void {
    queue.abandonSequences(batch)
    this.deps.report({ queue, batch }, error)
    this.deps.finish(batch, () => batch.fail(error))
  }
}

const ON_MSK = 'producer id (Amazon MSK with IAM also requires kafka-cluster:WriteDataIdempotently on the cluster)'

/**
 * If the broker refused to assign a producer ID, rewrites the error to say that write permission on the topic is
 * missing. Granting that permission solves the problem, because write access to any topic is enough to get a producer
 * ID (KIP-679).
 */
function forTopic(topic: string, error: Error, { options }: Cluster): Error {
  if (!(error instanceof AuthorizationError) || error.code !== ErrorCode.CLUSTER_AUTHORIZATION_FAILED) return error
  const { code, codeName } = error
  const mayBeIam = error.principal === null && options.authenticator !== null
  const denied = error.with({
    ...(mayBeIam && { what: ON_MSK }),
    resourceType: 'topic',
    resourceNames: [topic],
    operation: 'write',
  })
  return Object.assign(denied, { code, codeName })
}
