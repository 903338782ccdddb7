import { AsyncLocalStorage } from 'node:async_hooks'
import { ErrorCode, MAX_TIMER_MS, partitionKey } from '@millrace/base'
import type {
  FetchEvent,
  GroupConsumer,
  Health,
  MembershipEvent,
  PartitionBatch,
  SkippedOffsets,
  TopicPartition,
} from '@millrace/client'
import { type FailedRecords, failedRecords, internalsOf, STALL_TIMEOUT_MS } from '@millrace/client/internal'
import { protocolError } from '../error-mapping.ts'
import { numberOption, retryTime } from '../retry.ts'
import type { Session } from '../session.ts'
import type { Offsets, TopicPartitions } from '../types.ts'
import { groupOptions, sessionTimeout } from './arguments.ts'
import { type Assigner, toAssignment, toAssignor } from './assigners.ts'
import { Commits } from './commits.ts'
import { EVENTS } from './events.ts'
import type { FailingMessages } from './failing-messages.ts'
import { crashError, fields, isRebalanceError, mayRestart } from './failures.ts'
import { callHandler, type HandlerDeps } from './handlers.ts'
import { describeBatch } from './messages.ts'
import { PartitionControls } from './partition-controls.ts'
import type { ConsumerConfig, ConsumerRunConfig } from './types.ts'

/**
 * How long the `GROUP_JOIN` event waits for the start offsets, which are unavailable while a partition has no leader.
 */
const POSITIONS_WAIT_MS = 2_000

/** Identifies the handler call in whose async context the current code runs. */
const currentCall = new AsyncLocalStorage<Promise<void>>()

export interface RunnerDeps {
  readonly session: Session
  readonly config: ConsumerConfig
  readonly assigners: readonly Assigner[]
  readonly failing: FailingMessages
  /** The subscribed topics, each with its start position. */
  readonly subscriptions: ReadonlyMap<string, 'earliest' | 'latest'>
}

/** Runs one native group consumer, from `run` or a restart until `stop` or a crash. */
export class Runner {
  readonly consumer: GroupConsumer
  readonly controls: PartitionControls
  /** Resolves after the first `GROUP_JOIN` event. It stays pending if the consumer never joins. */
  readonly joined: Promise<void>
  /** Resolves with the error that has crashed the consumer, or with null after `stop`. */
  readonly ended: Promise<Error | null>
  private readonly deps: RunnerDeps
  private readonly config: ConsumerRunConfig
  private readonly commits: Commits
  private readonly handlerDeps: HandlerDeps
  private readonly firstJoin = Promise.withResolvers<void>()
  /** Resolves when commits no longer have to wait for the first join. */
  private readonly started: Promise<unknown>
  private readonly stopping = Promise.withResolvers<void>()
  /** The running handler calls. Each resolves when it has ended. */
  private readonly calls = new Set<Promise<void>>()
  /** The last error of the handler in each partition that is failing. */
  private readonly handlerErrors = new Map<string, { readonly error: unknown; readonly records: FailedRecords }>()
  private member: { readonly groupId: string; readonly memberId: string; readonly groupGenerationId: number }
  private assignment: readonly TopicPartition[] = []
  /**
   * No batch is delivered until this promise resolves. This ensures that `GROUP_JOIN` is emitted before the first
   * batch, and that a `seek` or `pause` right after `await run()` takes effect in time.
   */
  private announced: Promise<void> = Promise.resolve()
  private joinStartMs: number
  private heartbeatCalls = 0
  private isRebalancing = false
  private isStopping = false
  private isStopRequested = false
  private failure: Error | null = null
  private failedMs: number | null = null

