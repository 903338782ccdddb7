import type { Random, Timer, Timers } from '@millrace/base'
import type { Incarnation, Schedule } from '../interfaces.ts'
import type { ProcessClock } from './clock.ts'

/** The maximum random delay added to a timer, to imitate a busy event loop. */
const LATE_US = 1000

/** The timers of one process. Their delays are measured on that process's monotonic clock. */
export class SimTimers implements Timers {
  private readonly schedule: Schedule
  private readonly incarnation: Incarnation
  private readonly clock: ProcessClock
  private readonly random: Random

  // oxlint-disable-next-line max-params -- what a process has.
  constructor(schedule: Schedule, incarnation: Incarnation, clock: ProcessClock, random: Random) {
    this.schedule = schedule
    this.incarnation = incarnation
    this.clock = clock
    this.random = random
  }

  /**
   * Sets a timer. Timers with a delay of 0 run in the next turn, in call order. They are actually delayed by 1 µs, so
   * that virtual time still advances during an endless chain of such timers.
   */
  after(delayUs: number, run: () => void): Timer {
    if (delayUs <= 0) return this.schedule.post(1, this.incarnation, run, this.incarnation.name)
    return new SimTimer(this, this.clock.monotonicUs() + Math.ceil(delayUs), run)
  }

  endOfTurn(run: () => void): void {
    this.schedule.endOfTurn(this.incarnation, run)
  }

  /** Calls `wake` when the clock shows `dueUs`, or a little later. */
  arm(dueUs: number, wake: () => void): Timer {
    const delayUs = this.clock.trueUs(dueUs - this.clock.monotonicUs())
    return this.schedule.post(delayUs + this.random.below(LATE_US), this.incarnation, wake)
  }

  isDue(dueUs: number): boolean {
    return this.clock.monotonicUs() >= dueUs
  }
}

class SimTimer implements Timer {
  private readonly timers: SimTimers
  private readonly dueUs: number
  private readonly run: () => void
  private timer: Timer

  constructor(timers: SimTimers, dueUs: number, run: () => void) {
    this.timers = timers
    this.dueUs = dueUs
    this.run = run
    this.timer = timers.arm(dueUs, this.wake)
  }

  cancel(): void {
    this.timer.cancel()
  }

  /** Fires the timer, or rearms it if the clock has slowed down since it was set. */
  private readonly wake = (): void => {
    if (this.timers.isDue(this.dueUs)) this.run()
    else this.timer = this.timers.arm(this.dueUs, this.wake)
  }
}
