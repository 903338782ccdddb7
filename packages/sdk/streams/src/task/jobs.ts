/**
 * Work that may take too long for one event loop turn, written as a generator. A job yields undefined at each point
 * where it can be paused. If it yields a promise, it is resumed when that promise resolves.
 */
export type Job<Result = void> = Generator<Promise<unknown> | undefined, Result, void>

export interface JobsDeps {
  /** Returns whether the turn is over. */
  readonly mustPause: () => boolean
  /** Tells the host that a job can continue. */
  readonly wake: () => void
}

/** The jobs of one task. They let a step work through any amount of state without blocking the process. */
export class Jobs {
  private readonly deps: JobsDeps
  private readonly urgent: Job[] = []
  private background: Job[] = []
  private readonly starts: (() => Job)[] = []
  /** The jobs that are waiting for a database read. The promises never reject. */
  private readonly reads = new Map<Job, Promise<void>>()
  private failure: { readonly error: unknown } | null = null

  constructor(deps: JobsDeps) {
    this.deps = deps
  }

  /** Whether records and timers must wait for a job. */
  get isBlocking(): boolean {
    return this.urgent.length > 0
  }

  get isFinished(): boolean {
    return this.urgent.length + this.background.length === 0
  }

  get isReading(): boolean {
    return this.reads.size > 0
  }

  /** Whether `run` has something to do. */
  get isRunnable(): boolean {
    const job = this.urgent[0] ?? this.background[0]
    return job !== undefined && !this.reads.has(job)
  }

  /**
   * Runs a job that only loads data and emits no rows. The job is not queued: it starts immediately, and resumes as
   * soon as each database read completes.
   */
  load(job: Job): void {
    for (let step = job.next(); step.done !== true; step = job.next())
      if (step.value !== undefined) return this.suspend(job, step.value, () => this.load(job))
  }

  /**
   * Queues a job that must complete before the next record or timer is handled. The task may commit while the job is
   * paused.
   */
  addUrgent(job: Job): void {
    this.urgent.push(job)
  }

  /** Adds a job that is interleaved with record processing. */
  addBackground(start: () => Job): void {
    this.starts.push(start)
    this.background.push(start())
  }

  /** Starts all background jobs from their beginning. */
  restartBackground(): void {
    this.background = this.starts.map((start) => start())
  }

  /** Continues the jobs in order, until the turn is over. It throws if the database could not be read. */
  run(): void {
    if (this.failure !== null) throw this.failure.error
    while (this.isRunnable) {
      const queue = this.isBlocking ? this.urgent : this.background
      const job = queue[0] as Job
      const { done, value } = job.next()
      if (done === true) queue.shift()
      else if (value !== undefined) this.suspend(job, value)
      else if (this.deps.mustPause()) return
    }
  }

  /** Resolves when no job waits for the database. */
  async loaded(): Promise<void> {
    while (this.isReading) await Promise.all(this.reads.values())
    if (this.failure !== null) throw this.failure.error
  }

  private suspend(job: Job, read: Promise<unknown>, resume?: () => void): void {
    const wait = async (): Promise<void> => {
      try {
        await read
        this.reads.delete(job)
        resume?.()
      } catch (error) {
        this.reads.delete(job)
        this.failure = { error }
      }
      this.deps.wake()
    }
    this.reads.set(job, wait())
  }
}

export function* followedBy(job: Job, done: () => void): Job {
  yield* job
  done()
}
