import { FINISHED_REASON } from '@millrace/base'
import { CLOSE_OPTIONS, type CloseOptions, closingSignal } from '../closing.ts'
import { type Cluster, requireCluster } from '../cluster/cluster.ts'
import type { NewOffset } from '../cluster/committed-offsets.ts'
import { ConnectionPool } from '../cluster/connection-pool.ts'
import { Coordinators } from '../cluster/coordinators.ts'
import { START_POSITION, type StartPosition } from '../cluster/list-offsets.ts'
import type { OwnedPartition } from '../consumer/cursor.ts'
import { FetchLoop } from '../consumer/fetch-loop.ts'
import { samplePartitions } from '../consumer/partition-health.ts'
import { RecordLoop } from '../consumer/record-loop.ts'
import { misuseError } from '../failure-scope.ts'
import { type Health, HealthMonitor, type HealthSample } from '../health/monitor.ts'
import { check, HANDLER, validOrDefaults } from '../options.ts'
import type { Producer } from '../producer/producer.ts'
import type { GroupProgress } from '../producer/transactions/transaction.ts'
import { RecordDecoder } from '../records/decoder.ts'
import type { ConsumedRecord } from '../records/record.ts'
import { PARTITION, type TopicPartition } from '../records/topic-partition.ts'
import type { ConsumerLag, MemberLag } from '../telemetry/metrics.ts'
import { Callbacks } from './callbacks.ts'
import { ConsumerInternals } from './consumer-internals.ts'
import { Shutdown, type ShutdownSteps } from './shutdown.ts'
import { GroupPartitions } from './group-partitions.ts'
import {
  type RecordHandler,
  RUN_BATCHES_OPTIONS,
  RUN_OPTIONS,
  type RunBatchesOptions,
  type RunOptions,
} from './handling/options.ts'
import { BatchPace } from './handling/batch-pace.ts'
import { checkNotSubscribed } from './handling/dead-letters.ts'
import { DelayedRetries } from './handling/delayed-retries.ts'
import { type BatchHandler, runBatches } from './handling/run-batches.ts'
import { runHandler } from './handling/run-handler.ts'
import { handleInTransactions, type TransactionHandler } from './handling/run-in-transactions.ts'
import { failureReason } from './membership/failure-reason.ts'
import { Member } from './membership/member.ts'
import { SubscribedTopics } from './membership/subscribed-topics.ts'
import { Committer } from './offsets/committer.ts'
import { ConsumerCommits } from './offsets/consumer-commits.ts'
import { GroupEnd } from './offsets/group-end.ts'
import { GroupStart } from './offsets/group-start.ts'
import { GroupOffsets } from './offsets/group-offsets.ts'
import { currentLag, followLag, knownLag } from './offsets/lag.ts'
import { OffsetRenewal } from './offsets/offset-renewal.ts'
import { TransactionProgress } from './offsets/transaction-progress.ts'
import { type GroupConsumerOptions, type GroupSettings, groupSettings } from './options.ts'

/** How the application consumes records. `loop` includes `batches()`, and `run` includes `runBatches`. */
type Mode = 'loop' | 'run' | 'transactions'

interface FetchLoopParts<K, V> {
  readonly member: Member
  readonly groupStart: GroupStart
  readonly callbacks: Callbacks
  readonly decoder: RecordDecoder<K, V>
}

/**
 * Reads topics as a member of a group, which shares the partitions among its members. Either iterate the consumer
 * (`for await`) or call `run`, and do so only once.
 *
 * A record counts as handled when the loop requests the next one, or when the handler's promise resolves. Only handled
 * records are committed, so a crash may cause redeliveries, but loses no records. The consumer stays in its group
 * however long a record takes to handle.
 */
