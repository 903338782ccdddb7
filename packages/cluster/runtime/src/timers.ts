// Import the timer functions, so that nodes keep running when an application's tests replace the globals with fake
// timers.
import { clearImmediate, clearTimeout, setImmediate, setTimeout } from 'node:timers'
import { type Clock, MAX_TIMER_MS, type Timer, type Timers } from '@millrace/base'

/**
 * The maximum number of rounds of end-of-turn callbacks in one event loop turn. Callbacks can register further
 * callbacks, so without a limit they could keep the event loop from reading input.
 */
const ROUNDS_PER_TURN = 16

/**
 * Timers on Node's event loop.
 *
 * `after` has the 1 ms resolution of `setTimeout`, and never fires early according to the monotonic clock. With a delay
 * of 0, it fires once the current input has been processed.
 *
 * `endOfTurn` uses `setImmediate`, which fires after the poll phase has handled all ready sockets and completed disk
 * calls. `process.nextTick` or a microtask would run after each socket, so nothing would be batched. If an end-of-turn
 * callback registers more callbacks, they run in the same turn, up to a limit.
 */
export class SystemTimers implements Timers {
  private readonly clock: Clock
  private pending: (() => void)[] = []
  private scheduled = false

  constructor(clock: Clock) {
    this.clock = clock
  }

  after(delayUs: number, run: () => void): Timer {
    if (delayUs <= 0) {
      const immediate = setImmediate(run)
      return { cancel: () => clearImmediate(immediate) }
    }
    return new SystemTimer(this.clock, this.clock.monotonicUs() + delayUs, run)
  }

  endOfTurn(run: () => void): void {
    this.pending.push(run)
    if (!this.scheduled) this.schedule()
  }

  private schedule(): void {
    this.scheduled = true
    setImmediate(this.runTurn)
  }

  private readonly runTurn = (): void => {
    try {
      for (let round = 0; round < ROUNDS_PER_TURN && this.pending.length > 0; round++) this.runRound()
    } finally {
      this.scheduled = false
      if (this.pending.length > 0) this.schedule()
    }
  }

  private runRound(): void {
    const batch = this.pending
    this.pending = []
    let at = 0
    try {
      while (at < batch.length) (batch[at++] as () => void)()
    } finally {
      // If a callback threw, requeue the rest of the batch so that it still runs.
      if (at < batch.length) this.pending = batch.slice(at).concat(this.pending)
    }
  }
}

class SystemTimer implements Timer {
  private readonly clock: Clock
  private readonly dueUs: number
  private readonly run: () => void
  private timeout: NodeJS.Timeout

  constructor(clock: Clock, dueUs: number, run: () => void) {
    this.clock = clock
    this.dueUs = dueUs
    this.run = run
    this.timeout = this.arm()
  }

  cancel(): void {
    clearTimeout(this.timeout)
  }

  private arm(): NodeJS.Timeout {
    const delayMs = Math.ceil((this.dueUs - this.clock.monotonicUs()) / 1000)
    // A delay above `MAX_TIMER_MS` is split into several timeouts.
    return setTimeout(this.fire, Math.min(Math.max(delayMs, 1), MAX_TIMER_MS))
  }

  private readonly fire = (): void => {
    // Rearm the timer if it fired early. The event loop's clock counts whole milliseconds, and can be up to 1 ms ahead
    // of the monotonic clock.
    if (this.clock.monotonicUs() < this.dueUs) this.timeout = this.arm()
    else this.run()
  }
}
