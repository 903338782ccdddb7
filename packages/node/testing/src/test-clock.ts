import { type Clock, parseDurationLiteral, type Timer, type Timers } from '@millrace/base'
import { SystemTimers } from '@millrace/runtime'

// Capture the real clocks at load time, because a test runner's fake timers would stop the nodes.
const { now: wallNow } = Date
/** Reads the real monotonic clock, in milliseconds. */
export const steadyNow = performance.now.bind(performance)

/** A duration in milliseconds, or with a unit, such as `90s`, `10m`, `12h` or `7d`. */
export type Duration = number | `${number}${'ms' | 's' | 'm' | 'h' | 'd'}`

/** Converts a duration to milliseconds. Returns NaN if it is invalid. */
export function durationMs(duration: unknown): number {
  if (typeof duration === 'number') return duration >= 0 && duration < Number.POSITIVE_INFINITY ? duration : Number.NaN
  return parseDurationLiteral(String(duration))
}

/** The clock shared by all nodes of a cluster: real time plus however far the test has advanced it. */
export class TestClock implements Clock {
  readonly isExact = true
  /** How far the nodes are ahead of real time. */
  aheadMs = 0
  private readonly timers = new Set<TestTimers>()

  monotonicUs(): number {
    return Math.floor((steadyNow() + this.aheadMs) * 1000)
  }

  wallMs(): number {
    return wallNow() + this.aheadMs
  }

  /** The real time, which clients use. */
  realMs(): number {
    return wallNow()
  }

  /** Creates the timers for one node. They follow this clock until their `end` is called. */
  newTimers(): TestTimers {
    const timers = new TestTimers(this, () => this.timers.delete(timers))
    this.timers.add(timers)
    return timers
  }

  /** Advances the clock. Timers that become due run in the next event loop turn. */
  advance(ms: number): void {
    this.aheadMs += Math.round(ms)
    for (const timers of this.timers) timers.clockMoved()
  }
}

interface Waiting {
  readonly dueUs: number
  readonly run: () => void
  timer: Timer
}

/**
 * Timers that follow the test clock. Advancing the clock immediately fires all timers that have become due, in deadline
 * order.
 */
export class TestTimers implements Timers {
  readonly end: () => void
  private readonly clock: TestClock
  private readonly inner: Timers
  private readonly waiting = new Set<Waiting>()

  constructor(clock: TestClock, end: () => void) {
    this.clock = clock
    this.inner = new SystemTimers(clock)
    this.end = end
  }

  after(delayUs: number, run: () => void): Timer {
    if (delayUs <= 0) return this.inner.after(delayUs, run)
    const ended = (): void => {
      this.waiting.delete(entry)
      run()
    }
    const entry: Waiting = {
      dueUs: this.clock.monotonicUs() + delayUs,
      run: ended,
      timer: this.inner.after(delayUs, ended),
    }
    this.waiting.add(entry)
    return {
      cancel: () => {
        this.waiting.delete(entry)
        entry.timer.cancel()
      },
    }
  }

  endOfTurn(run: () => void): void {
    this.inner.endOfTurn(run)
  }

  clockMoved(): void {
    const nowUs = this.clock.monotonicUs()
    for (const entry of [...this.waiting].sort((a, b) => a.dueUs - b.dueUs)) {
      entry.timer.cancel()
      entry.timer = this.inner.after(Math.max(0, entry.dueUs - nowUs), entry.run)
    }
  }
}
