import { timerMs } from '@millrace/base'

/** The scheduler has no other clocks or timers, so that a simulator can run it on virtual time. */
export interface SchedulerClock {
  /** Milliseconds of a monotonic clock. */
  now(): number
  /** The time by which records are due, in milliseconds since the Unix epoch. It must not be ahead of the true time. */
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

/** A condition variable: callers wait until a state, which others change, has some property. */
export class Condition {
  private readonly clock: SchedulerClock
  private readonly waiters = new Set<() => void>()

  constructor(clock: SchedulerClock) {
    this.clock = clock
  }

  /** To be called after each change of the state. */
  notify(): void {
    for (const check of this.waiters) check()
  }

  /** Resolves with true as soon as `holds` does, and with false after the timeout. */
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
