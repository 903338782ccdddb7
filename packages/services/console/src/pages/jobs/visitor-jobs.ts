import type { Visitor } from '../../visitors/visitor.ts'

/** Work that goes on between the requests of a page. */
export interface Job {
  /** Whether it still does something. */
  readonly isRunning: boolean
  /** Called when nobody has looked at it for a while. */
  stop(): void
}

export interface JobLimits {
  /** A person's oldest job is forgotten when there are more. */
  readonly mostOfAVisitor: number
  /** So is the oldest one of all people. */
  readonly mostKept: number
  /** So many of all people run at the same time. */
  readonly mostRunning: number
  /** Without a look for so long a job stops. */
  readonly stoppedAfterMs: number
  /** And so much later it is forgotten. */
  readonly keptMs: number
}

interface Entry<J extends Job> {
  readonly visitor: Visitor
  readonly name: string
  readonly job: J
  stopping: NodeJS.Timeout
  forgetting: NodeJS.Timeout
}

/** The jobs of each person. Nobody sees those of others, except where nobody logs in. */
export class VisitorJobs<J extends Job> {
  /** The one that was looked at last is the last one. */
  private readonly entries = new Set<Entry<J>>()
  private readonly limits: JobLimits

  constructor(limits: JobLimits) {
    this.limits = limits
  }

  /** Whether another job of this person can run now. One place stays for others, however often somebody logs in. */
  hasRoomFor({ name }: Pick<Visitor, 'name'>): boolean {
    const { mostRunning } = this.limits
    const running = [...this.entries].filter(({ job }) => job.isRunning)
    const own = running.filter(({ visitor }) => visitor.name === name)
    return running.length < mostRunning && (name === null || own.length < mostRunning - 1)
  }

  add(visitor: Visitor, name: string, job: J): void {
    const { mostOfAVisitor, mostKept } = this.limits
    const entry: Entry<J> = { visitor, name, job, ...this.timersOf(job, () => this.remove(entry)) }
    this.entries.add(entry)
    const own = [...this.entries].filter((one) => one.visitor === visitor)
    for (const oldest of [...own.slice(0, -mostOfAVisitor), ...[...this.entries].slice(0, -mostKept)])
      this.remove(oldest)
  }

  /** The job, which is kept from now on as if it was new. */
  look(visitor: Visitor, name: string): J | null {
    const entry = [...this.entries].find((one) => one.visitor === visitor && one.name === name)
    if (entry === undefined) return null
    clearTimeout(entry.stopping)
    clearTimeout(entry.forgetting)
    Object.assign(
      entry,
      this.timersOf(entry.job, () => this.remove(entry)),
    )
    this.entries.delete(entry)
    this.entries.add(entry)
    return entry.job
  }

  /** The jobs of a person with their names, the last one that was looked at first. */
  allOf(visitor: Visitor): readonly (readonly [name: string, job: J])[] {
    const own = [...this.entries].filter((one) => one.visitor === visitor)
    return own.map(({ name, job }) => [name, job] as const).toReversed()
  }

  private timersOf(job: J, forget: () => void): Pick<Entry<J>, 'stopping' | 'forgetting'> {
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
