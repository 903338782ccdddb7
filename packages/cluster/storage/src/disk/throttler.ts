import type { Timer, World } from '@millrace/base'
import type { BackgroundWork } from './background-work.ts'

/** The turns of one background job, throttled by the bytes that it reads and writes per second. */
export class Throttler {
  bytesPerSecond: number
  private readonly world: World
  private readonly background: BackgroundWork
  /** The time at which the bytes so far are within the rate. */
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

  /** Call before each step. If it returns false, continue with `next`. */
  mayContinue(): boolean {
    return this.background.mayContinue()
  }

  /** Counts bytes that were read or written. */
  record(bytes: number): void {
    this.freeUs = Math.max(this.freeUs, this.world.clock.monotonicUs()) + (bytes / this.bytesPerSecond) * 1e6
  }

  /** Continues in a later turn, as soon as the rate allows it. */
  next(resume: () => void): void {
    const wait = this.isEnded ? 0 : this.freeUs - this.world.clock.monotonicUs()
    if (wait <= 0) this.background.enqueue(resume)
    else this.waiting = { timer: this.world.timers.after(Math.ceil(wait), () => this.wake()), resume }
  }

  /** Applies at once: bytes that were spent at the earlier rate are ignored. */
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
