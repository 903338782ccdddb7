import { errorMessage, exponentialBackoff, type Logger } from '@millrace/base'
import type { Client } from '@millrace/client'
import { type WaitingRetries, withoutErrorMessage } from '@millrace/client/internal'
import { BlockedRecords } from './blocked-records.ts'
import { Condition, type SchedulerClock } from './clock.ts'
import { Dispatcher } from './dispatcher.ts'
import { StaleIndexError } from './payloads.ts'
import { ScheduleLog } from './schedule-log.ts'

export interface SchedulerDeps {
  readonly client: Client
  readonly clock: SchedulerClock
  readonly log: Pick<Logger, 'info' | 'warn'>
}

/** The state of the scheduler of one topic. */
export interface ScheduleStatus {
  readonly topic: string
  /** Whether this scheduler delivers. Otherwise it is a standby. */
  readonly isActive: boolean
  /** False while it reads the schedule topic after its start. Until then, `waiting` and `overdueMs` say nothing. */
  readonly isLoaded: boolean
  /** The offset up to which it has read the schedule topic. */
  readonly position: number
  readonly waiting: number
  readonly indexBytes: number
  /** For how long the first record has been due, even behind an open transaction; null if none is. */
  readonly overdueMs: number | null
  /** Whether a record is due that no open transaction hides. */
  readonly hasDueRecords: boolean
  /** The retries of a group, without the error message. Null unless this is the loaded schedule of a retry topic. */
  readonly retries: WaitingRetries | null
  /** Counts since its start. */
  readonly delivered: number
  readonly deadLetters: number
  /** Why the last attempt has failed; null after a success. */
  readonly problem: string | null
}

const BACKOFF = { first: 20, max: 1_000 }
/** A new leader or coordinator makes a few attempts fail. */
const USUAL_FAILURES = 5
/** The wall clock may jump, so no wait for a due time is longer. */
const MAX_WAIT_MS = 1_000
/** The time that a predecessor gets to commit its last transaction. An abort would show `read_uncommitted` consumers its records twice. */
const HANDOVER_MS = 250
const CLOSE_TIMEOUT_MS = 2_000
const BLOCKED = 'an open transaction blocks the schedule (millrace transaction list)'

/** Schedules the records of one topic. As a standby it only keeps its index, so that it can take over at once. It retries after every error. */
export class TopicScheduler {
  private readonly deps: SchedulerDeps
  private readonly target: string
  private readonly closing: Condition
  private readonly counts = { delivered: 0, deadLetters: 0 }
  private log: ScheduleLog
  private blocked: BlockedRecords | null = null
  private dispatcher: Dispatcher | null = null
  /** From when it may deliver, by the monotonic clock; null for a standby. */
  private activeFrom: number | null
  private failure: { readonly message: string; readonly count: number } | null = null
  private isClosed = false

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
    const nowMs = this.deps.clock.reachedMs()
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
      problem: this.failure?.message ?? (blockedDueMs <= nowMs ? BLOCKED : null),
    }
  }

  /** The number of waiting records. */
  get size(): number {
    return this.log.index.size
  }

  /** Two active schedulers of a topic fence each other, but deliver nothing twice. */
  setActive(isActive: boolean): void {
    if (isActive === (this.activeFrom !== null)) return
    this.activeFrom = isActive ? this.deps.clock.now() + HANDOVER_MS : null
    this.log.changes.notify()
  }

  /** Lets an open transaction commit, for up to two seconds. Never rejects. */
  async close(): Promise<void> {
    this.setActive(false)
    await this.closing.until(() => this.dispatcher === null, CLOSE_TIMEOUT_MS)
    this.isClosed = true
    this.log.end()
    this.closing.notify()
    await this.closeDispatcher()
  }

  /** Never rejects. */
  private async run(): Promise<void> {
    while (!this.isClosed) {
      const { log } = this
      const [failure] = await Promise.all([log.follow().catch((error: unknown) => ({ error })), this.serve(log)])
      if (failure) await this.failed(failure.error)
      if (!this.isClosed) this.log = new ScheduleLog(this.deps, this.target)
    }
  }

  /** Never rejects. */
  private async serve(log: ScheduleLog): Promise<void> {
    const { changes } = log
    await changes.until(() => log.isLoaded || log.hasEnded)
    this.blocked = new BlockedRecords(this.deps, log)
    void this.blocked.watch(() => this.activeFrom !== null)
    while (!log.hasEnded)
      try {
        await this.step(log)
      } catch (error) {
        // Its producer may be fenced.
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
    const dispatcher = (this.dispatcher ??= new Dispatcher({ client, clock, committed: this.committed }, log))
    const { nextDueMs } = log.index
    const nowMs = Math.floor(clock.reachedMs())
    if (nextDueMs <= nowMs) return dispatcher.deliver(nowMs)
    if (nextDueMs - nowMs > MAX_WAIT_MS) dispatcher.idle()
    const timeoutMs = nextDueMs === Infinity ? Infinity : Math.min(nextDueMs - nowMs, MAX_WAIT_MS)
    return this.idle(log, () => isInterrupted() || log.index.nextDueMs < nextDueMs, timeoutMs)
  }

  /** A failure is over when there is nothing to deliver, and the log can still be read a moment later. */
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
    // About once a minute while it lasts.
    if (count % 60 === USUAL_FAILURES + 1)
      this.deps.log.warn({ topic: this.target, error }, 'cannot deliver scheduled records; retrying')
    await this.closing.until(() => this.isClosed, exponentialBackoff(BACKOFF, count - 1))
  }
}
