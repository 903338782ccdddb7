import { MillraceError } from '@millrace/base'
import { CLOSE_OPTIONS, type CloseOptions, closingSignal } from '../closing.ts'
import { type Cluster, needsCluster } from '../cluster/cluster.ts'
import { NEW_OFFSETS, type NewOffset } from '../cluster/committed-offsets.ts'
import { ConnectionPool } from '../cluster/connection-pool.ts'
import { Coordinators } from '../cluster/coordinators.ts'
import { START_POSITION, type StartPosition } from '../cluster/list-offsets.ts'
import type { Ownership } from '../consumer/lease.ts'
import { Reading } from '../consumer/reading.ts'
import { RecordLoop } from '../consumer/record-loop.ts'
import { mayContinue } from '../errors.ts'
import { check, HANDLER, validOrDefaults } from '../options.ts'
import type { Producer } from '../producer/producer.ts'
import type { GroupProgress } from '../producer/transactions/transaction.ts'
import { RecordDecoder } from '../records/decoder.ts'
import type { ConsumedRecord } from '../records/record.ts'
import { PARTITION, type TopicPartition } from '../records/topic-partition.ts'
import type { ConsumerLag, MemberLag } from '../telemetry/metrics.ts'
import { sleep } from '../world.ts'
import { Shutdown } from './shutdown.ts'
import { GroupPartitions, isStarting } from './group-partitions.ts'
import { type RecordHandler, RUN_OPTIONS, type RunOptions } from './handling/options.ts'
import { runHandler } from './handling/run-handler.ts'
import { handleInTransactions, type TransactionHandler } from './handling/run-in-transactions.ts'
import { Member } from './membership/member.ts'
import type { PartitionsChange } from './membership/membership.ts'
import { SubscribedTopics } from './membership/subscribed-topics.ts'
import { Committer } from './offsets/committer.ts'
import { GroupStart } from './offsets/group-start.ts'
import { GroupOffsets } from './offsets/group-offsets.ts'
import { currentLag, followLag, knownLag } from './offsets/lag.ts'
import { TransactionProgress } from './offsets/transaction-progress.ts'
import { type GroupConsumerOptions, type GroupSettings, groupSettings } from './options.ts'

/** How the application consumes. `batches()` is a loop, too. */
type Mode = 'loop' | 'run' | 'transactions'

/**
 * Reads topics as a member of a group, which shares the partitions among its members. Either iterate it (`for await`) or call `run`, only once. A
 * record is considered handled when the loop requests the next one, or when the handler's promise resolves. Only handled records are committed, so a
 * record may be redelivered after a crash, and none is lost. Membership does not depend on how long a record takes.
 */
