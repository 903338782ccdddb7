import type { World } from '../world.ts'

const MAX_STEPS = 500
const MAX_MS = 50
/** Steps that take less than this are so quick that reading the clock for each of them would show. */
const QUICK_MS = 0.02
const QUICK_STEPS = 8

/**
 * Limits the records, timers and steps of jobs that a task handles before it yields to sockets and other tasks.
 * Otherwise the worker's session would time out.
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

  /** Counts a step, and returns whether another one fits. */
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