  constructor(deps: RunnerDeps, config: ConsumerRunConfig) {
    const { session } = deps
    const { groupId } = deps.config
    const concurrency = Math.max(
      1,
      Math.floor(numberOption('partitionsConsumedConcurrently', config.partitionsConsumedConcurrently, 1)),
    )
    this.deps = deps
    this.config = config
    this.joinStartMs = session.world.wallMs()
    this.member = { groupId, memberId: '', groupGenerationId: -1 }
    const consumer = this.createConsumer(concurrency)
    const onCommit = (topics: unknown): void => session.emitter.emit(EVENTS.COMMIT_OFFSETS, { ...this.member, topics })
    const commits = new Commits({ session, groupId, consumer, onCommit, fail: this.fail }, config)
    const controls = new PartitionControls({
      consumer,
      commitsSeeks: commits.isAutomatic,
      isRebalancing: () => this.isRebalancing,
      fail: this.fail,
    })
    this.consumer = consumer
    this.commits = commits
    this.controls = controls
    this.handlerDeps = {
      client: session.client,
      group: groupId,
      logger: session.logger,
      commits,
      controls,
      heartbeat: this.heartbeat,
      onError: this.onHandlerError,
      isStopRequested: () => this.isStopRequested,
    }
    this.joined = this.firstJoin.promise
    this.ended = this.run(concurrency)
    this.started = Promise.race([this.joined, this.ended])
  }

  /** After an error, the consumer is live if it will restart, unless its other handlers never end. */
  health(): Health {
    const { session, config } = this.deps
    const stopped = internalsOf(this.consumer).failure
    const failure = this.failure ?? (stopped && session.failure(stopped.error))
    if (failure === null) return this.consumer.health()
    this.failedMs ??= session.world.now()
    const isStalled = session.world.now() - this.failedMs >= STALL_TIMEOUT_MS
    const reason = `group ${config.groupId}: waiting for its handlers after an error: ${fields(failure).message}`
    return { ready: false, live: !isStalled && (this.isStopRequested || mayRestart(failure)), reason }
  }

  paused(): TopicPartitions[] {
    const paused = toAssignment(this.assignment.filter((partition) => this.controls.isPaused(partition)))
    return Object.entries(paused).map(([topic, partitions]) => ({ topic, partitions }))
  }

  async commit(offsets: Offsets): Promise<void> {
    await this.started
    await this.commits.commit(offsets)
  }

  /** Waits for the handlers however long they take, commits and leaves the group. Never rejects. */
  stop(): Promise<void> {
    this.isStopRequested = true
    return this.close()
  }

  /**
   * Waits for a shutdown, which in turn waits for all handlers. A handler that awaits `stop()` or `disconnect()` would
   * thus deadlock.
   *
   * To break the deadlock, this returns early if the calling handler goes a whole session timeout without returning or
   * calling `heartbeat`. Slow handlers are not affected, because KafkaJS requires them to call `heartbeat`.
   */
  async awaitShutdown(shutdown: Promise<void>): Promise<void> {
    const call = currentCall.getStore()
    if (call === undefined) return shutdown
    const { session, config } = this.deps
    for (let seen = -1; seen !== this.heartbeatCalls;) {
      seen = this.heartbeatCalls
      await waitAtMost(this.deps.session, shutdown, sessionTimeout(config))
      if (!this.calls.has(call)) return shutdown
    }
    session.logger.warn('A handler seems to await stop() or disconnect(), which wait for it. Remove that await.', {
      groupId: config.groupId,
    })
    await this.autoCommitOrLog()
  }

  private close(): Promise<void> {
    this.isStopping = true
    this.stopping.resolve()
    return this.consumer.close({ timeoutMs: MAX_TIMER_MS })
  }

  private createConsumer(concurrency: number): GroupConsumer {
    const { session, config, assigners, subscriptions } = this.deps
    const topics = [...subscriptions.keys()]
    const from = (topic: string): 'earliest' | 'latest' => subscriptions.get(topic) ?? 'latest'
    try {
      return session.client.consumer({
        ...groupOptions(config, concurrency),
        topics,
        from,
        // `fromBeginning` says where a new group starts. A group that fell behind must not skip the retained messages.
        onOutOfRange: (topic) => (from(topic) === 'earliest' ? 'earliest' : 'nearest'),
        // Without this commit, a rebalance or crash before a partition's first commit would skip to its new end.
        commitStart: (topic) =>
          (this.commits.isAutomatic || this.config.commitStart !== false) && from(topic) === 'latest',
        assignor: assigners.map((assigner) => toAssignor(assigner, topics, this.fail)),
        onMembership: (event) => this.onMembership(event),
        onFetch: (event) => this.onFetch(event),
        // Rebalancing is eager, so each event assigns or revokes all partitions.
        onRebalance: ({ assigned }) => this.controls.setAssignment(assigned),
        onRevoke: () => this.autoCommitOrLog(),
      })
    } catch (error) {
      throw session.failure(error)
    }
  }

