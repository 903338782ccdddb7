// A crash uses up a delivery of every job that the worker holds, and nobody learns which job caused it. So a job near its delivery limit is a suspect:
//
// 1. It runs alone, and the worker takes no more jobs while it has one.
// 2. It starts when the brokers have responded to all requests. Earlier jobs are then safe, and no further suspect is on its way.
// 3. Suspects that are held together run in opposite orders at consecutive deliveries. Those that waited behind the culprit precede it next time.
// 4. After a suspect, and at its start, a worker fetches one job at a time and then more and more, so that it rarely holds suspects together.
import type { ClientTimer, ClientWorld } from '../world.ts'
import type { Demand } from './demand.ts'
import type { Job } from './job.ts'

export interface IsolationDeps {
  readonly world: ClientWorld
  readonly group: string
  readonly isSuspect: (job: Job) => boolean
  /** Whether no request is in flight, and no acknowledgement waits for one. */
  readonly isSettled: () => boolean
  /** Without renewals, the lock of a suspect would expire while it waits. */
  readonly mayRenew: () => boolean
}

/** The longest wait for brokers that do not respond. */
const SETTLE_MS = 2_000
/** The longest wait for handlers, which may never return. */
const HANDLERS_MS = 600_000
/** For this long after a suspect, brokers hold fetches only briefly, because the next one would wait for them. */
const BRIEF_MS = 1_000

/** Keeps a job that crashes its worker from using up the deliveries of other jobs. */
export class Isolation {
  private readonly deps: IsolationDeps
  private readonly wake: () => void
  /** The last one is next. */
  private waiting: Job[] = []
  private running: Job | null = null
  /** The most records that one round of fetches may take. */
  private window = 1
  private briefUntilMs = 0
  private wait: { readonly for: 'handlers' | 'brokers'; readonly timer: ClientTimer; isOver: boolean } | null = null

  /** `wake` is called when a wait has timed out. */
  constructor(deps: IsolationDeps, wake: () => void) {
    this.deps = deps
    this.wake = wake
  }

  /** While true, no other job is started or fetched. */
  get isActive(): boolean {
    return this.running !== null || this.waiting.length > 0
  }

  /** The part of the worker's demand that it may fetch. */
  limit({ maxRecords, maxBytes }: Demand, nowMs: number): Demand | null {
    if (this.isActive) return null
    return { maxRecords: Math.min(maxRecords, this.window), maxBytes, isBrief: nowMs < this.briefUntilMs }
  }

  /** Keeps the suspects of a response, and returns the other jobs. */
  admit(jobs: readonly Job[]): readonly Job[] {
    const { isSuspect } = this.deps
    if (!jobs.some(isSuspect)) {
      if (!this.isActive) this.window += jobs.length
      return jobs
    }
    this.window = 1
    this.waiting = [...this.waiting, ...jobs.filter(isSuspect)].sort(byUrgency)
    return jobs.filter((job) => !isSuspect(job))
  }

  /** The suspect that may start now, while so many handlers run. Call it only if a slot is free. */
  next(handlers: number): Job | null {
    const job = this.waiting.at(-1)
    if (job === undefined) {
      if (this.running !== null && this.hasOutwaitedHandlers(this.running)) this.remove(this.running)
      return null
    }
    if (handlers > 0 && this.deps.mayRenew() && !this.hasOutwaitedHandlers(job)) return null
    if (handlers === 0 && !this.deps.isSettled() && !this.hasWaited('brokers', SETTLE_MS)) return null
    this.endWait()
    this.waiting.pop()
    this.running = job
    return job
  }

  /** Forgets a job whose handler has returned, or whose lock is lost. Returns whether it had not started. */
  remove(job: Job): boolean {
    if (!this.isActive) return false
    const index = this.waiting.indexOf(job)
    if (index >= 0) this.waiting.splice(index, 1)
    if (this.running === job) this.running = null
    this.briefUntilMs = this.deps.world.now() + BRIEF_MS
    if (!this.isActive) this.endWait()
    return index >= 0
  }

  /** Ends the isolation. Returns the suspects that have not started, the most urgent first. */
  end(): readonly Job[] {
    this.endWait()
    this.running = null
    return this.waiting.splice(0).reverse()
  }

  private hasOutwaitedHandlers(suspect: Job): boolean {
    if (!this.hasWaited('handlers', HANDLERS_MS)) return false
    this.deps.world.warn(
      'MILLRACE_JOB_NOT_ISOLATED',
      `group ${this.deps.group}: ${suspect.name} is near its delivery limit, but runs beside other jobs, because a handler has not returned for ${HANDLERS_MS / 60_000} minutes. Give handlers a timeout, or use concurrency 1 for such long jobs.`,
    )
    return true
  }

  /** Starts the wait at the first call. */
  private hasWaited(what: 'handlers' | 'brokers', ms: number): boolean {
    if (this.wait?.for === what) return this.wait.isOver
    this.endWait()
    const timer = this.deps.world.after(ms, () => {
      if (this.wait !== null) this.wait.isOver = true
      this.wake()
    })
    this.wait = { for: what, timer: timer.unref(), isOver: false }
    return false
  }

  private endWait(): void {
    this.wait?.timer.cancel()
    this.wait = null
  }
}

/** Sorts the job with the fewest deliveries left to the end. All workers sort alike. */
function byUrgency(a: Job, b: Job): number {
  const [x, y] = a.deliveryCount % 2 === 0 ? [a.record, b.record] : [b.record, a.record]
  const byTopic = Number(x.topic > y.topic) - Number(x.topic < y.topic)
  return a.deliveryCount - b.deliveryCount || byTopic || x.partition - y.partition || x.offset - y.offset
}
