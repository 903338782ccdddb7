import { batchSteps, LIMITS, type Steps, type Timer, type World } from '@millrace/base'

/** A scan pauses this many times as long as its last step took. */
const PAUSE_RATIO = 4
/** A step can include a wait for another broker, which must not delay the scan much further. */
const MAX_PAUSE_US = 250_000

/** Limits a lag scan to a fifth of the time, so that monitoring many groups does not slow the clients. */
export class ScanPacer {
  private readonly world: Pick<World, 'clock' | 'timers'>
  private beganUs = 0
  private timer: Timer | null = null
  private isEnded = false

  constructor(world: Pick<World, 'clock' | 'timers'>) {
    this.world = world
  }

  /** Runs short steps in batches, with a pause after each. A single batch completes synchronously. */
  run(steps: Steps, done: () => void): void {
    const batches = batchSteps(LIMITS.lagOffsetsPerTurn, steps)
    const next = (): void => (batches.next().done === true ? done() : this.pause(next))
    this.resume(next)
  }

  /** Ends the current step, and begins the next one after its pause. */
  readonly pause = (next: () => void): void => {
    const { clock, timers } = this.world
    const pauseUs = Math.min(PAUSE_RATIO * (clock.monotonicUs() - this.beganUs), MAX_PAUSE_US)
    if (!this.isEnded) this.timer = timers.after(Math.ceil(pauseUs), () => this.resume(next))
  }

  /** Abandons the scan. No further step runs. */
  end(): void {
    this.isEnded = true
    this.timer?.cancel()
  }

  private resume(step: () => void): void {
    this.beganUs = this.world.clock.monotonicUs()
    if (!this.isEnded) step()
  }
}
