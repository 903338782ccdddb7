import type { LocalCopies } from './local-copies.ts'
import type { Standby } from './standby.ts'

export interface StandbysParts {
  readonly copies: LocalCopies
  readonly create: (task: string) => Standby
}

/** The standby replicas on this worker. */
export class Standbys {
  private readonly parts: StandbysParts
  private readonly running = new Map<string, Standby>()
  private readonly ending = new Map<string, Promise<void>>()

  constructor(parts: StandbysParts) {
    this.parts = parts
  }

  get all(): readonly Standby[] {
    return [...this.running.values()]
  }

  /** Keeps standbys of exactly these tasks from now on. */
  place(wanted: ReadonlySet<string>): void {
    for (const task of this.running.keys()) if (!wanted.has(task)) void this.end(task)
    for (const task of wanted) {
      if (this.running.has(task)) continue
      this.parts.copies.use(task)
      this.running.set(task, this.parts.create(task))
    }
  }

  /** Stops a standby, for example because the task starts here. The state stays on disk. */
  end(task: string): Promise<void> {
    const standby = this.running.get(task)
    if (standby === undefined) return this.ending.get(task) ?? Promise.resolve()
    this.running.delete(task)
    this.parts.copies.leave(task, standby.changes)
    const ended = standby.stop().then(() => {
      if (this.ending.get(task) === ended) this.ending.delete(task)
    })
    this.ending.set(task, ended)
    return ended
  }

  async close(): Promise<void> {
    this.place(new Set())
    await Promise.all(this.ending.values())
  }
}
