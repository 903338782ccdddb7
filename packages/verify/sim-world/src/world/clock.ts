import type { Clock } from '@millrace/base'
import type { Schedule } from '../interfaces.ts'

/** The wall clock at the beginning of a run: 1 January 2026. */
export const EPOCH_MS = 1_767_225_600_000

/** How the clocks of a machine differ from virtual time. */
export interface ClockErrors {
  /** How many microseconds the monotonic clock gains per second. */
  readonly driftPpm?: number
  readonly wallOffsetMs?: number
}

/** The clocks of one machine. They are computed from the virtual time of the run. */
export class SimClock implements Clock {
  private readonly schedule: Pick<Schedule, 'nowUs'>
  private wallOffsetMs: number
  private rate: number
  /** The monotonic clock showed `baseUs` at the virtual time `sinceUs`. */
  private sinceUs: number
  private baseUs: number

  constructor(schedule: Pick<Schedule, 'nowUs'>, { driftPpm = 0, wallOffsetMs = 0 }: ClockErrors = {}) {
    this.schedule = schedule
    this.wallOffsetMs = wallOffsetMs
    this.rate = 1 + driftPpm / 1e6
    this.sinceUs = schedule.nowUs
    this.baseUs = schedule.nowUs
  }

  monotonicUs(): number {
    const passed = this.schedule.nowUs - this.sinceUs
    return this.baseUs + (this.rate === 1 ? passed : Math.floor(passed * this.rate))
  }

  wallMs(): number {
    return EPOCH_MS + this.wallOffsetMs + Math.floor(this.monotonicUs() / 1000)
  }

  /** Sets the wall clock forward, or back if negative. */
  jump(byMs: number): void {
    this.wallOffsetMs += Math.round(byMs)
  }

  /** Sets the wall clock to the virtual time. */
  setRight(): void {
    this.wallOffsetMs = Math.floor(this.schedule.nowUs / 1000) - Math.floor(this.monotonicUs() / 1000)
  }

  /** Changes the rate at which the clocks run. */
  skew(driftPpm: number): void {
    this.baseUs = this.monotonicUs()
    this.sinceUs = this.schedule.nowUs
    this.rate = 1 + driftPpm / 1e6
  }

  /** How much virtual time must pass until the monotonic clock has advanced by `byUs` at its present rate. */
  trueUs(byUs: number): number {
    return this.rate === 1 ? byUs : Math.ceil((byUs + 1) / this.rate)
  }

  /** The clocks for a process that starts now: its monotonic clock starts at 0. */
  ofProcess(): ProcessClock {
    return new ProcessClock(this)
  }
}

/** The clocks of one process. */
export class ProcessClock implements Clock {
  private readonly machine: SimClock
  private readonly startUs: number

  constructor(machine: SimClock) {
    this.machine = machine
    this.startUs = machine.monotonicUs()
  }

  monotonicUs(): number {
    return this.machine.monotonicUs() - this.startUs
  }

  wallMs(): number {
    return this.machine.wallMs()
  }

  trueUs(byUs: number): number {
    return this.machine.trueUs(byUs)
  }
}
