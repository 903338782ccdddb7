import type { Timer, World } from '@millrace/base'
import type { BackgroundWork } from './background-work.ts'

/** Limits the bytes per second that one background job reads and writes. */
export class Throttler {
  bytesPerSecond: number
  private readonly world: World
  private readonly background: BackgroundWork
  /** The earliest time at which the job may continue without exceeding its rate. */
  private freeUs = 0
  private waiting: { readonly timer: Timer; readonly resume: () => void } | null = null
  private isEnded = false

  constructor(world: World, background: BackgroundWork, bytesPerSecond: number) {
    this.world = world
    this.background = background
    this.bytesPerSecond = bytesPerSecond
  }

  get ended(): boolean {
    return this.isEnded
  }

  /** Whether the job may take another step now. If not, continue with `next`. */
  mayContinue(): boolean {
    return this.background.mayContinue()
  }

  /** Counts bytes that were read or written. */
  record(bytes: number): void {
    this.freeUs = Math.max(this.freeUs, this.world.clock.monotonicUs()) + (bytes / this.bytesPerSecond) * 1e6
  }

  /** Continues in a later turn, as soon as the rate and the share of CPU time allow it. */
  next(resume: () => void): void {
    const wait = this.isEnded ? 0 : Math.max(this.freeUs - this.world.clock.monotonicUs(), this.background.pauseUs())
    if (wait <= 0) this.background.enqueue(resume)
    else this.waiting = { timer: this.world.timers.after(Math.ceil(wait), () => this.wake()), resume }
  }

  /** Changes the rate immediately, forgetting the bytes that were counted at the old rate. */
  setRate(bytesPerSecond: number): void {
    if (bytesPerSecond === this.bytesPerSecond) return
    this.bytesPerSecond = bytesPerSecond
    this.freeUs = 0
    this.wake()
  }

  /** Wakes all waiting work, which then finds `ended` set. */
  end(): void {
    this.isEnded = true
    this.wake()
  }

  private wake(): void {
    const { waiting } = this
    if (waiting === null) return
    this.waiting = null
    waiting.timer.cancel()
    this.background.enqueue(waiting.resume)
  }
}
