import { timerMs } from '@millrace/base'

/** The scheduler's only source of time and timers, so that the simulator can run it in virtual time. */
export interface SchedulerClock {
  /** The current time on a monotonic clock, in milliseconds. */
  now(): number
  /**
   * The wall clock that decides which records are due, in epoch milliseconds. It must never be ahead of the true time.
   */
  reachedMs(): number
  after(ms: number, run: () => void): { cancel(): void }
  /** Runs after pending I/O has been processed. */
  afterReading(run: () => void): unknown
}

/** The clock of this process. */
export const PROCESS_CLOCK: SchedulerClock = {
  now: () => performance.now(),
  reachedMs: () => Date.now(),
  after: (ms, run) => {
    const timer = setTimeout(run, timerMs(ms))
    return { cancel: () => clearTimeout(timer) }
  },
  afterReading: (run) => setImmediate(run),
}

/** A condition variable: callers wait until a predicate on shared state becomes true. */
export class Condition {
  private readonly clock: SchedulerClock
  private readonly waiters = new Set<() => void>()

  constructor(clock: SchedulerClock) {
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
