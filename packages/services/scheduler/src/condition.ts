import type { ClientClock } from '@millrace/client/internal'

/** A condition variable: callers wait until a predicate on shared state becomes true. */
export class Condition {
  private readonly clock: ClientClock
  private readonly waiters = new Set<() => void>()

  constructor(clock: ClientClock) {
    this.clock = clock
  }

  /** Rechecks the waiters' predicates. Call it after each state change. */
  notify(): void {
    for (const check of this.waiters) check()
  }

  /** Resolves with true as soon as `holds` returns true, or with false on timeout. */
  until(holds: () => boolean, timeoutMs = Infinity): Promise<boolean> {
    if (holds()) return Promise.resolve(true)
    return new Promise((resolve) => {
      const end = (result: boolean): void => {
        timer?.cancel()
        this.waiters.delete(check)
        resolve(result)
      }
      const check = (): void => void (holds() && end(true))
      const timer = timeoutMs === Infinity ? null : this.clock.after(timeoutMs, () => end(false))
      this.waiters.add(check)
    })
  }
}
