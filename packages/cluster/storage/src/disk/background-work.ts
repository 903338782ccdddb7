import { LIMITS, type Steps, type World } from '@millrace/base'

/** Background work gets this much time for each unit that the rest of the node has taken: a fifth of a busy event loop. */
const SHARE = 1 / 4
const MIN_TURN_US = 2000
const MAX_TURN_US = 20_000

/**
 * Runs all work of a log directory that grows with its logs, in short turns: compaction, retention, searches, the removal of segments and
 * the opening of logs. The jobs share one turn in each round of the event loop, so their number does not delay clients. The turn grows
 * with the time that others have taken, so clients do not starve the jobs.
 */
export class BackgroundWork {
  private readonly world: World
  private waiting: (() => void)[] = []
  /** Whether a turn is running, or the next one is scheduled. */
  private isBusy = false
  private endUs = 0
  private stepsLeft = 0
  /** Each job may take one step, even if the turn is used up. */
  private isFirstStep = false

  constructor(world: World) {
    this.world = world
  }

  /** Call before each step of long work. If it returns false, continue with `enqueue`. Begins a turn if there is none. */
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
    let begun = 0
    for (const job of jobs) {
      if (begun > 0 && !this.hasTime) break
      begun++
      this.isFirstStep = true
      job()
    }
    this.isFirstStep = false
    this.waiting = jobs.slice(begun).concat(this.waiting)
    if (this.waiting.length > 0) this.schedule()
    else this.isBusy = false
  }
}
