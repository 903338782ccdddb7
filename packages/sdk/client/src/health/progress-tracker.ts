/** The piece of work that has been pending longest. */
export interface OldestWork {
  readonly name: string
  readonly pendingMs: number
}

/**
 * Measures how long work stays pending. It compares periodic samples, so it costs nothing per record. A piece of work
 * is identified by its name, which must change with each step of progress.
 */
export class ProgressTracker {
  private ages: ReadonlyMap<string, number> = new Map()

  /** Adds `elapsedMs` to the age of the work that the previous sample had, too. Returns null if nothing is pending. */
  observe(pending: readonly string[], elapsedMs: number): OldestWork | null {
    this.ages = new Map(pending.map((name) => [name, (this.ages.get(name) ?? -elapsedMs) + elapsedMs]))
    let oldest: OldestWork | null = null
    for (const [name, pendingMs] of this.ages) if (pendingMs > (oldest?.pendingMs ?? -1)) oldest = { name, pendingMs }
    return oldest
  }
}
