import { errorMessage, exponentialBackoff, type Logger } from '@millrace/base'
import type { Client } from '@millrace/client'
import { type ClientClock, type WaitingRetries, withoutErrorMessage } from '@millrace/client/internal'
import { BlockedRecords } from './blocked-records.ts'
import { Condition } from './condition.ts'
import { Dispatcher } from './dispatcher.ts'
import { StaleIndexError } from './payloads.ts'
import { ScheduleLog } from './schedule-log.ts'

export interface SchedulerDeps {
  readonly client: Client
  /** Its wall clock decides which records are due, and so must never be ahead of the true time. */
  readonly clock: ClientClock
  readonly log: Pick<Logger, 'info' | 'warn'>
  /** Called with the number of records that were just applied to the index. */
  readonly indexed?: (records: number) => void
}

/** The state of the scheduler of one topic. */
export interface ScheduleStatus {
  readonly topic: string
  /** Whether this scheduler delivers. Otherwise it is a standby. */
  readonly isActive: boolean
  /**
   * Whether the initial read of the schedule topic is complete. Until then, `waiting` and `overdueMs` are meaningless.
   */
  readonly isLoaded: boolean
  /** The offset up to which the schedule topic has been read. */
  readonly position: number
  readonly waiting: number
  readonly indexBytes: number
  /** How long the earliest record has been due, including records behind an open transaction. Null if none is due. */
  readonly overdueMs: number | null
  /** Whether any record is due, excluding those behind an open transaction. */
  readonly hasDueRecords: boolean
  /**
   * A summary of a group's waiting retries. It omits the error message of the last failure. Null unless the target is a
   * retry topic and its schedule is loaded.
   */
  readonly retries: WaitingRetries | null
  /** The number of records delivered since the scheduler started. */
  readonly delivered: number
  readonly deadLetters: number
  /** Why the last attempt has failed; null after a success. */
  readonly problem: string | null
}

const BACKOFF = { first: 20, max: 1_000 }
/** This many consecutive failures are normal during a leader or coordinator change, and are not logged. */
const USUAL_FAILURES = 5
/** The longest sleep before due times are rechecked, because the wall clock may jump. */
const MAX_WAIT_MS = 1_000
/**
 * How long a newly active scheduler lets the previous scheduler finish its transaction before fencing it. Fencing
 * aborts the transaction, so `read_uncommitted` consumers would see those records twice.
 */
const HANDOVER_MS = 250
/** A dispatcher is closed after this time without work, because its buffers and connections take most of the memory. */
const DISPATCHER_IDLE_MS = 10_000
const CLOSE_TIMEOUT_MS = 2_000
/** An unloaded index is read again after this time, because compaction or other schedules may have made room. */
const RELOAD_MS = 300_000
const OVERSIZED = 'the schedule does not fit into memory (add memory, or cancel records and wait for compaction)'
const BLOCKED = 'an open transaction blocks the schedule (millrace transaction list)'

/**
 * Delivers the scheduled records of one topic, and retries after every error. A standby delivers nothing, but keeps its
 * index up to date so that it can take over at once.
 */
export class TopicScheduler {
  readonly target: string
  private readonly deps: SchedulerDeps
  private readonly closing: Condition
  private readonly counts = { delivered: 0, deadLetters: 0 }
  private log: ScheduleLog
  private blocked: BlockedRecords | null = null
  private dispatcher: Dispatcher | null = null
  private dispatchedMs = 0
  /** Rotates records without a key through the partitions. It outlives the dispatchers. */
  private turns = 0
  /** When this scheduler may start delivering, on the monotonic clock. Null for a standby. */
  private activeFrom: number | null
  private failure: { readonly message: string; readonly count: number } | null = null
  private isClosed = false
  /** When an unloaded index is read again. Null unless it was unloaded and has not been loaded since. */
  private reloadAtMs: number | null = null

  constructor(deps: SchedulerDeps, target: string, { isActive }: { readonly isActive: boolean }) {
    this.deps = deps
    this.target = target
    this.activeFrom = isActive ? deps.clock.now() : null
    this.closing = new Condition(deps.clock)
    this.log = new ScheduleLog(deps, target)
    void this.run()
  }

  status(): ScheduleStatus {
    const { index, isLoaded, position } = this.log
    const nowMs = this.deps.clock.wallMs()
    const retries = this.log.retries()
    const blockedDueMs = this.blocked?.nextDueMs ?? Infinity
    const overdueMs = nowMs - Math.min(index.nextDueMs, blockedDueMs)
    return {
      topic: this.target,
      isActive: this.activeFrom !== null,
      isLoaded,
      position,
      waiting: index.size,
      indexBytes: index.bytes,
      overdueMs: overdueMs < 0 ? null : overdueMs,
      hasDueRecords: index.nextDueMs <= nowMs,
      retries: retries && withoutErrorMessage(retries),
      ...this.counts,
      problem: this.isUnloaded ? OVERSIZED : (this.failure?.message ?? (blockedDueMs <= nowMs ? BLOCKED : null)),
    }
  }

  /** The number of waiting records. */
  get size(): number {
    return this.log.index.size
  }

  /** The offset up to which the schedule topic has been read. */
  get position(): number {
    return this.log.position
  }

  /** Whether the index was discarded for lack of memory, and has not been loaded since. */
  get isUnloaded(): boolean {
    return this.reloadAtMs !== null
  }