  private async run(concurrency: number): Promise<Error | null> {
    const { members } = this.deps.session.transactionOffsets
    members.set(this.consumer, this.member.groupId)
    try {
      await Promise.race([this.deps.session.connect(), this.stopping.promise])
      await this.consumer.runBatches(
        { concurrency, mark: 'manual', retry: this.retryDelay, onSkipped: this.onSkipped },
        (batch) => this.handle(batch),
      )
    } catch (error) {
      this.fail(error)
    }
    members.delete(this.consumer)
    return this.failure
  }

  /**
   * Crashes the consumer with this error. If the consumer is already stopping, the error is ignored, and the record
   * that failed is redelivered at the next start.
   */
  private readonly fail = (error: unknown, records: FailedRecords | null = null): void => {
    if (!this.isStopping) this.failure = this.deps.session.failure(error ?? new Error(String(error)))
    const commitStart = this.commits.isAutomatic
    if (this.failure !== null) internalsOf(this.consumer).reportFailure(this.failure, records, { commitStart })
    this.failedMs ??= this.deps.session.world.now()
    void this.close()
  }

  /**
   * Implements the `heartbeat()` function that handlers receive. The native client sends heartbeats in the background,
   * so this function only has to yield to the event loop. Applications may call it long after the batch has ended.
   */
  private readonly heartbeat = async (batch: PartitionBatch): Promise<void> => {
    this.heartbeatCalls++
    await batch.yieldIfNeeded()
    if (this.isRebalancing && batch.interruption === 'rebalance') throw protocolError(ErrorCode.REBALANCE_IN_PROGRESS)
  }

  private readonly onHandlerError: HandlerDeps['onError'] = (error, suspects) => {
    const records = failedRecords(suspects)
    if (records !== null) this.handlerErrors.set(partitionKey(records), { error, records })
  }

  private readonly retryDelay = (error: unknown, attempt: number): number | null => {
    const { retry } = this.deps.session
    const crash = crashError(error, retry, attempt - 1)
    if (crash === null) return retryTime(retry, attempt - 1)
    this.fail(crash, [...this.handlerErrors.values()].find((failed) => failed.error === error)?.records)
    return null
  }

  /**
   * Emits the batch start and end events for a range of offsets without messages, such as transaction markers.
   * Applications wait for an event with an `offsetLag` of 0 to know that they have read everything.
   */
  private readonly onSkipped = async (skipped: SkippedOffsets): Promise<void> => {
    const { emitter } = this.deps.session
    const description = describeBatch(skipped)
    await this.announced
    emitter.emit(EVENTS.START_BATCH_PROCESS, description)
    emitter.emit(EVENTS.END_BATCH_PROCESS, { ...description, duration: 0 })
    this.commits.countResolved(skipped, skipped.nextOffset - skipped.firstOffset)
    if (this.commits.isDue) await this.autoCommitOrLog()
  }

  private async handle(batch: PartitionBatch): Promise<void> {
    const { emitter } = this.deps.session
    await this.announced
    if (batch.interruption !== null) return
    if (!this.config.eachMessage && !this.config.eachBatch) return this.consumer.pause(batch)
    const description = describeBatch(batch)
    const startMs = this.deps.session.world.wallMs()
    emitter.emit(EVENTS.START_BATCH_PROCESS, description)
    try {
      await this.call(batch)
      this.deps.failing.forget(batch)
      this.handlerErrors.delete(partitionKey(batch))
      emitter.emit(EVENTS.END_BATCH_PROCESS, { ...description, duration: this.deps.session.world.wallMs() - startMs })
    } catch (error) {
      this.deps.failing.failed(batch, error)
      await this.autoCommitOrLog()
      if (batch.interruption !== 'rebalance' || !isRebalanceError(error)) throw error
      return
    }
    if (this.commits.isAutomatic) await this.commits.commitBatch(batch)
  }

  private async call(batch: PartitionBatch): Promise<void> {
    const { promise: call, resolve: end } = Promise.withResolvers<void>()
    this.calls.add(call)
    try {
      await currentCall.run(call, callHandler, this.handlerDeps, batch, this.config)
    } finally {
      this.calls.delete(call)
      end()
    }
  }

