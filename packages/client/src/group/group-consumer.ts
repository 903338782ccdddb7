import { ErrorCode, MillraceError } from '@millrace/base'
import { CLOSE_OPTIONS, type CloseOptions, closingSignal } from '../closing.ts'
import { type Cluster, needsCluster } from '../cluster/cluster.ts'
import { NEW_OFFSETS, type NewOffset } from '../cluster/committed-offsets.ts'
import { ConnectionPool } from '../cluster/connection-pool.ts'
import { Coordinators } from '../cluster/coordinators.ts'
import { START_POSITION, startOffsets, type StartPosition } from '../cluster/list-offsets.ts'
import { RecordPreparation } from '../consumer/record-preparation.ts'
import { KafkaError, mayGoOn } from '../errors.ts'
import { check, HANDLER, validOrDefaults } from '../options.ts'
import type { Producer } from '../producer/producer.ts'
import type { GroupProgress } from '../producer/transactions/transaction.ts'
import { RecordDecoder } from '../records/decoder.ts'
import type { ConsumedRecord } from '../records/record.ts'
import { PARTITION, type TopicPartition } from '../records/topic-partition.ts'
import type { ConsumerLag, MemberLag } from '../telemetry/metrics.ts'
import type { RebalanceEvent } from '../telemetry/telemetry.ts'
import { sleep } from '../world.ts'
import { Ending } from './ending.ts'
import { GroupReading } from './group-reading.ts'
import { RUN_OPTIONS, type RunOptions } from './handling/options.ts'
import type { RecordHandler } from './handling/parallel-handling.ts'
import { type LoopPlace, RecordLoop } from './handling/record-loop.ts'
import { runHandler } from './handling/run-handler.ts'
import { handleInTransactions, type TransactionHandler, TransactionProgress } from './handling/transaction-progress.ts'
import { Member } from './membership/member.ts'
import type { PartitionsChange } from './membership/membership.ts'
import { SubscribedTopics } from './membership/subscribed-topics.ts'
import { Commits } from './offsets/commits.ts'
import { GroupBeginning } from './offsets/group-beginning.ts'
import { GroupOffsets } from './offsets/group-offsets.ts'
import { currentLag, knownLag } from './offsets/lag.ts'
import { type GroupConsumerOptions, type GroupRules, groupRules } from './options.ts'
import { type OwnedBatch, type OwnedPartition, OwnedPartitions } from './owned-partitions.ts'

/**
 * Reads topics as a member of a group, which shares the partitions among its members. Iterate it (`for await`), or give `run` a handler; once. A
 * record counts as handled when the loop asks for the next one, or when the handler's promise resolves. Only handled records are committed, so a
 * record may come again after a crash, and none is lost. Membership does not depend on how long a record takes.
 */