export class GroupConsumer<K = Uint8Array, V = Uint8Array>
  implements AsyncIterable<ConsumedRecord<K, V>>, AsyncDisposable
{
  private readonly cluster: Cluster
  private readonly rules: GroupSettings
  private readonly fetches: ConnectionPool
  /** Heartbeats and commits. */
  private readonly requests: ConnectionPool
  /** Requests that wait for the other members of a classic group. */
  private readonly joins: ConnectionPool
  private readonly ending: Shutdown
  private readonly stopped: AbortSignal
  private readonly leaving = new AbortController()
  private readonly decoder: RecordDecoder<K, V>
  private readonly reading: Reading
  private readonly loop: RecordLoop<K, V>
  private readonly member: Member
  private readonly beginning: GroupStart
  private readonly committer: Committer
  private readonly partitions: GroupPartitions
  private readonly handledInTransaction: TransactionProgress
  private readonly options: GroupConsumerOptions<K, V>
  private readonly whenClosed: () => void
  /** Application callbacks that have not completed. */
  private calling = 0
  private mode: Mode | null = null

  constructor(cluster: Cluster, options: GroupConsumerOptions<K, V>, whenClosed: () => void = () => undefined) {
    needsCluster(cluster, 'client.consumer({ group, topics })')
    const rules = groupSettings(options)
    this.cluster = cluster
    this.rules = rules
    this.options = options
    this.whenClosed = whenClosed
    this.fetches = new ConnectionPool(cluster.options)
    this.requests = new ConnectionPool(cluster.options)
    this.joins = new ConnectionPool(cluster.options)
    this.ending = new Shutdown(cluster, {
      finish: (late) => this.finishAndLeave(late),
      halt: () => partitions.halt(reading.all),
      abandon: () => partitions.drop(reading.all),
      closed: () => this.closed(),
    })
    const { fail } = this
    const { world, telemetry } = cluster.options
    const signal = this.ending.stopped
    const left = closingSignal(this.leaving, cluster.signal)
    const coordinators = new Coordinators(cluster, this.requests)
    const offsets = new GroupOffsets(cluster, rules.group, coordinators)
    const beginning = new GroupStart(cluster, offsets, rules)
    const decoder = new RecordDecoder(options, cluster.retryPolicy(signal))
    const group = {
      doubtAt: (wallMs: number) => member.doubtAt(wallMs),
      recreated: (owner: Ownership) => this.recreated(owner),
    }
    const fetching = { ...rules, giveUpAfterMs: Number.POSITIVE_INFINITY, wholeTopics: new Set<string>() }
    const reading = new Reading({ cluster, pool: this.fetches, decoder, signal, fail, group }, fetching)
    const committer = new Committer({ world, offsets, beginning, member: () => member, signal: left })
    const revoking = (places: readonly TopicPartition[]): Promise<void> => this.call(() => options.onRevoke?.(places))
    const parts = { cluster, reading, offsets, beginning, committer, signal, revoking, fail }
    const partitions = new GroupPartitions(parts, rules)
    const place = { cluster, coordinators, waitingPool: this.joins, signal: left, fail, reading: partitions }
    const member: Member = new Member({ ...place, onRebalance: (change) => this.rebalanced(change) }, rules)
    this.stopped = signal
    this.decoder = decoder
    this.reading = reading
    this.loop = new RecordLoop({
      reading,
      decoder,
      counts: telemetry.counts,
      isAtEnd: () => false,
      close: this.rethrow,
    })
    this.member = member
    this.beginning = beginning
    this.committer = committer
    this.partitions = partitions
    const passCurrent = (): unknown => this.passCurrent()
    this.handledInTransaction = new TransactionProgress({
      ...parts,
      group: rules.group,
      partitions,
      member,
      passCurrent,
    })
    this.ending.follow(options.signal)
    telemetry.lags.add(this.knownLag)
  }

  /** The partitions currently assigned to this member. */
  get assignment(): readonly TopicPartition[] {
    return this.member.owned
  }

  /**
   * Null while this member is certain to own its partitions. If its session may have expired, after a process pause or while the coordinator is unreachable, a promise that resolves
   * when the coordinator has responded or the consumer is closed. Partitions that may be lost are reported to `onRebalance` first. No records are delivered meanwhile; an application that buffers
   * records and writes them later should wait, too.
   */
  get doubt(): Promise<void> | null {
    return this.member.doubtAt(this.cluster.world.wallMs())
  }

  [Symbol.asyncIterator](): AsyncIterator<ConsumedRecord<K, V>, undefined> {
    this.begin('loop')
    return this.loop.records()
  }

  /** Returns the same records in batches, each of one partition, which is faster at high volume. A batch is handled when the loop requests the next one. */
  batches(): AsyncIterable<readonly ConsumedRecord<K, V>[]> {
    return {
      [Symbol.asyncIterator]: () => {
        this.begin('loop')
        return this.loop.batches()
      },
    }
  }

  /**
   * Calls the handler for each record, concurrently if configured, until the consumer is closed. A record whose handler fails is retried according to
   * `retry`, then written to the `deadLetter` topic. Without these options, the other in-progress records are finished and committed, the consumer closes, and
   * `run` rejects with the error.
   */
  async run(options: RunOptions, handler: RecordHandler<K, V>): Promise<void>
  async run(handler: RecordHandler<K, V>): Promise<void>
  async run(first: RunOptions | RecordHandler<K, V>, second?: RecordHandler<K, V>): Promise<void> {
    const [options, handler] = typeof first === 'function' ? [{}, first] : [first, second as RecordHandler<K, V>]
    check('consumer.run', RUN_OPTIONS, options)
    check('consumer.run', HANDLER, { handler })
    this.begin('run', options.deadLetter)
    this.ending.follow(options.signal)
    const { cluster, reading, decoder, stopped: signal, fail, rethrow: close } = this
    await runHandler({ cluster, group: this.rules.group, reading, decoder, signal, fail, close }, options, handler)
  }

  /**
   * This member's lag in each assigned partition, taken from its fetch responses. A broker is queried only for partitions that are not currently
   * being fetched. Rejects with `KafkaError` or `TimeoutError` if it does not respond.
   */
  async lag(): Promise<readonly ConsumerLag[]> {
    const { committedOnly, maxWaitMs } = this.rules
    const rules = { pool: this.requests, committedOnly, maxWaitMs, signal: this.stopped }
    return currentLag(this.cluster, this.reading.all, rules)
  }

  /**
   * Reads, processes and writes exactly once: calls the handler for each batch in a transaction of the producer, which also commits the batch's
   * offsets. Buffered batches share a transaction. When a transaction is aborted because of a retriable error or a rebalance, its records are redelivered. When the handler fails, the
   * transaction is aborted, the consumer closes, and the error is thrown.
   */
  async runInTransactions<OutK, OutV>(
    producer: Producer<OutK, OutV>,
    handler: TransactionHandler<K, V, OutK, OutV>,
  ): Promise<void> {
    check('consumer.runInTransactions', HANDLER, { handler })
    this.begin('transactions')
    const { progress, loop, stopped: signal } = this
    const { world, tracing } = this.cluster.options
    const traced: typeof handler =
      tracing === null ? handler : (...args) => tracing.process(this.rules.group, args[0], () => handler(...args))
    await handleInTransactions({ world, loop, progress, signal, closed: this.leaving.signal }, producer, traced)
  }

  /** For `commitOffsets` of a transaction. */
  get progress(): GroupProgress {
    if (this.mode === 'run')
      throw refusal(
        'A transaction cannot commit the offsets of consumer.run, because a record counts as handled only after its handler.',
        'Use consumer.runInTransactions, or a for await loop.',
      )
    if (this.rules.commit === 'manual') return this.handledInTransaction
    throw refusal(
      'This consumer commits its offsets automatically, not in transactions.',
      "Create it with commit: 'manual', or use consumer.runInTransactions.",
    )
  }

  /**
   * Commits all handled records, and the one that the loop is currently handling, unless a callback such as `onRevoke` is running. With `offsets` it commits those instead, for applications with
   * `commit: 'manual'` that store records later. Offsets of lost partitions are skipped. If a partition was assigned to this member again, so are offsets below
   * the one at which it resumed, because other members have consumed past them; `seek` allows them. So are offsets from before a loss that it has not reached again.
   * With `runInTransactions`, a call without offsets does nothing.
   */
  async commit(offsets?: readonly NewOffset[]): Promise<void> {
    const { reading, committer } = this
    if (offsets === undefined) {
      // Each transaction commits its own offsets, and the open one may still be aborted.
      if (this.mode === 'transactions') return
      // The commit must fail if the group has already assigned the partition of the current record to another member.
      const current = this.calling === 0 ? this.passCurrent() : []
      return committer.commit([...new Set([...reading.all, ...current])])
    }
    check('consumer.commit', NEW_OFFSETS, offsets)
    const given = offsets.flatMap((offset) => {
      const owner = reading.find(offset)
      return owner === undefined ? [] : [[owner, { ...offset }] as const]
    })
    // The application may have just been notified of the partitions.
    const isKnown = (): boolean => !given.some(([owner]) => isStarting(owner))
    if (!isKnown()) await reading.until(isKnown)
    const isOwn = ([owner, { offset }]: (typeof given)[number]): boolean =>
      owner.isHeld && owner.lease.terms.search !== 'committed' && !owner.isStale(offset)
    return committer.commitOffsets(given.filter(isOwn))
  }

  /** Seeks to another position and resolves with the offset. Rejects with `KafkaError` if the partition is not assigned to this member. */
  async seek(place: TopicPartition, to: StartPosition): Promise<number> {
    check('consumer.seek', PARTITION, place)
    check('consumer.seek', START_POSITION, to)
    return this.reading.seek(place, to)
  }

  /** Stops delivering records of a partition until `resume`; it stays assigned to this member. */
  pause(place: TopicPartition): void {
    if (!this.reading.isClosed) this.reading.assigned(place).isPaused = true
    this.reading.changed()
  }

  /** Does nothing if this member no longer owns the partition, because it is often called from a timer. */
  resume(place: TopicPartition): void {
    check('consumer.resume', PARTITION, place)
    const owner = this.reading.find(place)
    if (owner !== undefined) owner.isPaused = false
    this.reading.changed()
  }

  /**
   * Stops delivering records, waits for those in progress, commits them and leaves the group. Never rejects, and resolves after `timeoutMs`
   * (30 s) at the latest. In a `for await` loop use `break` instead: awaited there, it would wait for the loop itself.
   */
  close(options: CloseOptions = {}): Promise<void> {
    return this.ending.close(validOrDefaults('consumer.close', CLOSE_OPTIONS, options).timeoutMs)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  private begin(mode: Mode, deadLetter?: string): void {
    if (this.mode !== null)
      throw refusal('This consumer has already been started.', 'Create another consumer of the same group.')
    this.mode = mode
    if (mode === 'transactions') this.rules.commit = 'manual'
    if (this.stopped.aborted) return
    this.join(deadLetter).catch((error: unknown) => {
      if (!this.stopped.aborted) this.fail(error)
    })
    if (this.rules.from === 'latest') void this.partitions.commitStarts()
    if (this.rules.commit === 'handled') void this.commitRegularly()
    const { committedOnly, maxWaitMs } = this.rules
    const lagOptions = { pool: this.fetches, committedOnly, maxWaitMs, signal: this.stopped }
    void followLag(this.cluster, () => this.reading.all, lagOptions)
  }

  private async join(deadLetter?: string): Promise<void> {
    // A consumer that read its own dead letters would write each of them again, until the disks are full.
    const subscribed = new SubscribedTopics(this.cluster, this.rules.topics, (topic) => topic === deadLetter)
    await subscribed.checkAccess(this.rules.group, this.stopped)
    const topics = await subscribed.names()
    await this.beginning.look(topics, this.stopped)
    await this.member.join(topics)
    await subscribed.follow(topics, this.stopped, (names) => this.member.subscribe(names))
  }

  /** Continues while the consumer closes, because a handler may hang until the close timeout. */
  private async commitRegularly(): Promise<void> {
    const signal = closingSignal(this.leaving, this.cluster.signal)
    for (;;) {
      await sleep(this.cluster.world, this.rules.commitIntervalMs, signal)
      if (signal.aborted) return
      await this.committer.commit(this.reading.all).catch((error: unknown) => {
        if (!mayContinue(error) && !this.stopped.aborted) this.fail(error)
      })
    }
  }

  /** Marks the loop's current record as handled, for a commit from inside the loop. Returns its partition, if there is one. */
  private passCurrent(): readonly Ownership[] {
    const { current } = this.loop
    if (current !== null) this.reading.pass(current)
    return current === null ? [] : [current.lease.owner]
  }

  private readonly fail = (error: unknown): void => this.ending.fail(error)
  private readonly rethrow = (): Promise<void> => this.ending.closeAndRethrow()
  private readonly knownLag = (): readonly MemberLag[] =>
    knownLag(this.reading.all).map((lag) => ({ group: this.rules.group, ...lag }))

  /** An error in a callback stops the consumer, as does a later rejection of an async callback. */
  private async call(callback: () => unknown): Promise<void> {
    this.calling++
    try {
      const result = callback()
      if (result !== undefined) await Promise.resolve(result)
    } catch (error) {
      this.fail(error)
    }
    this.calling--
  }

  private rebalanced(change: PartitionsChange): void {
    const { memberId, epoch: generation } = this.member.committer
    const event = { ...change, memberId, generation }
    this.cluster.options.telemetry.rebalanced({ group: this.rules.group, ...event })
    void this.call(() => this.options.onRebalance?.(event))
  }

  /** The offsets of the deleted topic do not apply to the new one. */
  private recreated(owner: Ownership): void {
    const { topic, partition } = owner
    owner.committed = -1
    owner.unsettled = null
    owner.mustCommitStart = this.rules.from === 'latest'
    void this.call(() => this.options.onRecreated?.({ topic, partition }))
  }

  private closed(): void {
    this.leaving.abort()
    this.reading.close()
    for (const pool of [this.fetches, this.requests, this.joins]) pool.close()
    this.cluster.options.telemetry.lags.delete(this.knownLag)
    this.whenClosed()
  }

  private async finishAndLeave(late: AbortSignal): Promise<void> {
    await this.partitions.handOver(this.reading.all)
    if (this.ending.hasDeadline && this.rules.commit === 'handled')
      await this.committer.commitUntil(late, this.reading.all)
    if (!late.aborted) this.member.handedOver()
    this.leaving.abort()
    // A JoinGroup that waits for the other members is aborted.
    this.joins.close()
    await this.member.leave()
  }
}

function refusal(problem: string, fix: string): MillraceError {
  return new MillraceError('REQUEST_REFUSED', problem, { fix })
}