  private async autoCommitOrLog(): Promise<void> {
    if (!this.commits.isAutomatic) return
    await this.commits.commitResolved().catch((error: unknown) => {
      const details = { ...this.member, error: fields(error).message }
      this.deps.session.logger.warn('Failed to commit offsets, so handled messages may be delivered again', details)
    })
  }

  private onMembership(event: MembershipEvent): void {
    const { session, subscriptions } = this.deps
    const { groupId } = this.member
    const { memberId } = event
    this.member = { groupId, memberId, groupGenerationId: event.generation }
    if (event.type === 'heartbeat') session.emitter.emit(EVENTS.HEARTBEAT, { ...this.member })
    else if (event.type === 'joined') {
      this.isRebalancing = false
      session.transactionOffsets.forget(groupId)
      this.assignment = event.assignment.filter(({ topic }) => subscriptions.has(topic))
      if (this.assignment.length < event.assignment.length) this.reportUnsubscribed(event.assignment)
      this.announce(() => this.announceJoin(event))
    } else {
      this.isRebalancing = true
      this.joinStartMs = this.deps.session.world.wallMs()
      // Programs match on the words "The group is rebalancing".
      session.logger.warn('The group is rebalancing', { groupId, memberId })
      this.announce(async () => {
        // Emit REBALANCING only after the running handlers have finished. Applications discard their buffered messages
        // on this event, and a handler that was still running could then commit an offset past the discarded messages.
        await Promise.all(this.calls)
        session.emitter.emit(EVENTS.REBALANCING, { groupId, memberId })
      })
    }
  }

  /** Keeps `GROUP_JOIN` and `REBALANCING` in order. */
  private announce(emit: () => Promise<void> | void): void {
    this.announced = this.announced.then(emit).catch(this.fail)
  }

  private async announceJoin({ memberId, leaderId, assignor }: MembershipEvent & { type: 'joined' }): Promise<void> {
    const { emitter, logger } = this.deps.session
    const payload = {
      groupId: this.member.groupId,
      memberId,
      leaderId,
      isLeader: memberId === leaderId,
      memberAssignment: toAssignment(this.assignment),
      groupProtocol: assignor,
      duration: this.deps.session.world.wallMs() - this.joinStartMs,
    }
    // Emit `GROUP_JOIN` only once the start offsets are known. Request-reply applications produce a request right after
    // this event. Without `fromBeginning`, the consumer would miss a reply that was written before it looked up the log
    // end.
    await waitAtMost(this.deps.session, this.consumer.positionsKnown(), POSITIONS_WAIT_MS)
    if (this.isStopping) return
    emitter.emit(EVENTS.GROUP_JOIN, payload)
    // Programs match on the words "Consumer has joined the group".
    logger.info('Consumer has joined the group', payload)
    this.firstJoin.resolve()
    await this.deps.session.nextTurn()
  }

  private reportUnsubscribed(assignment: readonly TopicPartition[]): void {
    const { session, subscriptions } = this.deps
    const { groupId, memberId, groupGenerationId: generationId } = this.member
    const assignedTopics = Object.keys(toAssignment(assignment))
    const topicsSubscribed = [...subscriptions.keys()]
    const topicsNotSubscribed = assignedTopics.filter((topic) => !subscriptions.has(topic))
    const payload = { groupId, generationId, memberId, assignedTopics, topicsSubscribed, topicsNotSubscribed }
    session.emitter.emit(EVENTS.RECEIVED_UNSUBSCRIBED_TOPICS, payload)
    session.logger.warn('The assignment has topics that this consumer did not subscribe to', payload)
  }

  private onFetch(event: FetchEvent): void {
    const { emitter } = this.deps.session
    // As in KafkaJS, the node ID is a string despite its declared type.
    const nodeId = String(event.broker)
    if (event.type === 'request') emitter.emit(EVENTS.FETCH_START, { nodeId })
    else
      emitter.emit(EVENTS.FETCH, { nodeId, numberOfBatches: event.partitions, duration: Math.round(event.durationMs) })
  }
}

async function waitAtMost({ world }: Session, promise: Promise<void>, ms: number): Promise<void> {
  const late = Promise.withResolvers<void>()
  const timer = world.after(ms, late.resolve)
  await Promise.race([promise, late.promise]).finally(() => timer.cancel())
}
