import { ErrorCode, partitionKey, timerMs } from '@millrace/base'
import type { Cluster } from '../cluster/cluster.ts'
import type { ConnectionPool } from '../cluster/connection-pool.ts'
import { startOffsets, type StartPosition } from '../cluster/list-offsets.ts'
import { KafkaError } from '../errors.ts'
import { type FailedRecords, failedRecords } from '../records/failed-records.ts'
import type { RecordDecoder } from '../records/decoder.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import type { ClientTimer } from '../world.ts'
import type { FetchSettings } from './fetch-requests.ts'
import { Fetcher } from './fetcher.ts'
import { type Cursor, OwnedPartition, type FetchRange } from './cursor.ts'
import { RecordPreparation } from './record-preparation.ts'
import { Scheduler, type Task } from './scheduler.ts'

/** What a fetch loop shares with its consumer. */
interface FetchLoopDeps {
  readonly cluster: Cluster
  readonly pool: ConnectionPool
  readonly decoder: Pick<RecordDecoder<unknown, unknown>, 'prepare' | 'hasLoaded'>
  /** Aborted when the consumer begins to close. */
  readonly signal: AbortSignal
  /** Closes the consumer. */
  readonly fail: (error: unknown, records?: FailedRecords | null) => void
  /** The hooks of the consumer group, or null for a consumer without a group. */
  readonly group: {
    /**
     * Returns null if the group session is known to be valid. Otherwise returns a promise that resolves once the
     * coordinator has confirmed the session.
     */
    awaitConfirmation(wallMs: number): Promise<void> | null
    /** Called when a topic was recreated, once `owner` has a cursor for the new topic. */
    recreated(owner: OwnedPartition): void
  } | null
}

/** Records are dispatched for this long before yielding to the event loop, for heartbeats, commits and fetches. */
const SLICE_MS = 20
/**
 * Throttles fetch planning, which is expensive because it visits every partition. After records are handled, the next
 * planning pass is delayed by `partitions / PLANNED_PER_MS` milliseconds.
 */
const PLANNED_PER_MS = 100

/**
 * Moves a consumer's records from the brokers to the application. The `Scheduler` decides what to fetch and dispatch,
 * but has no timers and does no I/O. This class tells it the time and carries out its decisions.
 */
export class FetchLoop {
  readonly scheduler: Scheduler
  readonly settings: FetchSettings
  /** A copy of `signal.aborted`, which is too slow to read for every record. */
  isStopped = false
  isClosed = false
  private readonly deps: FetchLoopDeps
  private readonly fetcher: Fetcher
  private readonly owners = new Map<string, OwnedPartition>()
  /** Whether the last `take` has decoded a batch. */
  private hasDecoded = false
  private listeners: (() => void)[] = []
  private timer: ClientTimer | null = null
  /**
   * The work scheduled for the next event loop turn. If `plans` is set, that turn plans fetches. If `notifies` is set,
   * it wakes the application.
   */
  private turn: { readonly timer: ClientTimer; readonly sinceMs: number; plans: boolean; notifies: boolean } | null =
    null
  private confirmation: Promise<void> | null = null
  private plannedMs = 0

  constructor(deps: FetchLoopDeps, settings: FetchSettings) {
    const { cluster, pool, decoder, signal, fail, group } = deps
    this.deps = deps
    this.settings = settings
    const changed = (): void => this.changed()
    const preparation = new RecordPreparation({ cluster, decoder, signal, fail, changed }, settings.giveUpAfterMs)
    this.scheduler = new Scheduler(
      settings.prefetchBytes,
      (cursor, records) => {
        this.hasDecoded = true
        preparation.begin(cursor, records)
      },
      settings.maxPartitionBytes,
    )
    this.fetcher = new Fetcher({ cluster, pool, signal, group, scheduler: this.scheduler, fetchLoop: this }, settings)
    if (signal.aborted) this.stop()
    else signal.addEventListener('abort', () => this.stop(), { once: true })
    if (!signal.aborted) cluster.options.telemetry.buffers.add(this.scheduler)
  }

  get owned(): readonly OwnedPartition[] {
    return [...this.owners.values()]
  }

  find(topicPartition: TopicPartition): OwnedPartition | undefined {
    return this.owners.get(partitionKey(topicPartition))
  }

