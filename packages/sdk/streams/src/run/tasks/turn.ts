import type { World } from '../world.ts'

const MAX_STEPS = 500
const MAX_MS = 50
/** For steps faster than this, reading the clock after each one would be a measurable overhead. */
const QUICK_MS = 0.02
const QUICK_STEPS = 8

/**
 * Limits how much work (records, timers, job steps) a task does before it yields to the event loop. Without a limit,
 * the worker's group session would time out.
 */
export class Turn {
  private readonly world: Pick<World, 'now'>
  private stepsLeft = MAX_STEPS
  private endsAt = Infinity
  private readAt = 0
  /** The clock is read after this many steps. */
  private stride = 1

  constructor(world: Pick<World, 'now'>) {
    this.world = world
  }

  begin(): void {
    this.readAt = this.world.now()
    this.endsAt = this.readAt + MAX_MS
    this.stepsLeft = MAX_STEPS
    this.stride = 1
  }

  /** Counts a step, and returns whether the turn has room for another. */
  step(): boolean {
    if (--this.stepsLeft > 0 && this.stepsLeft % this.stride === 0) {
      const now = this.world.now()
      if (now >= this.endsAt) this.stepsLeft = 0
      this.stride = now - this.readAt < this.stride * QUICK_MS ? QUICK_STEPS : 1
      this.readAt = now
    }
    return this.stepsLeft > 0
  }
}