  /** Discards the index to free its memory. Nothing is delivered until a later attempt has loaded all of it. */
  unload(): void {
    const { deps, target: topic, size: records } = this
    if (!this.isUnloaded) deps.log.warn({ topic, records }, `cannot deliver scheduled records: ${OVERSIZED}`)
    this.reloadAtMs = deps.clock.now() + RELOAD_MS
    this.log.end()
    this.log = new ScheduleLog(deps, topic)
    this.blocked = null
  }

  get isLoaded(): boolean {
    return this.log.isLoaded
  }

  /** Whether it holds the buffers and connections for delivery. */
  get hasDispatcher(): boolean {
    return this.dispatcher !== null
  }

  /**
   * Switches between active and standby. If two schedulers are active at once, they fence each other but deliver
   * nothing twice.
   */
  setActive(isActive: boolean): void {
    if (isActive === (this.activeFrom !== null)) return
    this.activeFrom = isActive ? this.deps.clock.now() + HANDOVER_MS : null
    this.log.changes.notify()
  }

  /** Stops the scheduler, giving an open transaction up to two seconds to commit. Never rejects. */
  async close(): Promise<void> {
    this.setActive(false)
    await this.closing.until(() => this.dispatcher === null, CLOSE_TIMEOUT_MS)
    this.isClosed = true
    this.log.end()
    this.closing.notify()
    await this.closeDispatcher()
  }

  /** Runs until the scheduler is closed. Never rejects. */
  private async run(): Promise<void> {
    while (!this.isClosed) {
      const following = this.log.follow(this.deps.indexed).catch((error: unknown) => ({ error }))
      const [failure] = await Promise.all([following, this.serve(this.log)])
      if (failure) await this.failed(failure.error)
      if (this.reloadAtMs !== null)
        await this.closing.until(() => this.isClosed, Math.max(0, this.reloadAtMs - this.deps.clock.now()))
      if (!this.isClosed) this.log = new ScheduleLog(this.deps, this.target)
    }
  }

  /** Delivers the due records of this log while the scheduler is active. Never rejects. */
  private async serve(log: ScheduleLog): Promise<void> {
    const { changes } = log
    await changes.until(() => log.isLoaded || log.hasEnded)
    if (log !== this.log) return
    if (log.isLoaded) this.reloadAtMs = null
    this.blocked = new BlockedRecords(this.deps, log)
    void this.blocked.watch(() => this.activeFrom !== null)
    while (!log.hasEnded)
      try {
        await this.step(log)
      } catch (error) {
        // Discard the dispatcher, because its producer may be fenced.
        await this.closeDispatcher()
        if (error instanceof StaleIndexError) log.end()
        await this.failed(error)
      }
    await this.closeDispatcher()
  }

  /** Delivers some records, or waits until there may be something to do. */
  private async step(log: ScheduleLog): Promise<void> {
    const { client, clock } = this.deps
    const { activeFrom } = this
    const isInterrupted = (): boolean => log.hasEnded || this.activeFrom !== activeFrom
    if (activeFrom === null || activeFrom > clock.now()) {
      await this.closeDispatcher()
      return this.idle(log, isInterrupted, (activeFrom ?? Infinity) - clock.now())
    }
    const { nextDueMs } = log.index
    const nowMs = Math.floor(clock.wallMs())
    if (nextDueMs <= nowMs) {
      this.dispatchedMs = clock.now()
      this.dispatcher ??= new Dispatcher(
        { client, clock, committed: this.committed, nextTurn: () => this.turns++ },
        log,
      )
      return this.dispatcher.deliver(nowMs)
    }
    if (this.dispatcher !== null && nextDueMs - nowMs > MAX_WAIT_MS) {
      if (clock.now() - this.dispatchedMs >= DISPATCHER_IDLE_MS) return this.closeDispatcher()
      this.dispatcher.idle()
    }
    const timeoutMs =
      nextDueMs === Infinity && this.dispatcher === null ? Infinity : Math.min(nextDueMs - nowMs, MAX_WAIT_MS)
    return this.idle(log, () => isInterrupted() || log.index.nextDueMs < nextDueMs, timeoutMs)
  }

  /** Waits while nothing is due. Clears an earlier failure if the log is still readable a moment later. */
  private async idle(log: ScheduleLog, isOver: () => boolean, timeoutMs: number): Promise<void> {
    await log.changes.until(isOver, this.failure === null ? timeoutMs : Math.min(timeoutMs, MAX_WAIT_MS))
    if (!log.hasEnded) this.failure = null
  }

  private readonly committed = ({ delivered, deadLetters }: typeof this.counts): void => {
    const { log } = this.deps
    const topic = this.target
    if ((this.failure?.count ?? 0) > USUAL_FAILURES) log.info({ topic }, 'scheduled records are delivered again')
    if (deadLetters > 0) log.warn({ topic, deadLetters }, 'scheduled records were rejected, and are now dead letters')
    this.failure = null
    this.counts.delivered += delivered
    this.counts.deadLetters += deadLetters
  }

  private async closeDispatcher(): Promise<void> {
    const { dispatcher } = this
    this.dispatcher = null
    this.closing.notify()
    await dispatcher?.close()
  }

  private async failed(error: unknown): Promise<void> {
    const count = (this.failure?.count ?? 0) + 1
    this.failure = { message: errorMessage(error), count }
    // Log a warning roughly once a minute while the failure lasts.
    if (count % 60 === USUAL_FAILURES + 1)
      this.deps.log.warn({ topic: this.target, error }, 'cannot deliver scheduled records; retrying')
    await this.closing.until(() => this.isClosed, exponentialBackoff(BACKOFF, count - 1))
  }
}