export class GroupConsumer<K = Uint8Array, V = Uint8Array>
  implements AsyncIterable<ConsumedRecord<K, V>>, AsyncDisposable
{
  private readonly cluster: Cluster
  private readonly rules: GroupRules
  private readonly fetches: ConnectionPool
  /** Heartbeats and commits. */
  private readonly requests: ConnectionPool
  /** Requests that wait for the other members of a classic group. */
  private readonly joins: ConnectionPool
  private readonly ending: Ending
  private readonly stopped: AbortSignal
  private readonly leaving = new AbortController()
  private readonly partitions: OwnedPartitions
  private readonly member: Member
  private readonly beginning: GroupBeginning
  private readonly commits: Commits
  private readonly reading: GroupReading
  private readonly topics: SubscribedTopics
  private readonly decoder: RecordDecoder<K, V>
  private readonly preparation: RecordPreparation
  /** Shared by the `for await` loop and `run`. */
  private readonly loopPlace: LoopPlace<K, V>
  private readonly loop: RecordLoop<K, V>
  private readonly handledInTransaction: TransactionProgress
  private readonly onRebalance: (event: RebalanceEvent) => unknown
  private readonly whenClosed: () => void
  private isUsed = false

  constructor(cluster: Cluster, options: GroupConsumerOptions<K, V>, whenClosed: () => void = () => undefined) {
    needsCluster(cluster, 'client.consumer({ group, topics })')
    this.cluster = cluster
    this.rules = groupRules(options)
    this.onRebalance = options.onRebalance ?? (() => undefined)
    this.whenClosed = whenClosed
    this.fetches = new ConnectionPool(cluster.options)
    this.requests = new ConnectionPool(cluster.options)
    this.joins = new ConnectionPool(cluster.options)
    this.ending = new Ending(cluster, {
      finish: (late) => this.finishAndLeave(late),
      abandon: () => {
        for (const { abandoned } of this.partitions.all) abandoned.abort()
      },
      closed: () => this.closed(),
    })
    this.stopped = this.ending.stopped
    const fail = (error: unknown): void => this.ending.fail(error)
    const coordinators = new Coordinators(cluster, this.requests)
    const fetching = { cluster, pool: this.fetches, signal: this.stopped }
    this.partitions = new OwnedPartitions({ ...fetching, onRecreated: options.onRecreated }, this.rules)
    const signal = closingSignal(this.leaving, cluster.signal)
    const reading = {
      start: (partitions: readonly TopicPartition[]) => this.reading.start(partitions),
      stop: (partitions: readonly TopicPartition[]) => this.reading.stop(partitions),
      drop: (partitions: readonly TopicPartition[]) => this.reading.drop(partitions),
    }
    const place = { cluster, coordinators, waitingPool: this.joins, signal, fail }
    this.member = new Member({ ...place, reading, onRebalance: (change) => this.rebalanced(change) }, this.rules)
    const { telemetry } = cluster.options
    const offsets = new GroupOffsets(cluster, this.rules.group, coordinators)
    const beginning = new GroupBeginning(cluster, offsets, this.rules.from)
    this.beginning = beginning
    this.commits = new Commits(cluster.world, { offsets, beginning }, this.member)
    this.reading = new GroupReading(fetching, this.rules, {
      partitions: this.partitions,
      offsets,
      beginning,
      commits: this.commits,
      revoking: async (partitions) => options.onRevoke?.(partitions),
      fail,
    })
    this.topics = new SubscribedTopics(cluster, this.rules.topics)
    this.decoder = new RecordDecoder(options, cluster.retryRules(this.stopped))
    this.preparation = new RecordPreparation(cluster, this.decoder)
    this.loopPlace = {
      decoder: this.decoder,
      counts: telemetry.counts,
      signal: this.stopped,
      doubt: () => this.member.doubt,
      next: () => this.nextBatch(),
      ended: () => this.reading.changed(),
      fail,
      close: () => this.ending.closeAndRethrow(),
    }
    this.loop = new RecordLoop(this.loopPlace)
    const { partitions, loop } = this
    const { group } = this.rules
    this.handledInTransaction = new TransactionProgress({
      group,
      partitions,
      loop,
      beginning,
      committer: () => this.member.committer,
    })
    this.ending.follow(options.signal)
    telemetry.lags.add(this.knownLag)
  }

  /** The partitions that this member has now. */
  get assignment(): readonly TopicPartition[] {
    return this.member.owned
  }

  /**
   * Null as long as this member certainly has its partitions. When the process has stood still for long, for example in a suspended machine, a promise that resolves
   * when the coordinator has answered again, or the consumer is closed. Partitions that may be lost are told to `onRebalance` before. No records are handed out meanwhile; a program that keeps
   * records and writes them later should wait, too.
   */
  get doubt(): Promise<void> | null {
    return this.member.doubt
  }

  [Symbol.asyncIterator](): AsyncIterator<ConsumedRecord<K, V>, undefined> {
    this.begin()
    return this.loop.records()
  }

  /** The same records a batch of one partition at a time: cheaper where there are many. A batch is handled when the loop asks for the next one. */
  batches(): AsyncIterable<readonly ConsumedRecord<K, V>[]> {
    return {
      [Symbol.asyncIterator]: () => {
        this.begin()
        return this.loop.batches()
      },
    }
  }

  /**
   * Calls the handler for each record, several at a time if asked to, until the consumer is closed. A record whose handler fails is tried again with
   * `retry`, then put into the `deadLetter` topic. Without these the other records under way are finished and committed, the consumer closes, and
   * `run` rejects with the error.
   */
  async run(options: RunOptions, handler: RecordHandler<K, V>): Promise<void>
  async run(handler: RecordHandler<K, V>): Promise<void>
  async run(first: RunOptions | RecordHandler<K, V>, second?: RecordHandler<K, V>): Promise<void> {
    const [options, handler] = typeof first === 'function' ? [{}, first] : [first, second as RecordHandler<K, V>]
    check('consumer.run', RUN_OPTIONS, options)
    check('consumer.run', HANDLER, { handler })
    this.begin()
    this.ending.follow(options.signal)
    const { cluster, partitions, loopPlace } = this
    const { group, prefetchBytes: aheadBytes } = this.rules
    const hold = (partition: OwnedPartition, isHeld: boolean): void => partitions.hold(partition, isHeld)
    await runHandler({ ...loopPlace, cluster, group, aheadBytes, hold }, options, handler)
  }

  /**
   * How far this member is behind in each partition that it reads. The answers to its fetches tell that; only for partitions from which nothing is
   * fetched now a broker is asked. Rejects with `KafkaError` or `TimeoutError` when it does not answer.
   */
  async lag(): Promise<readonly ConsumerLag[]> {
    const { committedOnly, maxWaitMs } = this.rules
    const rules = { pool: this.requests, committedOnly, maxWaitMs, signal: this.stopped }
    return currentLag(this.cluster, this.partitions.all, rules)
  }

  /**
   * Reads, processes and writes exactly once: calls the handler for each batch in a transaction of the producer, which also commits the batch's
   * offsets. When a transaction is aborted because of a temporary error or a rebalance, its records come again. When the handler fails, the
   * transaction is aborted, the consumer closes, and the error is thrown.
   */
  async runInTransactions<OutK, OutV>(
    producer: Producer<OutK, OutV>,
    handler: TransactionHandler<K, V, OutK, OutV>,
  ): Promise<void> {
    check('consumer.runInTransactions', HANDLER, { handler })
    this.rules.commit = 'manual'
    const { progress, stopped: signal } = this
    const { world } = this.cluster
    const signalOf = (place: TopicPartition): AbortSignal =>
      this.partitions.find(place)?.abandoned.signal ?? AbortSignal.abort()
    await handleInTransactions({ world, batches: this.batches(), progress, signal, signalOf }, producer, handler)
  }

  /** For `commitOffsets` of a transaction. */
  get progress(): GroupProgress {
    if (this.rules.commit === 'manual') return this.handledInTransaction
    throw new MillraceError('REQUEST_REFUSED', 'This consumer commits its offsets by itself, not in transactions.', {
      fix: "Create it with commit: 'manual', or use consumer.runInTransactions.",
    })
  }

  /**
   * Commits all records that were handled, and the one that the loop is handling now. With `offsets` it commits these instead, for a program with
   * `commit: 'manual'` that stores records later. Those of partitions that the member has lost are left out. When it has a partition again, so are those below
   * the offset at which it began anew, because others have read on; `seek` allows them.
   */
  async commit(offsets?: readonly NewOffset[]): Promise<void> {
    if (offsets !== undefined) {
      check('consumer.commit', NEW_OFFSETS, offsets)
      return this.reading.commitOffsets(offsets, this.leaving.signal)
    }
    const current = this.loop.passCurrent()
    // The commit must fail if the group has already given this partition to another member.
    const lost = current?.lost === true ? [current] : []
    await this.commits.commit([...this.partitions.all, ...lost], this.stopped)
  }

  /** Goes on at another place and resolves with the offset. Rejects with `KafkaError` when this member does not have the partition. */
  async seek(place: TopicPartition, to: StartPosition): Promise<number> {
    check('consumer.seek', PARTITION, place)
    check('consumer.seek', START_POSITION, to)
    const { committedOnly } = this.rules
    const rules = { pool: this.fetches, committedOnly, signal: this.stopped }
    const [offset] = (await startOffsets(this.cluster, [{ ...place, from: to }], rules)) as [number]
    this.change(place, (partition) => {
      this.loop.drop(partition)
      this.partitions.seek(partition, offset)
    })
    return offset
  }

  /** Hands out no records of a partition until `resume`; this member keeps it. */
  pause(place: TopicPartition): void {
    this.change(place, (partition) => this.partitions.pause(partition, true))
  }

  resume(place: TopicPartition): void {
    this.change(place, (partition) => this.partitions.pause(partition, false))
  }

  /**
   * Hands out no more records, waits for those that are being handled, commits them and leaves the group. Never rejects, and ends after `timeoutMs`
   * (30 s) at the latest. In a `for await` loop use `break` instead: awaited there, it would wait for the loop itself.
   */
  close(options: CloseOptions = {}): Promise<void> {
    return this.ending.close(validOrDefaults('consumer.close', CLOSE_OPTIONS, options).timeoutMs)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  private begin(): void {
    if (this.isUsed)
      throw new MillraceError('REQUEST_REFUSED', 'This consumer is being read already, or was.', {
        fix: 'Create another consumer of the same group.',
      })
    this.isUsed = true
    if (this.stopped.aborted) return
    void this.ending.unlessStopped(() => this.join())
    if (this.rules.commit === 'handled') void this.commitRegularly()
  }

  private async join(): Promise<void> {
    const topics = await this.topics.names()
    await this.beginning.look(topics, this.stopped)
    await this.member.join(topics)
    await this.topics.follow(topics, this.stopped, (names) => this.member.subscribe(names))
  }

  private async commitRegularly(): Promise<void> {
    const { commitIntervalMs } = this.rules
    while (!this.stopped.aborted) {
      await sleep(this.cluster.world, commitIntervalMs, this.stopped)
      if (this.stopped.aborted) return
      await this.commits.commit(this.partitions.all, this.stopped).catch((error: Error) => {
        if (!mayGoOn(error) && !this.stopped.aborted) this.ending.fail(error)
      })
    }
  }

  /** The next batch whose formats have what they need; null when the consumer has ended. */
  private async nextBatch(): Promise<OwnedBatch | null> {
    for (;;) {
      const batch = await this.ending.unlessStopped(() => this.partitions.next())
      if (batch === null || this.stopped.aborted) return null
      const preparing = this.preparation.delayMs(batch.partition.position, batch.records)
      const delayMs = typeof preparing === 'number' ? preparing : await this.ending.unlessStopped(() => preparing)
      if (this.stopped.aborted) return null
      if (delayMs === 0) {
        this.cluster.options.telemetry.counts.recordsRead += batch.records.length
        return batch
      }
      this.partitions.readAgain(batch, delayMs ?? 0)
    }
  }

  private change(place: TopicPartition, act: (partition: OwnedPartition) => void): void {
    if (this.reading.whenStarted(place, act)) return
    const what = `partition ${place.partition} of topic ${place.topic}`
    throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, what, 'it is not assigned to this consumer')
  }

  private readonly knownLag = (): readonly MemberLag[] =>
    knownLag(this.partitions.all).map((lag) => ({ group: this.rules.group, ...lag }))

  /** An error of the program ends the consumer, also one that comes later, from an async function. */
  private rebalanced(change: PartitionsChange): void {
    const { memberId, epoch: generation } = this.member.committer
    const event = { ...change, memberId, generation }
    this.cluster.options.telemetry.rebalanced({ group: this.rules.group, ...event })
    const telling = async (): Promise<unknown> => this.onRebalance(event)
    void telling().catch((error: unknown) => this.ending.fail(error))
  }

  private closed(): void {
    this.leaving.abort()
    for (const pool of [this.fetches, this.requests, this.joins]) pool.close()
    this.cluster.options.telemetry.lags.delete(this.knownLag)
    this.whenClosed()
  }

  private async finishAndLeave(late: AbortSignal): Promise<void> {
    await this.reading.handled(this.partitions.all)
    if (this.rules.commit === 'handled') await this.commits.commit(this.partitions.all, late).catch(() => undefined)
    await this.reading.revoked(this.partitions.all)
    await this.commits.ended()
    if (!late.aborted) this.member.handedOver()
    this.leaving.abort()
    // A JoinGroup that waits for the other members is broken off.
    this.joins.close()
    await this.member.leave()
  }
}
