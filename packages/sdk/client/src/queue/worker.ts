import type { ClientTimer } from '../world.ts'
import type { Verdict } from './attempts.ts'
import type { WorkerDemand } from './demand.ts'
import { Isolation, type IsolationDeps } from './isolation.ts'
import type { Job } from './job.ts'
import type { Acknowledgement } from './options.ts'
import { WaitingJobs } from './waiting-jobs.ts'

interface WorkerDeps extends IsolationDeps {
  readonly concurrency: number
  readonly prefetchBytes: number
  /** Makes one attempt to handle a job. Rejects if the worker cannot continue. */
  readonly attempt: (job: Job) => Promise<Verdict>
  /**
   * Whether all that remains for the job is to write its dead letter. Such a job does not wait for a handler slot. If
   * it did, it might be released while waiting, and the broker could then discard the record.
   */
  readonly isDeadLetter: (job: Job) => boolean
  /** Whether the record has enough deliveries left to be released. */
  readonly mayRelease: (job: Job) => boolean
  /** Whether a failed job is released so that any worker can retry it, rather than being retried by this worker. */
  readonly retriesElsewhere: (job: Job) => boolean
  /** Brings the delivery limit up to date. Never rejects. */
  readonly refresh: () => Promise<void>
  /** Gives up the locks that may have expired. */
  readonly expire: (nowMs: number) => void
  /** Called when a job is ready to be acknowledged. */
  readonly finished: (job: Job) => void
  /** Called when the worker's demand for jobs may have changed. */
  readonly changed: () => void
  readonly fail: (error: unknown) => void
}

/** If handlers slow down, prefetched jobs are released to other workers after waiting this long. */
const BACKLOG_MS = 10_000
/**
 * How many waiting jobs the worker keeps, instead of releasing them after `BACKLOG_MS`. A backlog this small is normal
 * when several brokers respond at once.
 */
const KEPT = 8
/**
 * How long a job may wait before it is released, even if it is among the first `KEPT` jobs. This limit is needed
 * because the running handlers may never return.
 */
const KEPT_MS = 300_000
/**
 * How long the worker keeps starting jobs before it yields to the event loop, so that heartbeats and lock renewals can
 * be sent.
 */
const SLICE_MS = 20

/**
 * Runs the acquired jobs, at most `concurrency` at a time, and decides how many more to fetch. Jobs that are waiting
 * for a retry do not count toward `concurrency`.
 */
export class Worker {
  readonly running = new Set<Job>()
  private readonly deps: WorkerDeps
  private readonly isolation: Isolation
  /** The jobs that wait for a handler slot. Suspects wait in `isolation` instead. */
  private readonly waiting: WaitingJobs
  private readonly delayed = new Map<Job, ClientTimer>()
  private finishedJobs = 0
  private bytes = 0
  /** `draining`: no more records are taken. `halted`: no more jobs are started. */
  private state: 'working' | 'draining' | 'halted' = 'working'
  private slice: { readonly timer: ClientTimer; readonly sinceMs: number } | null = null
  private readonly backlogCheck: ClientTimer

  constructor(deps: WorkerDeps) {
    this.deps = deps
    this.waiting = new WaitingJobs(deps.concurrency)
    this.isolation = new Isolation(deps, () => {
      this.dispatch()
      deps.changed()
    })
    this.backlogCheck = deps.world.every(BACKLOG_MS / 4, () => this.releaseBacklog()).unref()
  }

  get isIdle(): boolean {
    return this.running.size === 0 && this.waiting.size === 0 && this.delayed.size === 0 && !this.isolation.isActive
  }

  /**
   * The work in progress, for the `HealthMonitor`. A restart can cost each job a delivery, so failing jobs count only
   * while no other job finishes, and a job that waits to write its dead letter does not count. A job that waits for a
   * dependency counts only during a call of its handler, but one that waits for a restart always counts.
   */
  get pending(): readonly string[] {
    const isHandled = ({ failure }: Job): boolean => failure === null
    const running = [...this.running].filter(isHandled)
    const calls = running
      .filter(({ wait }) => wait?.retry !== null)
      .map(({ name, attempt, wait }) => `${name} attempt ${attempt}${wait === null ? '' : ` (wait ${wait.retry})`}`)
    for (const { name, wait } of running)
      if (wait?.needsRestart === true) calls.push(`${name} (its process has failed)`)
    const isBusy = calls.length > 0 || [...this.delayed.keys()].some(isHandled)
    const isWaiting = running.some(({ wait }) => wait !== null)
    return isBusy && !isWaiting ? [...calls, `any job (${this.finishedJobs} finished so far)`] : calls
  }

  /** Returns how many jobs to fetch now, or null for none. */
  demand(roundTripMs: number): WorkerDemand | null {
    const { world, concurrency, prefetchBytes } = this.deps
    const nowMs = world.now()
    const maxBytes = prefetchBytes - this.bytes
    if (this.state !== 'working' || maxBytes <= 0) return null
    const limits = this.isolation.limit({ maxRecords: 0x7fffffff, maxBytes }, nowMs)
    const freeSlots = concurrency - this.running.size
    return limits && { ...limits, freeSlots, ofTopic: this.waiting.demand(freeSlots, roundTripMs, nowMs) }
  }

  add(jobs: readonly Job[]): void {
    const { world, isDeadLetter } = this.deps
    const toHandle: Job[] = []
    for (const job of jobs) {
      this.bytes += job.bytes
      if (isDeadLetter(job)) void this.run(job, world.now())
      else if (this.state === 'halted') this.finish(job, 'release')
      else toHandle.push(job)
    }
    for (const job of this.isolation.admit(toHandle)) this.waiting.add(job)
    this.dispatch()
  }

