import { ErrorCode, partitionKey } from '@millrace/base'
import {
  AddOffsetsToTxnApi,
  AddPartitionsToTxnApi,
  EndTxnApi,
  type EndTxnResponse,
  InitProducerIdApi,
  ProduceApi,
  TxnOffsetCommitApi,
} from '@millrace/protocol'
import { withMaxVersion } from '../../cluster/api-versions.ts'
import { checkResponse, responseError } from '../../cluster/check-response.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { type ConsumerGroupMetadata, type NewOffset, offsetsByTopic } from '../../cluster/committed-offsets.ts'
import { ConnectionPool } from '../../cluster/connection-pool.ts'
import type { Connection } from '../../cluster/connection.ts'
import { Coordinators } from '../../cluster/coordinators.ts'
import { OffsetWrites } from '../../cluster/offset-writes.ts'
import { isRetriableCode } from '../../error-reactions.ts'
import { KafkaError, type TimeoutError, TransactionTimeoutError } from '../../errors.ts'
import type { HealthSample } from '../../health/monitor.ts'
import type { ProducerEpoch } from '../../records/batch-writer.ts'
import { byTopic, type TopicPartition } from '../../records/topic-partition.ts'
import type { RetryPolicy } from '../../retry.ts'
import { DENIAL_CODES } from '../../security/authorization-error.ts'
import type { ProducerIds } from '../idempotence.ts'
import { TransactionState } from './transaction-state.ts'

/** The APIs of one version of the transaction protocol. */
interface TransactionProtocol {
  /**
   * Whether this is the KIP-890 protocol, in which EndTxn returns a new epoch and the producer sends no
   * AddPartitionsToTxn requests.
   */
  readonly raisesEpoch: boolean
  readonly produce: typeof ProduceApi
  readonly endTxn: typeof EndTxnApi
  readonly txnOffsetCommit: typeof TxnOffsetCommitApi
}

/** The protocol for `transaction.version` 2, the default for new clusters since Apache Kafka 4.0. */
const PRESENT: TransactionProtocol = {
  raisesEpoch: true,
  produce: ProduceApi,
  endTxn: EndTxnApi,
  txnOffsetCommit: TxnOffsetCommitApi,
}
/** The protocol before KIP-890. The request versions are capped, because brokers infer the protocol from them. */
const OLD: TransactionProtocol = {
  raisesEpoch: false,
  produce: withMaxVersion(11, ProduceApi),
  endTxn: withMaxVersion(4, EndTxnApi),
  txnOffsetCommit: withMaxVersion(4, TxnOffsetCommitApi),
}
const AddPartitionsApi = withMaxVersion(3, AddPartitionsToTxnApi)

const NO_PRODUCER: ProducerEpoch = { producerId: -1, producerEpoch: -1 }
/** The first backoff is short, because the coordinator completes the previous transaction within milliseconds. */
const FIRST_BACKOFF_MS = 10

/** The errors for a stale epoch: another producer has the ID, or the cluster has aborted the transaction. */
const OUTDATED: ReadonlySet<number> = new Set([ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_EPOCH])
/** The errors for a transaction that does not exist or is no longer open. */
const NOT_OPEN: ReadonlySet<number> = new Set([
  ...OUTDATED,
  ErrorCode.INVALID_TXN_STATE,
  ErrorCode.INVALID_PRODUCER_ID_MAPPING,
  ErrorCode.TRANSACTION_ABORTABLE,
])
/** Errors of an offset commit with a stale member epoch. */
const STALE: ReadonlySet<number> = new Set([ErrorCode.ILLEGAL_GENERATION, ErrorCode.STALE_MEMBER_EPOCH])

export interface TransactionalIdDeps {
  readonly cluster: Cluster
  readonly transactionalId: string
  readonly timeoutMs: number
  /** Aborted when the producer is closed. */
  readonly signal: AbortSignal
}

