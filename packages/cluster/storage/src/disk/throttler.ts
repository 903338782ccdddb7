import { type Timer, TokenBucket, type World } from '@millrace/base'
import type { BackgroundWork } from './background-work.ts'

/** Pauses one background job between its steps, so that it keeps to its byte rate and its share of CPU time. */
export class Throttler {
  private readonly world: World
  private readonly background: BackgroundWork
  private readonly bucket: TokenBucket
  private waiting: { readonly timer: Timer; readonly resume: () => void } | null = null
  private isEnded = false

  constructor(world: World, background: BackgroundWork, bytesPerSecond: number) {
    this.world = world
    this.background = background
    this.bucket = new TokenBucket(world.clock, 0)
    this.bucket.rate = bytesPerSecond
  }

  get bytesPerSecond(): number {
    return this.bucket.rate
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
    this.bucket.take(bytes)
  }

  /** Continues in a later turn, as soon as the rate and the share of CPU time allow it. */
  next(resume: () => void): void {
    const wait = this.isEnded ? 0 : Math.max(this.bucket.waitUs(), this.background.pauseUs())
    if (wait <= 0) this.background.enqueue(resume)
    else this.waiting = { timer: this.world.timers.after(Math.ceil(wait), () => this.wake()), resume }
  }

  /** Changes the rate immediately, and ends a pause that was computed from the old rate. */
  setRate(bytesPerSecond: number): void {
    if (bytesPerSecond === this.bytesPerSecond) return
    this.bucket.rate = bytesPerSecond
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
