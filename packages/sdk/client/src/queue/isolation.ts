// A crash uses up a delivery of every job that the worker holds, and does not reveal which job caused it. A job near
// its delivery limit is therefore treated as a suspect:
//
// 1. A suspect runs alone, and the worker fetches no more jobs while it holds one.
// 2. A suspect waits for all requests to complete, so earlier jobs are acknowledged and no other suspect is in flight.
// 3. The order of suspects flips with each delivery, so jobs that waited behind the culprit run before it next time.
// 4. At startup and after a suspect, the worker ramps up from one job per fetch, so it rarely holds several suspects.
import type { ClientTimer, ClientWorld } from '../world.ts'
import type { Demand } from './demand.ts'
import type { Job } from './job.ts'

export interface IsolationDeps {
  readonly world: ClientWorld
  readonly group: string
  readonly isSuspect: (job: Job) => boolean
  /** Whether no request is in flight and no acknowledgement is waiting to be sent. */
  readonly isSettled: () => boolean
  /**
   * Whether locks can be renewed. Without renewals, a suspect does not wait for other handlers to finish, because its
   * lock could expire meanwhile.
   */
  readonly mayRenew: () => boolean
}

/** How long a suspect waits for unresponsive brokers before it starts. */
const SETTLE_MS = 2_000
/** How long a suspect waits for running handlers, which may never return. */
const HANDLERS_MS = 600_000
/**
 * How long the worker avoids long-polling fetches after a suspect has ended. A suspect cannot start while a fetch is in
 * flight, so a long poll would delay the next suspect.
 */
const BRIEF_MS = 1_000

/** Keeps a job that crashes its worker from using up the deliveries of other jobs. */
export class Isolation {
  private readonly deps: IsolationDeps
  private readonly wake: () => void
  /** The suspects that have not started. They are taken from the end of the list. */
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

  /** Whether a suspect is running or waiting. If so, no other job is started or fetched. */
  get isActive(): boolean {
    return this.running !== null || this.waiting.length > 0
  }

  /** Caps the worker's demand at what may be fetched now. Returns null while the worker holds a suspect. */
  limit({ maxRecords, maxBytes }: Demand, nowMs: number): Demand | null {
    if (this.isActive) return null
    return { maxRecords: Math.min(maxRecords, this.window), maxBytes, isBrief: nowMs < this.briefUntilMs }
  }

  /** Takes newly fetched jobs, queues the suspects among them to run alone, and returns the rest. */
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

  /** Returns the suspect that may start now, given the number of running handlers. Call it only if a slot is free. */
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

  /** Removes a job whose handler has returned or whose lock is lost. Returns true if the job was still waiting. */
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

  /** Returns whether the wait for handlers or brokers has timed out. The first call starts the timer. */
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

/** Sorts the job with the fewest remaining deliveries last. The order is the same on all workers. */
function byUrgency(a: Job, b: Job): number {
  const [x, y] = a.deliveryCount % 2 === 0 ? [a.record, b.record] : [b.record, a.record]
  const byTopic = Number(x.topic > y.topic) - Number(x.topic < y.topic)
  return a.deliveryCount - b.deliveryCount || byTopic || x.partition - y.partition || x.offset - y.offset
}