/** Offsets of a group that a transaction commits. */
export interface TransactionOffsets {
  readonly group: string
  /** The offsets to commit. They are read again for each attempt, because partitions may have been reassigned. */
  readonly offsets: readonly NewOffset[]
  /** Returns the current identity of the committing member. Throws if any of the partitions were revoked. */
  readonly member: () => ConsumerGroupMetadata
  /** Called once the coordinator has the offsets. If the returned promise rejects, the transaction is aborted. */
  readonly confirm?: () => Promise<void>
}

/**
 * Manages a transactional ID with its coordinator. Every transaction has its own epoch, so late requests of earlier
 * transactions are rejected. Newer clusters bump the epoch at the end of a transaction. On older clusters, the producer
 * requests a bump before the next one.
 */
export class TransactionalId implements ProducerIds {
  readonly transactionalId: string
  readonly state = new TransactionState()
  private readonly deps: TransactionalIdDeps
  private readonly pool: ConnectionPool
  private readonly coordinators: Coordinators
  private readonly groups: Coordinators
  private protocol = PRESENT
  private producer = NO_PRODUCER
  /** Partitions and groups that were added to the open transaction. */
  private readonly added = new Set<string>()
  /** Requests that must complete before the transaction ends. */
  private readonly requested = new Set<Promise<void>>()
  private readonly first: Promise<unknown>

  constructor(deps: TransactionalIdDeps) {
    this.deps = deps
    this.transactionalId = deps.transactionalId
    this.pool = new ConnectionPool(deps.cluster.options)
    this.coordinators = new Coordinators(deps.cluster, this.pool, { kind: 'transactional id', operation: 'write' })
    this.groups = new Coordinators(deps.cluster, this.pool)
    // Initialize the producer immediately. This aborts any transaction that an earlier instance left open, which would
    // block consumers. An error can be ignored here, because `acquireEpoch` tries again.
    this.first = this.init().catch(() => undefined)
  }

  get produceApi(): typeof ProduceApi {
    return this.protocol.produce
  }

  /** Resolves when the state is `ready`. The previous transaction must have ended. */
  async acquireEpoch(): Promise<void> {
    await this.first
    if (this.state.isFenced) throw this.fencedError()
    if (this.state.phase === 'needs-epoch') await this.init()
    this.added.clear()
  }

  /** Throws unless the transaction can still be written to and committed. */
  checkWritable(): void {
    if (!this.state.isWritable)
      throw new KafkaError(ErrorCode.TRANSACTION_ABORTABLE, this.name, 'an earlier error has failed the transaction')
  }

  async prepare(partitions: readonly TopicPartition[]): Promise<ProducerEpoch> {
    this.checkWritable()
    this.state.count('writes')
    if (!this.protocol.raisesEpoch) await this.addPartitions(partitions)
    return this.producer
  }

  renew(): void {
    this.state.fail()
  }

  /** Commits offsets of a group together with the transaction. */
  commitOffsets(committed: TransactionOffsets): Promise<void> {
    this.state.count('writes')
    const asking = OffsetWrites.of(this.deps.cluster.world)
      .inTransaction(committed, () => this.sendOffsets(committed))
      .finally(() => this.requested.delete(asking))
    this.requested.add(asking)
    return asking
  }

  /**
   * Commits or aborts the last transaction, unless it has already ended. Resolves with true if this call committed the
   * transaction. Rejects with PRODUCER_FENCED if another producer has the transactional ID. Any other error means that
   * the coordinator has not confirmed the outcome, and the next call retries.
   */
  async end(): Promise<boolean> {
    const { state } = this
    if (state.isFenced) throw this.fencedError()
    const hasSucceeded = state.phase === 'flushing'
    state.decide()
    if (state.phase === 'committing') return this.commit()
    if (state.phase === 'aborting') await this.abort()
    return hasSucceeded
  }

  /** The error for a transaction that the cluster aborted on its own. */
  timedOut(cause?: unknown): TimeoutError {
    const { timeoutMs } = this.deps
    const why = `the cluster has aborted the transaction, which was open for longer than transactionTimeoutMs (${timeoutMs} ms)`
    return Object.assign(new TransactionTimeoutError(`${this.name}: ${why}`), { cause })
  }

  close(): void {
    this.pool.close()
  }