  /**
   * Returns the state of an assigned partition, or throws `KafkaError`. A partition that is being revoked still counts
   * as assigned, because a handler that is still running cannot know about the revocation.
   */
  assigned(topicPartition: TopicPartition): OwnedPartition {
    const owner = this.find(topicPartition)
    if (owner !== undefined) return owner
    const what = `partition ${topicPartition.partition} of topic ${topicPartition.topic}`
    throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, what, 'it is not assigned to this consumer')
  }

  add(topicPartition: TopicPartition, range: FetchRange): OwnedPartition {
    const owner = new OwnedPartition(topicPartition, range, this.scheduler.budget)
    if (this.isStopped) owner.state = 'stopped'
    this.owners.set(partitionKey(topicPartition), owner)
    this.changed()
    return owner
  }

  remove(owner: OwnedPartition, state: 'released' | 'lost'): void {
    if (this.find(owner) === owner) this.owners.delete(partitionKey(owner))
    owner.end(state)
    this.changed()
  }

  /**
   * Seeks, and resolves with the new offset. No record of the partition is dispatched meanwhile. The last of several
   * calls wins.
   */
  async seek(topicPartition: TopicPartition, to: StartPosition): Promise<number> {
    const owner = this.assigned(topicPartition)
    if (typeof to === 'object' && 'offset' in to) {
      // The position moves at once, so that no commit can pass the record even if the caller does not await the seek.
      owner.seeking = null
      if (this.scheduler.mode.order !== 'key' || !owner.cursor.queue.rewind(to.offset)) this.moveTo(owner, to.offset)
      this.changed()
      return to.offset
    }
    const seeking = this.resolveOffset(topicPartition, to)
    owner.seeking = seeking
    try {
      const offset = await seeking
      if (owner.seeking !== seeking || !owner.isHeld) return offset
      this.moveTo(owner, offset)
      owner.cursor.startsAtEarliest = to === 'earliest'
      return offset
    } finally {
      if (owner.seeking === seeking) owner.seeking = null
      this.changed()
    }
  }

  /** Discards the unhandled records of a live cursor, so that they are fetched again. */
  refetch({ owner, queue }: Cursor): void {
    owner.replaceCursor({ start: queue.position })
    this.changed()
  }

  /** Starts the next task, or returns null if none is ready. Await `nextChange` before trying again. */
  take(): Task | null {
    const { scheduler } = this
    if (this.isClosed || !this.mayContinue()) return null
    try {
      this.hasDecoded = false
      const task = scheduler.take(this.deps.cluster.world.now())
      // Report a fetch error only when no task is left, because records fetched before the error are still valid.
      if (task === null && this.fetcher.failure !== null) throw this.fetcher.failure
      if (task === null || !this.hasDecoded || !this.isUnconfirmed()) return task
      // The session may have expired, for example in a process pause during decoding, so put the task back.
      this.end(task, 0)
      this.changed()
      return null
    } catch (error) {
      if (!this.isStopped) this.deps.fail(error)
      return null
    }
  }

  /**
   * Whether more records may be dispatched now. False if the group session may have expired, or if it is time to yield
   * to the event loop.
   */
  mayContinue(): boolean {
    const { cluster, group } = this.deps
    // Without a group, there are no heartbeats to yield for. So check the clock only between batches, not for every
    // record.
    if (group === null && this.scheduler.isInBatch) return true
    const wallMs = cluster.world.wallMs()
    const confirmation = group === null ? null : group.awaitConfirmation(wallMs)
    const turn = this.turn ?? this.nextTurn()
    if (confirmation === null && Math.abs(wallMs - turn.sinceMs) < SLICE_MS) return true
    this.scheduler.isStarving = false
    if (confirmation === null) turn.notifies = true
    else if (confirmation !== this.confirmation) void confirmation.then(() => this.changed())
    this.confirmation = confirmation
    return false
  }

  /** See `Scheduler.advance`. */
  advance(task: Task): boolean {
    return this.mayContinue() && this.scheduler.advance(task)
  }

  /** Marks the records of a task as handled, so that they can be committed. */
  markHandled({ cursor, entry }: Task): void {
    cursor.queue.done(entry)
  }

  /** Ends a task. Its unhandled records are dispatched again at `dueMs`, or never if that is null. */
  end(task: Task, dueMs: number | null = null): void {
    this.scheduler.end(task, dueMs, this.deps.cluster.world)
    if (task.cursor.owner.state !== 'reading') this.notify()
  }

  /**
   * Stops the consumer after an application error, unless the task's partition is already lost. Either way, the records
   * are redelivered. `records` are those that may have caused the error.
   */
  failed(task: Task, error: unknown, records = task.entry.records.slice(0, 1)): void {
    if (task.cursor.owner.state !== 'lost') this.deps.fail(error, failedRecords(records))
    this.end(task)
  }

  /** Resolves after the next change. */
  nextChange(): Promise<void> {
    return new Promise((resolve) => void this.listeners.push(resolve))
  }

  /** Resolves when a condition holds, the consumer is closed, or `timeoutMs` has passed. */
  async until(holds: () => boolean, timeoutMs?: number): Promise<void> {
    const deadline = { hasPassed: false }
    const expire = (): void => {
      deadline.hasPassed = true
      this.notify()
    }
    const timer = timeoutMs === undefined ? null : this.deps.cluster.world.after(timerMs(timeoutMs), expire)
    while (!this.isClosed && !deadline.hasPassed && !holds()) await this.nextChange()
    timer?.cancel()
  }

  /** Called after anything that can change what is fetched or dispatched. */
  changed(): void {
    if (this.isClosed) return
    this.nextTurn().plans = true
    this.notify()
  }

  /** Like `changed`, but for a broker's response: sends the next request before the records are handled. */
  responded(): void {
    this.plan()
    this.notify()
  }

  close(): void {
    this.isClosed = true
    this.deps.cluster.options.telemetry.buffers.delete(this.scheduler)
    this.timer?.cancel()
    this.turn?.timer.cancel()
    for (const { cursor } of this.owners.values()) cursor.queue.discard()
    this.notify()
  }

  private moveTo(owner: OwnedPartition, offset: number): void {
    const { topicId, range } = owner.cursor
    // `firstUncommitted` is where the consumer rewinds to if the open transaction aborts. Keep it after a forward seek,
    // so that an abort still redelivers all records of the transaction, including those being handled now.
    if (owner.firstUncommitted !== null && offset <= owner.firstUncommitted.offset) owner.firstUncommitted = null
    owner.replaceCursor({
      topicId:
        range.unresolvedStart === 'committed'
          ? (this.deps.cluster.cachedTopic(owner.topic)?.topicId ?? topicId)
          : topicId,
      start: { offset, epoch: -1 },
      // The end offset may still have to be looked up.
      unresolvedStart: range.unresolvedStart !== null && range.untilEnd ? { offset } : null,
    })
  }

  private async resolveOffset(topicPartition: TopicPartition, from: StartPosition): Promise<number> {
    const { cluster, pool, signal } = this.deps
    const options = { pool, signal, committedOnly: this.settings.committedOnly }
    return (
      await startOffsets(cluster, [{ topic: topicPartition.topic, partition: topicPartition.partition, from }], options)
    )[0] as number
  }

  private isUnconfirmed(): boolean {
    const { cluster, group } = this.deps
    return group !== null && group.awaitConfirmation(cluster.world.wallMs()) !== null
  }

  private nextTurn(): NonNullable<FetchLoop['turn']> {
    const { world } = this.deps.cluster
    this.turn ??= {
      timer: world.afterReading(() => this.onTurn()),
      sinceMs: world.wallMs(),
      plans: false,
      notifies: false,
    }
    return this.turn
  }

  private onTurn(): void {
    const { plans = false, notifies = false } = this.turn ?? {}
    this.turn = null
    this.scheduler.endTurn()
    const waitMs = this.plannedMs + Math.floor(this.owners.size / PLANNED_PER_MS) - this.deps.cluster.world.now()
    if (plans || waitMs <= 0) this.plan()
    else this.schedulePlan(waitMs)
    if (notifies) this.notify()
  }

  private plan(): void {
    if (this.isStopped) return
    const nowMs = this.deps.cluster.world.now()
    const cursors: readonly Cursor[] = Array.from(this.owners.values(), ({ cursor }) => cursor)
    const dueMs = Math.min(this.scheduler.review(cursors, nowMs), this.fetcher.sendFetches(cursors, nowMs))
    this.plannedMs = nowMs
    this.schedulePlan(dueMs - nowMs)
  }

  private schedulePlan(ms: number): void {
    const { world } = this.deps.cluster
    this.timer?.cancel()
    this.timer = ms === Number.POSITIVE_INFINITY ? null : world.after(Math.max(1, ms), () => this.changed())
  }

  private notify(): void {
    const { listeners } = this
    this.listeners = []
    for (const listener of listeners) listener()
  }

  private stop(): void {
    this.isStopped = true
    for (const owner of this.owners.values()) if (owner.state === 'reading') owner.state = 'draining'
    this.notify()
  }
}
