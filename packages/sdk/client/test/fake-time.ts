import { clearInterval, setInterval } from 'node:timers'
import { PROCESS } from '../src/process-world.ts'
import type { ClientTimer, ClientWorld } from '../src/world.ts'
import { TICK_MS } from './promises.ts'

const SPEED = 10

/**
 * A monotonic clock that a test can skip forward, which also fires the clients' timeouts. The wall clock and interval
 * timers still use real time.
 */
export class FakeTime {
  readonly world: ClientWorld = { ...PROCESS, now: () => this.now(), after: (ms, run) => this.after(ms, run) }
  private skippedMs = 0
  private readonly waiting = new Set<{ readonly dueMs: number; readonly fire: () => void }>()
  private ticker: NodeJS.Timeout | undefined

  now(): number {
    return PROCESS.now() + this.skippedMs
  }

  /** Moves the clock, and runs the timers that are due then. */
  skip(ms: number): void {
    this.skippedMs += ms
    const nowMs = this.now()
    const due = [...this.waiting].filter(({ dueMs }) => dueMs <= nowMs).toSorted((a, b) => a.dueMs - b.dueMs)
    for (const timer of due) if (this.waiting.has(timer)) timer.fire()
  }

  /**
   * Makes the clients' time pass ten times as fast: `within(100, …)` allows one second of client time. The clock skips
   * ahead on each tick of an interval timer. A stalled process gets no ticks, so a stall on a busy machine is not
   * multiplied by ten.
   */
  hurry(): void {
    this.ticker ??= setInterval(() => this.skip((SPEED - 1) * TICK_MS), TICK_MS)
  }

  close(): void {
    clearInterval(this.ticker)
  }

  private after(ms: number, run: () => void): ClientTimer {
    const cancel = (): void => {
      this.waiting.delete(entry)
      real.cancel()
    }
    const fire = (): void => {
      cancel()
      run()
    }
    const entry = { dueMs: this.now() + ms, fire }
    const real = PROCESS.after(ms, fire)
    this.waiting.add(entry)
    const timer: ClientTimer = {
      cancel,
      unref: () => {
        real.unref()
        return timer
      },
    }
    return timer
  }
}