  private get name(): string {
    return `transactionalId ${this.transactionalId}`
  }

  private retryPolicy(timeoutMs = this.deps.cluster.options.retryTimeoutMs): RetryPolicy {
    return { ...this.deps.cluster.retryPolicy(this.deps.signal), backoffMs: FIRST_BACKOFF_MS, timeoutMs }
  }

  private sendToCoordinator<T>(
    query: (connection: Connection) => Promise<T>,
    retryPolicy = this.retryPolicy(),
  ): Promise<T> {
    return this.coordinators.queryOne(this.transactionalId, query, retryPolicy)
  }

  /** Commits the transaction. Resolves with false if the cluster had already aborted it or lost its outcome. */
  private async commit(): Promise<boolean> {
    const { state } = this
    const response = await this.sendEndTxn(true)
    const { errorCode } = response
    if (errorCode === ErrorCode.NONE) {
      this.ended(response)
      return true
    }
    // A rejected commit normally leads to an abort. The exception is an authorization error on a retry: an earlier
    // attempt may have committed, so the outcome stays undecided.
    if (!state.wasCommitRetried || errorCode !== DENIAL_CODES['transactional-id']) state.moveTo('aborting')
    if (!NOT_OPEN.has(errorCode)) throw responseError(response, this.name)
    await this.abort().catch(() => undefined)
    // A stale epoch proves an abort only if the producer got a new one. An unknown producer ID proves nothing.
    const isAborted = OUTDATED.has(errorCode)
      ? state.phase === 'ready'
      : errorCode !== ErrorCode.INVALID_PRODUCER_ID_MAPPING
    if (state.wasCommitRetried && !isAborted) state.loseOutcome()
    if (!state.isFenced) return false
    // The coordinator does not report transaction outcomes to a fenced producer.
    if (state.wasCommitRetried) state.moveTo('fenced-undecided')
    throw this.fencedError()
  }

  private async abort(): Promise<void> {
    await Promise.allSettled(this.requested)
    const response = await this.sendEndTxn(false)
    const { errorCode } = response
    this.ended(response)
    if (errorCode !== ErrorCode.NONE && !NOT_OPEN.has(errorCode)) throw responseError(response, this.name)
    // Only the coordinator knows whether a timeout or another producer has bumped the epoch.
    if (OUTDATED.has(errorCode)) await this.init()
  }

  private ended({ errorCode, producerId, producerEpoch }: EndTxnResponse): void {
    const hasNewEpoch = errorCode === ErrorCode.NONE && this.protocol.raisesEpoch
    if (hasNewEpoch) this.producer = { producerId, producerEpoch }
    this.state.moveTo(hasNewEpoch ? 'ready' : 'needs-epoch')
  }

  /** Requests a new epoch. The first call fences all earlier producers with this transactional ID. */
  private async init(): Promise<void> {
    const { transactionalId, timeoutMs: transactionTimeoutMs } = this.deps
    const response = await this.sendToCoordinator(async (connection) => {
      const found = await connection.send(InitProducerIdApi, {
        transactionalId,
        transactionTimeoutMs,
        ...this.producer,
      })
      if (found.errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS) throw notReadyError(this.name)
      if (!OUTDATED.has(found.errorCode)) checkResponse(found, this.name)
      this.protocol = connection.feature('transaction.version') >= 2 ? PRESENT : OLD
      return found
    })
    this.state.moveTo(response.errorCode === ErrorCode.NONE ? 'ready' : 'fenced')
    if (this.state.isFenced) throw this.fencedError()
    this.producer = { producerId: response.producerId, producerEpoch: response.producerEpoch }
  }

  /** Describes the transactional ID for the producer's `HealthMonitor`. */
  sample(): HealthSample {
    const failure = this.state.isFenced ? { error: this.fencedError() } : null
    return { failure, outage: this.coordinators.outage ?? this.groups.outage }
  }

  private fencedError(): KafkaError {
    const why = 'another producer with the same transactionalId has started, so this one is fenced'
    return new KafkaError(ErrorCode.PRODUCER_FENCED, this.name, why)
  }