export class GroupConsumer<K = Uint8Array, V = Uint8Array>
  implements AsyncIterable<ConsumedRecord<K, V>>, AsyncDisposable
{
  private readonly cluster: Cluster
  private readonly settings: GroupSettings
  private readonly fetchPool: ConnectionPool
  /** The connections for heartbeats and commits. */
  private readonly coordinatorPool: ConnectionPool
  /** The connections for requests that wait for the other members of a classic group. */
  private readonly joinPool: ConnectionPool
  private readonly shutdown: Shutdown
  private readonly stopped: AbortSignal
  private readonly leaving = new AbortController()
  private readonly decoder: RecordDecoder<K, V>
  private readonly fetchLoop: FetchLoop
  private readonly loop: RecordLoop<K, V>
  private readonly member: Member
  private readonly groupStart: GroupStart
  private readonly groupEnd: GroupEnd | null
  private readonly committer: Committer
  private readonly commits: ConsumerCommits
  private readonly renewal: OffsetRenewal
  private readonly partitions: GroupPartitions
  private readonly transactionProgress: TransactionProgress
  private readonly callbacks: Callbacks
  private readonly internals: ConsumerInternals
  private readonly whenClosed: () => void
  private readonly monitor: HealthMonitor
  /** Whether the first assignment has its positions. Later rebalances do not affect readiness. */
  private hasPositions = false
  private mode: Mode | null = null

  constructor(cluster: Cluster, options: GroupConsumerOptions<K, V>, whenClosed: () => void = () => undefined) {
    requireCluster(cluster, 'client.consumer({ group, topics })')
    const settings = (this.settings = groupSettings(options))
    const { group, stallTimeoutMs } = options
    const { world, telemetry } = cluster.options
    const { fail, rethrow: close, markCurrentHandled } = this
    this.cluster = cluster
    this.whenClosed = whenClosed
    this.fetchPool = new ConnectionPool(cluster.options)
    this.coordinatorPool = new ConnectionPool(cluster.options)
    this.joinPool = new ConnectionPool(cluster.options)
    const shutdown = (this.shutdown = new Shutdown(cluster, this.shutdownSteps()))
    // Fetching ends when the close begins. Heartbeats and commits continue until the member has left.
    const stopped = (this.stopped = shutdown.stopped)
    const left = closingSignal(this.leaving, cluster.signal)

    // Each part depends only on the parts above it.
    const callbacks = (this.callbacks = new Callbacks({ telemetry, group, fail }, options))
    const { onRevoke, onRebalance, onMembership } = callbacks
    const coordinators = new Coordinators(cluster, this.coordinatorPool)
    const member = (this.member = new Member(
      { cluster, coordinators, joinPool: this.joinPool, signal: left, onRebalance, onMembership, fail },
      settings,
    ))
    const offsets = new GroupOffsets(cluster, group, coordinators)
    const groupStart = (this.groupStart = new GroupStart(cluster, offsets, settings))
    const decoder = (this.decoder = new RecordDecoder(options, cluster.retryPolicy(stopped)))
    const fetchLoop = (this.fetchLoop = this.createFetchLoop({ member, groupStart, callbacks, decoder }))
    const endDeps = { cluster, pool: this.fetchPool, fetchLoop, offsets, signal: stopped }
    const groupEnd = (this.groupEnd = options.until === 'end' ? new GroupEnd(endDeps, settings) : null)
    const committer = (this.committer = new Committer({ world, offsets, groupStart, member, signal: left }))
    const partitions = (this.partitions = new GroupPartitions(
      { cluster, fetchLoop, offsets, groupStart, groupEnd, committer, signal: stopped, onRevoke, fail },
      settings,
    ))
    const isAtEnd = (): boolean => groupEnd?.isReached === true
    const onExit = shutdown.reportLoopExit.bind(shutdown)
    this.loop = new RecordLoop({ fetchLoop, decoder, counts: telemetry.counts, isAtEnd, close, onExit })
    const progressDeps = { cluster, group, fetchLoop, partitions, committer, member, markCurrentHandled }
    this.transactionProgress = new TransactionProgress(progressDeps)
    this.commits = new ConsumerCommits({ world, fetchLoop, committer, stopped, left, fail })
    this.renewal = new OffsetRenewal({ cluster, group, fetchLoop, offsets, groupStart, committer, member })
    this.internals = new ConsumerInternals({ shutdown, fetchLoop, groupStart })
    this.monitor = new HealthMonitor(cluster, { name: `group ${group}`, stallTimeoutMs, sample: () => this.sample() })

    shutdown.follow(options.signal)
    telemetry.lags.add(this.knownLag)
  }

  /** The partitions currently assigned to this member. */
  get assignment(): readonly TopicPartition[] {
    return this.member.owned
  }

  /**
   * The offsets that are ready to commit. A partition is listed only if it has handled records that are not committed
   * yet.
   */
  get uncommitted(): readonly NewOffset[] {
    const pending = this.committer.uncommittedOffsets(this.fetchLoop.owned)
    return pending.map(({ topic, partition, offset }) => ({ topic, partition, offset }))
  }

  /**
   * Resolves when each assigned partition has a position, or the consumer is closed. Records that are written later are
   * read even with `from: 'latest'`.
   */
  positionsKnown(): Promise<void> {
    const { fetchLoop } = this
    return fetchLoop.until(() => fetchLoop.owned.every(hasPosition))
  }

  /**
   * Checks whether this member still owns its partitions, and returns null if that is certain.
   *
   * After a process pause, or while the coordinator is unreachable, the member's session may have expired. The method
   * then returns a promise that resolves when the coordinator responds or the consumer is closed. Before the promise
   * resolves, any partitions that may be lost are reported to `onRebalance`.
   *
   * No records are delivered while the promise is pending. An application that buffers records should await the promise
   * before it writes them out.
   */
  membershipConfirmed(): Promise<void> | null {
    return this.member.awaitConfirmation(this.cluster.world.wallMs())
  }

  [Symbol.asyncIterator](): AsyncIterator<ConsumedRecord<K, V>, undefined> {
    this.begin('loop')
    return this.loop.records()
  }

  /**
   * Iterates over batches of records, each from one partition. At high volume, this is faster than iterating record by
   * record. A batch counts as handled when the loop requests the next one.
   */
  batches(): AsyncIterable<readonly ConsumedRecord<K, V>[]> {
    return {
      [Symbol.asyncIterator]: () => {
        this.begin('loop')
        const { maxBatchRecords: limit, rebalanceTimeoutMs } = this.settings
        const pace = new BatchPace(this.cluster.world, this.fetchLoop.scheduler, rebalanceTimeoutMs)
        return this.loop.batches(limit === undefined ? pace : {})
      },
    }
  }

  /**
   * Calls the handler for each record, concurrently if configured, until the consumer is closed.
   *
   * If the handler fails, the record is retried according to `retry`, and then written to the `deadLetter` topic.
   * Without these options, a failure stops the consumer: the other records in progress are finished and committed, and
   * `run` rejects with the error.
   */
  async run(options: RunOptions, handler: RecordHandler<K, V>): Promise<void>
  async run(handler: RecordHandler<K, V>): Promise<void>
  async run(first: RunOptions | RecordHandler<K, V>, second?: RecordHandler<K, V>): Promise<void> {
    const [options, handler] = typeof first === 'function' ? [{}, first] : [first, second as RecordHandler<K, V>]
    check('consumer.run', RUN_OPTIONS, options)
    check('consumer.run', HANDLER, { handler })
    const { cluster, fetchLoop, decoder, stopped: signal, fail, rethrow: close } = this
    const { group, topics, commit } = this.settings
    checkNotSubscribed(group, topics, options.deadLetter)
    const retries = DelayedRetries.of({ cluster, group, signal, commit }, options.retry)
    this.begin('run', options.deadLetter, retries)
    this.shutdown.follow(options.signal)
    await runHandler({ cluster, group, topics, fetchLoop, decoder, retries, signal, fail, close }, options, handler)
  }

  /**
   * Calls the handler with the buffered records of a partition, for several partitions concurrently if configured,
   * until the consumer is closed. The handler can mark part of its batch as handled.
   *
   * If the handler fails, the unmarked records are retried according to `retry`. When no retry is left, the consumer
   * commits the handled records and closes, and `runBatches` rejects with the error.
   */
  async runBatches(options: RunBatchesOptions, handler: BatchHandler<K, V>): Promise<void>
  async runBatches(handler: BatchHandler<K, V>): Promise<void>
  async runBatches(first: RunBatchesOptions | BatchHandler<K, V>, second?: BatchHandler<K, V>): Promise<void> {
    const [options, handler] = typeof first === 'function' ? [{}, first] : [first, second as BatchHandler<K, V>]
    const hasCustomRetry = typeof options?.retry === 'function'
    check('consumer.runBatches', RUN_BATCHES_OPTIONS, hasCustomRetry ? { ...options, retry: undefined } : options)
    check('consumer.runBatches', HANDLER, { handler })
    this.begin('run')
    this.shutdown.follow(options.signal)
    const { cluster, fetchLoop, decoder, fail, rethrow: close } = this
    await runBatches({ cluster, group: this.settings.group, fetchLoop, decoder, fail, close }, options, handler)
  }

  /**
   * Returns this member's lag in each assigned partition. The end offsets come from fetch responses, so a broker is
   * queried only for partitions that are not being fetched. Rejects with `KafkaError` or `TimeoutError` if that query
   * fails.
   */
  async lag(): Promise<readonly ConsumerLag[]> {
    const { committedOnly, maxWaitMs } = this.settings
    const options = { pool: this.coordinatorPool, committedOnly, maxWaitMs, signal: this.stopped }
    return currentLag(this.cluster, this.fetchLoop.owned, options)
  }

  /**
   * Reads, processes and writes exactly once. The handler is called for each batch inside a transaction of `producer`,
   * and that transaction also commits the batch's offsets. If several batches are buffered, they share one transaction.
   *
   * If a transaction is aborted because of a retriable error or a rebalance, its records are redelivered. If the
   * handler fails, the transaction is aborted, the consumer closes, and the call rejects with the error.
   */
  async runInTransactions<OutK, OutV>(
    producer: Producer<OutK, OutV>,
    handler: TransactionHandler<K, V, OutK, OutV>,
  ): Promise<void> {
    check('consumer.runInTransactions', HANDLER, { handler })
    this.begin('transactions')
    const { cluster, progress, loop, stopped: signal } = this
    const { group } = this.settings
    const { tracing } = cluster.options
    const traced: typeof handler =
      tracing === null ? handler : (...args) => tracing.process(group, args[0], () => handler(...args))
    await handleInTransactions(
      { cluster, group, loop, progress, shutdown: this.shutdown, signal, closed: this.leaving.signal },
      producer,
      traced,
    ).catch((error: unknown) => {
      this.fail(error)
      throw error
    })
  }

  /** This member's handled offsets, for passing to a transaction's `commitOffsets`. */
  get progress(): GroupProgress {
    if (this.mode === 'run')
      throw misuseError(
        'A transaction cannot commit the offsets of consumer.run, because a record counts as handled only after its handler.',
        'Use consumer.runInTransactions, or a for await loop.',
      )
    if (this.settings.commit === 'manual') return this.transactionProgress
    throw misuseError(
      'This consumer commits its offsets automatically, not in transactions.',
      "Create it with commit: 'manual', or use consumer.runInTransactions.",
    )
  }

  /**
   * Commits all handled records. The loop's current record is included, unless a callback such as `onRevoke` is
   * running. With `runInTransactions`, a call without offsets does nothing.
   *
   * If `offsets` is given, commits those offsets instead. This is for applications that use `commit: 'manual'` and
   * store records later. An offset is skipped in these cases:
   *
   * - The partition has been lost, or is revoked before the commit is sent.
   * - The partition was lost and reassigned to this member, and the offset is below the position at which this member
   *   resumed. Other members have consumed past it. To commit such an offset, `seek` back first.
   * - The offset was read before the partition was lost, and this member has not read that far again.
   *
   * `force` commits these offsets anyway, at the risk of undoing another member's commits.
   */
  commit(offsets?: readonly NewOffset[], options?: { readonly force?: boolean }): Promise<void> {
    if (offsets !== undefined) return this.commits.commitOffsets(offsets, options)
    // There is nothing to commit here: each transaction commits its own offsets, and the open transaction may still be
    // aborted.
    if (this.mode === 'transactions') return Promise.resolve()
    return this.commits.commitHandled(this.callbacks.isRunning ? [] : this.markCurrentHandled())
  }

  /**
   * Seeks to another position and resolves with the offset. Rejects with `KafkaError` if the partition is not assigned
   * to this member.
   */
  async seek(topicPartition: TopicPartition, to: StartPosition): Promise<number> {
    check('consumer.seek', PARTITION, topicPartition)
    check('consumer.seek', START_POSITION, to)
    const stale = this.partitions.lost.staleSeek(topicPartition, to, this.callbacks)
    return stale ?? this.fetchLoop.seek(topicPartition, to)
  }

  /** Returns the readiness and liveness of this consumer, without waiting for a broker. */
  health(): Health {
    return this.monitor.health()
  }

  /** Stops delivering records of a partition until `resume`; it stays assigned to this member. */
  pause(topicPartition: TopicPartition): void {
    this.partitions.pause(topicPartition)
  }

  /** Resumes a partition after `pause`. It does nothing if this member no longer owns the partition. */
  resume(topicPartition: TopicPartition): void {
    check('consumer.resume', PARTITION, topicPartition)
    this.partitions.resume(topicPartition)
  }

  /**
   * Stops delivering records, waits for those in progress, commits them and leaves the group. Never rejects, and
   * resolves after `timeoutMs` (30 s) at the latest. Inside a `for await` loop, use `break` instead of awaiting
   * `close`, because `close` and the loop would wait for each other.
   */
  close(options: CloseOptions = {}): Promise<void> {
    return this.shutdown.close(validOrDefaults('consumer.close', CLOSE_OPTIONS, options).timeoutMs)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  private shutdownSteps(): ShutdownSteps {
    return {
      finish: (timedOut) => this.finishAndLeave(timedOut),
      stopDispatching: () => this.partitions.stopDispatching(this.fetchLoop.owned),
      abandon: () => this.partitions.onPartitionsLost(this.fetchLoop.owned),
      closed: () => this.closed(),
    }
  }

  private createFetchLoop({ member, groupStart, callbacks, decoder }: FetchLoopParts<K, V>): FetchLoop {
    const { cluster, fetchPool: pool, stopped: signal, fail, settings } = this
    const group = {
      awaitConfirmation: (wallMs: number) => member.awaitConfirmation(wallMs),
      recreated: (owner: OwnedPartition) => {
        groupStart.restart(owner)
        callbacks.onRecreated({ topic: owner.topic, partition: owner.partition })
      },
    }
    // A group member never gives up on a partition, and leaves the discovery of new partitions to the group.
    const fetchSettings = {
      ...settings,
      onFetch: callbacks.onFetch,
      giveUpAfterMs: Number.POSITIVE_INFINITY,
      wholeTopics: new Set<string>(),
    }
    return new FetchLoop({ cluster, pool, decoder, signal, fail, group }, fetchSettings)
  }

  private begin(mode: Mode, deadLetter?: string, retries: DelayedRetries | null = null): void {
    if (this.mode !== null)
      throw misuseError('This consumer has already been started.', 'Create another consumer of the same group.')
    this.mode = mode
    if (mode === 'transactions') this.settings.commit = 'manual'
    if (this.stopped.aborted) return
    this.join(deadLetter, retries).catch((error: unknown) => {
      if (!this.stopped.aborted) this.fail(error)
    })
    if (this.settings.from !== 'earliest' && this.settings.commitStart !== false)
      void this.partitions.commitStartOffsets()
    if (this.settings.commit === 'handled') void this.commits.autoCommit(this.settings.commitIntervalMs)
    void this.renewal.run(this.stopped)
    const { committedOnly, maxWaitMs } = this.settings
    const lagOptions = { pool: this.fetchPool, committedOnly, maxWaitMs, signal: this.stopped }
    void followLag(this.cluster, () => this.fetchLoop.owned, lagOptions)
  }

  private async join(deadLetter: string | undefined, retries: DelayedRetries | null): Promise<void> {
    const given = retries === null ? this.settings.topics : await retries.prepare(this.settings.topics)
    // Exclude the dead letter topic. A consumer that read its own dead letters would loop until the disks are full.
    const subscribed = new SubscribedTopics(this.cluster, given, (topic) => topic === deadLetter)
    await subscribed.checkAccess(this.settings.group, this.stopped)
    const topics = await subscribed.names()
    await this.groupStart.recordPartitions(topics, this.stopped)
    await this.groupEnd?.lookUp(topics)
    await this.member.join(topics, this.partitions)
    // A loop ends by itself, because its last transaction may still be aborted.
    void this.groupEnd?.watch(this.member, () => (this.mode === 'run' ? void this.close() : this.fetchLoop.responded()))
    await subscribed.follow(topics, this.stopped, (names) => this.member.subscribe(names))
  }

  /**
   * Marks the loop's current record as handled, for a commit from inside the loop. Returns a list with the record's
   * partition, or an empty list if there is no current record.
   */
  private readonly markCurrentHandled = (): readonly OwnedPartition[] => {
    const { current } = this.loop
    if (current !== null) this.fetchLoop.markHandled(current)
    return current === null ? [] : [current.cursor.owner]
  }

  private readonly fail: Shutdown['fail'] = (error, records) => this.shutdown.fail(error, records)
  private readonly rethrow = (): Promise<void> => this.shutdown.closeAndRethrow()
  private readonly knownLag = (): readonly MemberLag[] =>
    knownLag(this.cluster, this.fetchLoop.owned).map((lag) => ({ group: this.settings.group, ...lag }))

  private sample(): HealthSample {
    const { member, fetchLoop, partitions, cluster } = this
    const { failure } = this.shutdown
    if (this.stopped.aborted) return { failure, notReady: 'closing' }
    if (this.mode === null) return { notReady: 'not started' }
    const { outage, ...work } = samplePartitions([...fetchLoop.owned, ...partitions.lost.running], cluster.world.now())
    this.hasPositions = member.isJoined && (this.hasPositions || fetchLoop.owned.every(hasPosition))
    return { notReady: this.hasPositions ? null : 'joining the group', outage: member.outage ?? outage, ...work }
  }

  private closed(): void {
    this.monitor.close()
    this.leaving.abort()
    this.fetchLoop.close()
    for (const pool of [this.fetchPool, this.coordinatorPool, this.joinPool]) pool.close()
    this.cluster.options.telemetry.lags.delete(this.knownLag)
    this.whenClosed()
  }

  private async finishAndLeave(timedOut: AbortSignal): Promise<void> {
    await this.partitions.revoke(this.fetchLoop.owned)
    if (this.partitions.hasLostBatches) await this.fetchLoop.until(() => !this.partitions.hasLostBatches)
    if (this.shutdown.hasDeadline && this.settings.commit === 'handled')
      await this.committer.commitUntil(timedOut, this.fetchLoop.owned)
    if (!timedOut.aborted) this.member.markAllRevoked()
    const { reported, leftAt } = this.shutdown
    const stop = reported ?? (leftAt && { error: null, records: leftAt })
    const isTransactional = this.mode === 'transactions' && this.settings.commitStart !== false
    const commitStart = isTransactional || this.internals.commitsStartOnFailure
    await this.renewal.renewBeforeLeaving(timedOut, stop && { ...stop, commitStart })
    this.leaving.abort()
    // Abort any JoinGroup request that is waiting for the other members.
    this.joinPool.close()
    const isFinished = this.groupEnd?.isReached === true && this.shutdown.failure === null
    await this.member.leave(reported === null ? (isFinished ? FINISHED_REASON : null) : failureReason(reported))
  }
}

/** Gives Millrace's other packages what they need from a consumer, without making it part of the public class. */
export function internalsOf<K, V>(consumer: GroupConsumer<K, V>): ConsumerInternals {
  return consumer['internals']
}

function hasPosition({ cursor, mustCommitStart }: OwnedPartition): boolean {
  return cursor.range.unresolvedStart === null && !mustCommitStart
}