  /** Removes a job whose lock is lost. A running job keeps its slot until its handler returns. */
  lost(job: Job): void {
    this.delayed.get(job)?.cancel()
    if (this.waiting.delete(job) || this.delayed.delete(job) || this.isolation.remove(job)) this.bytes -= job.bytes
  }

  /** Stops fetching, and releases the jobs that are waiting for a retry. */
  drain(): void {
    if (this.state === 'working') this.state = 'draining'
    for (const [job, timer] of this.delayed) {
      timer.cancel()
      this.delayed.delete(job)
      this.finish(job, 'release')
    }
  }

  /**
   * Ends the drain and halts the worker. Waiting jobs that are suspected of crashing a worker (see `Isolation`) are
   * started first, if slots are free. Running such a job risks nothing extra, because a release can use up a delivery
   * just as a crash does.
   */
  endDrain(): void {
    const { world, concurrency, expire } = this.deps
    expire(world.now())
    for (const job of this.isolation.end())
      if (this.running.size < concurrency) void this.run(job, world.now())
      else this.finish(job, 'release')
    this.halt()
  }

  /** Stops starting jobs, and releases the jobs that have not started. */
  halt(): void {
    this.state = 'halted'
    this.backlogCheck.cancel()
    this.slice?.timer.cancel()
    this.drain()
    for (const job of [...this.isolation.end(), ...this.waiting.jobs]) this.releaseWaiting(job)
  }

  /** Starts the jobs that may start now. */
  dispatch(): void {
    const { world, concurrency, expire } = this.deps
    this.dispatchSuspects()
    if (this.isolation.isActive) return
    while (this.waiting.size > 0 && this.running.size < concurrency) {
      const nowMs = world.now()
      if (!this.isInSlice(nowMs)) return
      const job = this.waiting.next() as Job
      // The lock can have expired during a process pause, in which case another worker may have the record.
      if (job.lockedUntilMs <= nowMs) expire(nowMs)
      if (this.waiting.delete(job)) void this.run(job, nowMs)
    }
  }

  private dispatchSuspects(): void {
    const { world, concurrency, expire } = this.deps
    while (this.isolation.isActive && this.running.size < concurrency) {
      expire(world.now())
      const job = this.isolation.next(this.running.size)
      if (job === null) return
      void this.run(job, world.now())
    }
  }

  private isInSlice(nowMs: number): boolean {
    const resume = (): void => {
      this.slice = null
      this.dispatch()
    }
    this.slice ??= { timer: this.deps.world.afterReading(resume), sinceMs: nowMs }
    return nowMs - this.slice.sinceMs < SLICE_MS
  }

  private async run(job: Job, startMs: number): Promise<void> {
    const { world, attempt, changed, fail } = this.deps
    let verdict: Verdict = 'release'
    const charge = this.waiting.start(job)
    this.running.add(job)
    try {
      verdict = await attempt(job)
    } catch (error) {
      if (job.loss === null) fail(error)
    }
    this.running.delete(job)
    this.isolation.remove(job)
    const endMs = world.now()
    charge(endMs - startMs)
    if (verdict === 'accept' || verdict === 'reject') this.waiting.finished(job, startMs, endMs)
    if (typeof verdict === 'string') this.finish(job, verdict)
    else if (this.state === 'working' && job.loss === null) this.delay(job, verdict)
    else this.finish(job, 'release')
    this.dispatch()
    changed()
  }

  /**
   * Schedules a job's next attempt. Whether to release the job or retry it locally is decided after the delay, because
   * the delivery limit may be lowered in the meantime. Releasing a record that has reached the limit would make the
   * broker discard it.
   */
  private delay(job: Job, { delayMs, next }: Exclude<Verdict, string>): void {
    const { world, refresh, retriesElsewhere } = this.deps
    const due = async (): Promise<void> => {
      if (next === 'retry') await refresh()
      if (!this.delayed.delete(job)) return
      if (next === 'dead letter') return this.run(job, world.now())
      if (retriesElsewhere(job)) return this.finish(job, 'release')
      job.attempt++
      this.waiting.add(job)
      this.dispatch()
    }
    this.delayed.set(
      job,
      world.after(delayMs, () => void due()),
    )
  }

  /**
   * Releases jobs that have waited too long for a handler, so that other workers can take them. Only jobs on their
   * first delivery are released, because each release brings a job closer to the delivery limit.
   */
  private releaseBacklog(): void {
    const { world, concurrency, mayRelease } = this.deps
    const nowMs = world.now()
    for (const [at, job] of this.waiting.jobs.entries()) {
      const limitMs = at < Math.max(concurrency, KEPT) ? KEPT_MS : BACKLOG_MS
      if (job.attempt === 1 && nowMs - job.acquiredMs >= limitMs && mayRelease(job)) this.releaseWaiting(job)
    }
  }

  private releaseWaiting(job: Job): void {
    this.waiting.delete(job)
    this.finish(job, 'release')
  }

  private finish(job: Job, outcome: Acknowledgement['type']): void {
    this.bytes -= job.bytes
    // A closing queue may have released the job while its handler was running.
    if (job.outcome !== null) return
    if (outcome !== 'release') this.finishedJobs++
    job.outcome = outcome
    this.deps.finished(job)
  }
}