  private sendEndTxn(committed: boolean): Promise<EndTxnResponse> {
    const { transactionalId, protocol, producer } = this
    const { retryTimeoutMs } = this.deps.cluster.options
    // Retry a commit for at least the transaction timeout, after which the cluster ends the transaction itself.
    const timeoutMs = committed ? Math.max(retryTimeoutMs, this.deps.timeoutMs) : retryTimeoutMs
    return this.sendToCoordinator(async (connection) => {
      if (committed) this.state.count('commits')
      const response = await connection.send(protocol.endTxn, { transactionalId, ...producer, committed })
      // The commit may have succeeded despite this error, and only a retry can tell.
      if (committed && response.errorCode === ErrorCode.UNKNOWN_SERVER_ERROR)
        throw Object.assign(new KafkaError(response.errorCode, this.name), { retriable: true })
      if (isRetriableCode(response.errorCode)) checkResponse(response, this.name)
      return response
    }, this.retryPolicy(timeoutMs))
  }

  private async addPartitions(partitions: readonly TopicPartition[]): Promise<void> {
    const missing = partitions.filter((one) => !this.added.has(partitionKey(one)))
    if (missing.length === 0) return
    const request = {
      transactions: [],
      v3AndBelowTransactionalId: this.transactionalId,
      v3AndBelowProducerId: this.producer.producerId,
      v3AndBelowProducerEpoch: this.producer.producerEpoch,
      v3AndBelowTopics: byTopic(missing).map(([name, own]) => ({
        name,
        partitions: own.map((entry) => entry.partition),
      })),
    }
    await this.sendToCoordinator(async (connection) => {
      const { resultsByTopicV3AndBelow: topics } = await connection.send(AddPartitionsApi, request)
      const errors = topics.flatMap(({ name, resultsByPartition }) =>
        resultsByPartition.map((result) => ({ ...result, name, errorCode: result.partitionErrorCode })),
      )
      // OPERATION_NOT_ATTEMPTED only means that another partition failed, so report that partition's error.
      const failed = errors.filter(({ errorCode }) => errorCode !== ErrorCode.OPERATION_NOT_ATTEMPTED)
      for (const result of failed)
        checkResponse(result, `${this.name}: topic ${result.name} partition ${result.partitionIndex}`)
    })
    for (const one of missing) this.added.add(partitionKey(one))
  }

  private async sendOffsets(committed: TransactionOffsets): Promise<void> {
    const { group, member } = committed
    const { transactionalId, producer, protocol } = this
    const what = `${this.name}: offsets of group ${group}`
    if (!protocol.raisesEpoch)
      await this.sendToCoordinator(async (connection) => {
        const request = { transactionalId, ...producer, groupId: group }
        checkResponse(await connection.send(AddOffsetsToTxnApi, request), what)
      })
    await this.groups.queryOne(
      group,
      async (connection) => {
        const { memberId, epoch, instanceId } = member()
        const { topics } = await connection.send(protocol.txnOffsetCommit, {
          transactionalId,
          groupId: group,
          ...producer,
          generationId: epoch,
          memberId,
          groupInstanceId: instanceId,
          topics: offsetsByTopic(committed.offsets),
        })
        for (const result of topics.flatMap(({ partitions }) => partitions)) {
          const { errorCode } = result
          if (errorCode === ErrorCode.NONE) continue
          const error = responseError(result, what)
          // Retry if the member has since moved to a new epoch and kept these partitions.
          throw STALE.has(errorCode) && member().epoch > epoch ? Object.assign(error, { retriable: true }) : error
        }
      },
      this.retryPolicy(),
    )
    await committed.confirm?.()
  }
}

/** InitProducerId has no error message, and a full budget shares its code with loading, which all clients retry. */
function notReadyError(name: string): KafkaError {
  const why = 'the coordinator is still loading, or refuses new transactional IDs to stay within their memory budget'
  const fix =
    'Reuse one transactionalId for each instance of the application. Run millrace doctor to see which client creates the most, and millrace transaction prune to delete idle IDs.'
  return Object.assign(new KafkaError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, name, why), { fix })
}
