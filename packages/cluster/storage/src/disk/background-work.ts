import { LIMITS, type Steps, type World } from '@millrace/base'

/**
 * The ratio of background work time to all other work time. A ratio of 1:4 gives background work a fifth of a busy
 * event loop.
 */
const SHARE = 1 / 4
const MIN_TURN_US = 2000
const MAX_TURN_US = 20_000
const MAX_PAUSE_US = 100_000

/**
 * Runs a log directory's long jobs in short time slices ("turns"): compaction, retention, searches, segment removal and
 * opening logs. All jobs share one slice per event loop iteration, so more jobs do not mean more delay for clients. The
 * slice grows with the time spent on other work, so clients cannot starve the jobs.
 */
export class BackgroundWork {
  private readonly world: World
  private waiting: (() => void)[] = []
  /** Whether a turn is running, or the next one is scheduled. */
  private isBusy = false
  private isInTurn = false
  private endUs = 0
  private stepsLeft = 0
  /** Whether the current job has yet to take a step. Every job gets one step, even if the time slice is used up. */
  private isFirstStep = false

  constructor(world: World) {
    this.world = world
  }

  /**
   * Whether a job may take another step in the current time slice. Starts a slice if none is running. If the result is
   * false, the job must call `enqueue` to resume later.
   */
  mayContinue(): boolean {
    if (!this.isBusy) {
      this.begin(0)
      this.schedule()
    }
    const may = this.isFirstStep || this.hasTime
    this.isFirstStep = false
    this.stepsLeft--
    return may
  }

  /**
   * Returns how long a job that can wait should pause. A slice overruns if the process is short of CPU time or collects
   * garbage. Clients have then waited as well, and get their share of that time first.
   */
  pauseUs(): number {
    const overrunUs = this.isInTurn ? this.world.clock.monotonicUs() - this.endUs : 0
    return overrunUs > MIN_TURN_US ? Math.min(overrunUs / SHARE, MAX_PAUSE_US) : 0
  }

  /** Runs the job in a later turn, after those already queued. */
  enqueue(job: () => void): void {
    this.waiting.push(job)
    if (!this.isBusy) this.schedule()
  }

  /** Runs the work to completion. Short work completes synchronously, unless the current turn is used up. */
  run<T>(work: Steps<T>, done: (result: T) => void = () => undefined): void {
    while (this.mayContinue()) {
      const step = work.next()
      if (step.done === true) return done(step.value)
    }
    this.enqueue(() => this.run(work, done))
  }

  private get hasTime(): boolean {
    return this.stepsLeft > 0 && this.world.clock.monotonicUs() < this.endUs
  }

  private begin(waitedUs: number): void {
    const lengthUs = Math.min(Math.max(waitedUs * SHARE, MIN_TURN_US), MAX_TURN_US)
    this.endUs = this.world.clock.monotonicUs() + lengthUs
    this.stepsLeft = LIMITS.backgroundSteps
    this.isFirstStep = true
  }

  private schedule(): void {
    const { clock, timers } = this.world
    const sinceUs = clock.monotonicUs()
    this.isBusy = true
    timers.after(0, () => this.turn(clock.monotonicUs() - sinceUs))
  }

  private turn(waitedUs: number): void {
    const jobs = this.waiting
    this.waiting = []
    this.begin(waitedUs)
    this.isInTurn = true
    let begun = 0
    for (const job of jobs) {
      if (begun > 0 && !this.hasTime) break
      begun++
      this.isFirstStep = true
      job()
    }
    this.isFirstStep = this.isInTurn = false
    this.waiting = jobs.slice(begun).concat(this.waiting)
    if (this.waiting.length > 0) this.schedule()
    else this.isBusy = false
  }
}
