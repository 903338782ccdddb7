import type { Timer, World } from '@millrace/base'

/** The longest turn, so that other work is not delayed. */
const TURN_US = 2000

/** Divides long work in the background into short turns, and limits the bytes that it reads and writes per second. */
export class PacedTurns {
  bytesPerSecond: number
  private readonly world: World
  private beganUs: number
  /** The time at which the bytes so far are within the rate. */
  private freeUs = 0
  private waiting: { readonly timer: Timer; readonly go: () => void } | null = null
  private over = false

  constructor(world: World, bytesPerSecond: number) {
    this.world = world
    this.bytesPerSecond = bytesPerSecond
    this.beganUs = world.clock.monotonicUs()
  }

  get ended(): boolean {
    return this.over
  }

  get exhausted(): boolean {
    return this.world.clock.monotonicUs() - this.beganUs > TURN_US
  }

  /** Counts bytes that were read or written. */
  spent(bytes: number): void {
    this.freeUs = Math.max(this.freeUs, this.world.clock.monotonicUs()) + (bytes / this.bytesPerSecond) * 1e6
  }

  /** Continues in a later turn, as soon as the rate allows it. */
  next(go: () => void): void {
    const wait = this.over ? 0 : Math.max(0, this.freeUs - this.world.clock.monotonicUs())
    const begin = (): void => {
      this.waiting = null
      this.beganUs = this.world.clock.monotonicUs()
      go()
    }
    this.waiting = { timer: this.world.timers.after(Math.ceil(wait), begin), go: begin }
  }

  /** Applies at once: bytes that were spent at the earlier rate do not count. */
  setRate(bytesPerSecond: number): void {
    if (bytesPerSecond === this.bytesPerSecond) return
    this.bytesPerSecond = bytesPerSecond
    this.freeUs = 0
    this.wake()
  }

  /** Ends all waiting. The work that continues finds `ended` set. */
  end(): void {
    this.over = true
    this.wake()
  }

  private wake(): void {
    const { waiting } = this
    if (waiting === null) return
    waiting.timer.cancel()
    this.waiting = { timer: this.world.timers.after(0, waiting.go), go: waiting.go }
  }
}
