import type { Visitor } from '../../visitors/visitor.ts'

/** Background work that continues between the requests of a page. */
export interface Job {
  readonly isRunning: boolean
  /** Called when the job's page has not been viewed for a while. */
  stop(): void
}

export interface JobLimits {
  /** The maximum number of jobs per user. Beyond that, the user's oldest job is evicted. */
  readonly maxPerVisitor: number
  /** The maximum number of jobs in total. Beyond that, the oldest job is evicted. */
  readonly maxKept: number
  /** The max number of concurrent jobs of all users. */
  readonly maxRunning: number
  /** A job stops after this long without a page view. */
  readonly stoppedAfterMs: number
  /** How long a stopped job is kept before it is evicted. */
  readonly keptMs: number
}

interface Entry<J extends Job> {
  readonly visitor: Visitor
  readonly name: string
  readonly job: J
  stopping: NodeJS.Timeout
  forgetting: NodeJS.Timeout
}

/** Tracks each user's background jobs. Users see only their own jobs, unless login is disabled. */
export class VisitorJobs<J extends Job> {
  /** All jobs in LRU order, the most recently viewed last. */
  private readonly entries = new Set<Entry<J>>()
  private readonly limits: JobLimits

  constructor(limits: JobLimits) {
    this.limits = limits
  }

  /**
   * Whether this user can start another job. A logged-in user may use all job slots but one, which is left for other
   * users. This limit applies across all of the user's sessions.
   */
  canStart({ name }: Pick<Visitor, 'name'>): boolean {
    const { maxRunning } = this.limits
    const running = [...this.entries].filter(({ job }) => job.isRunning)
    const own = running.filter(({ visitor }) => visitor.name === name)
    return running.length < maxRunning && (name === null || own.length < maxRunning - 1)
  }

  add(visitor: Visitor, name: string, job: J): void {
    const { maxPerVisitor, maxKept } = this.limits
    const entry: Entry<J> = { visitor, name, job, ...this.startTimers(job, () => this.remove(entry)) }
    this.entries.add(entry)
    const own = [...this.entries].filter((other) => other.visitor === visitor)
    for (const oldest of [...own.slice(0, -maxPerVisitor), ...[...this.entries].slice(0, -maxKept)]) this.remove(oldest)
  }

  /** Returns the job and resets its timeouts. */
  touch(visitor: Visitor, name: string): J | null {
    const entry = [...this.entries].find((candidate) => candidate.visitor === visitor && candidate.name === name)
    if (entry === undefined) return null
    clearTimeout(entry.stopping)
    clearTimeout(entry.forgetting)
    Object.assign(
      entry,
      this.startTimers(entry.job, () => this.remove(entry)),
    )
    this.entries.delete(entry)
    this.entries.add(entry)
    return entry.job
  }

  /** Returns a user's jobs with their names, most recently viewed first. */
  allOf(visitor: Visitor): readonly (readonly [name: string, job: J])[] {
    const own = [...this.entries].filter((entry) => entry.visitor === visitor)
    return own.map(({ name, job }) => [name, job] as const).toReversed()
  }

  private startTimers(job: J, forget: () => void): Pick<Entry<J>, 'stopping' | 'forgetting'> {
    const { stoppedAfterMs, keptMs } = this.limits
    return {
      stopping: setTimeout(() => job.stop(), stoppedAfterMs).unref(),
      forgetting: setTimeout(forget, stoppedAfterMs + keptMs).unref(),
    }
  }

  private remove(entry: Entry<J>): void {
    clearTimeout(entry.stopping)
    clearTimeout(entry.forgetting)
    entry.job.stop()
    this.entries.delete(entry)
  }
}
