import {
  getOrInsert,
  IoError,
  jitteredBackoff,
  LIMITS,
  type ObjectCall,
  type ObjectDone,
  type Timer,
  type World,
} from '@millrace/base'
import type { Job, Task, TierRequest } from './task.ts'

type PoolName = NonNullable<ReturnType<Job['due']>>

/**
 * The number of concurrent tasks in each pool. Retries use separate pools of half the size, so that failing partitions
 * cannot block healthy ones.
 */
const concurrency = (name: PoolName): number =>
  ({ upload: LIMITS.uploads, bucket: 8, cleanup: 8, topicCleanup: 4, controller: 256 })[name]
const FIRST_BACKOFF_US = 100_000

/** Executes a request with a deadline. `done` may be called synchronously. */
export type Perform = (request: TierRequest, done: ObjectDone<unknown>) => ObjectCall | void

/** Executes a job's requests, and is notified of the outcome of its tasks. */
export interface JobOwner {
  readonly perform: Perform
  ended(failure: string | null): void
}

/** A job that a runner has accepted. */
export interface RunningJob {
  readonly job: Job
  /** The error of the job's last task. Null if that task succeeded, or if the failed work is no longer needed. */
  readonly failure: string | null
  /** Queues the job's next task if it is due, unless a task is already queued or running. */
  check(): void
  /** Abandons the job and its task. */
  cancel(): void
}

/** Runs the tasks of a broker's jobs in turn, with bounded concurrency and with backoff. */
export class JobRunner {
  private readonly world: Pick<World, 'timers' | 'random'>
  private readonly maxBackoffUs: number
  private readonly pools = new Map<string, Pool>()

  constructor(world: Pick<World, 'timers' | 'random'>, maxBackoffUs: number) {
    this.world = world
    this.maxBackoffUs = maxBackoffUs
  }

  add(job: Job, owner: JobOwner): RunningJob {
    return new Run(job, owner, this.deps)
  }

  private readonly deps: RunDeps = {
    pool: (name, failures) => {
      const [key, size] = failures === 0 ? [name, concurrency(name)] : [`${name} retries`, concurrency(name) / 2]
      return getOrInsert(this.pools, key, () => new Pool(size))
    },
    later: (run) => this.world.timers.after(0, run),
    backOff: (failures, run) => {
      const { timers, random } = this.world
      const delays = { first: FIRST_BACKOFF_US, max: Math.max(FIRST_BACKOFF_US, this.maxBackoffUs) }
      return timers.after(Math.ceil(jitteredBackoff(delays, failures, () => random.uint32() / 2 ** 32)), run)
    },
  }
}

interface RunDeps {
  pool(name: PoolName, failures: number): Pool
  later(run: () => void): Timer
  backOff(failures: number, run: () => void): Timer
}

/** Limits the number of concurrent tasks, and admits them in order of arrival. */
class Pool {
  private readonly size: number
  private readonly waiting = new Set<Run>()
  private readonly admitted = new Set<Run>()

  constructor(size: number) {
    this.size = size
  }

  enter(run: Run): void {
    this.waiting.add(run)
    this.admit()
  }

  leave(run: Run): void {
    this.waiting.delete(run)
    this.admitted.delete(run)
    this.admit()
  }

  private admit(): void {
    for (const run of this.waiting) {
      if (this.admitted.size >= this.size) return
      this.waiting.delete(run)
      this.admitted.add(run)
      run.admitted()
    }
  }
}

class Run implements RunningJob {
  readonly job: Job
  failure: string | null = null
  private readonly owner: JobOwner
  private readonly deps: RunDeps
  private state: 'idle' | 'busy' | 'cancelled' = 'idle'
  private failures = 0
  private pool: Pool | null = null
  private timer: Timer | null = null
  private call: ObjectCall | void = undefined

  constructor(job: Job, owner: JobOwner, deps: RunDeps) {
    this.job = job
    this.owner = owner
    this.deps = deps
  }

  check(): void {
    if (this.state !== 'idle') return
    const pool = this.neededPool()
    if (this.state !== 'idle') return
    if (pool === null) return this.succeeded()
    this.state = 'busy'
    this.pool = pool
    pool.enter(this)
  }

  cancel(): void {
    this.state = 'cancelled'
    this.timer?.cancel()
    this.call?.cancel()
    this.pool?.leave(this)
  }

  /**
   * Called when the pool grants a slot. It checks again which pool the job needs, because that may have changed during
   * the wait.
   */
  admitted(): void {
    this.timer = this.deps.later(() => {
      if (this.neededPool() === this.pool) return this.step(this.job.run(), null, undefined)
      this.pool?.leave(this)
      this.resume()
    })
  }

  private neededPool(): Pool | null {
    const name = this.job.due()
    return name === null ? null : this.deps.pool(name, this.failures)
  }

  private step(task: Task, error: IoError | null, result: unknown): void {
    if (this.state === 'cancelled') return
    this.call = undefined
    let next: IteratorResult<TierRequest, void>
    try {
      next = error === null ? task.next(result) : task.throw(error)
    } catch (thrown) {
      if (thrown instanceof IoError) return this.finish(thrown)
      throw thrown
    }
    if (next.done === true) return this.finish(null)
    // Run each step in a new event loop turn, even if the result was cached.
    this.call = this.owner.perform(next.value, (failed, value) => {
      if (this.state === 'busy') this.timer = this.deps.later(() => this.step(task, failed, value))
    })
  }

  private finish(error: IoError | null): void {
    this.pool?.leave(this)
    if (error === null) {
      this.succeeded()
      this.resume()
    } else {
      this.failure = `cannot ${this.job.action}: ${error.message}`
      this.timer = this.deps.backOff(this.failures++, () => this.resume())
    }
    this.owner.ended(this.failure)
  }

  private succeeded(): void {
    this.failure = null
    this.failures = 0
  }

  private resume(): void {
    if (this.state === 'busy') this.state = 'idle'
    this.check()
  }
}
