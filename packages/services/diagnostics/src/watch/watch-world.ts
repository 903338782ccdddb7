import { MAX_TIMER_MS } from '@millrace/base'

/** The clocks and timers of a watch. */
export interface WatchWorld {
  /** Milliseconds of a clock that never goes back. */
  now(): number
  /** Milliseconds since 1970. */
  wallMs(): number
  /** Runs once after this time. Returns how to cancel it. Does not keep the process running. */
  after(ms: number, run: () => void): () => void
}

export const PROCESS: WatchWorld = {
  now: () => performance.now(),
  wallMs: () => Date.now(),
  after: (ms, run) => {
    const timer = setTimeout(run, Math.min(ms, MAX_TIMER_MS)).unref()
    return () => clearTimeout(timer)
  },
}

/** So long may a part of a refresh hold up all else that runs in the process. */
const SLICE_MS = 8

/** Divides long work, so that the event loop can do other things in between. */
export class Slices {
  private readonly world: WatchWorld
  private begunMs: number

  constructor(world: WatchWorld) {
    this.world = world
    this.begunMs = world.now()
  }

  /** Waits for the next turn of the event loop if this one has taken long enough. Call it after each piece of work. */
  async pause(): Promise<void> {
    if (this.world.now() - this.begunMs >= SLICE_MS) await this.rest()
  }

  /** Waits for the next turn in any case, for example after a large answer was read. */
  async rest(): Promise<void> {
    await new Promise<void>((resolve) => void this.world.after(0, resolve))
    this.begunMs = this.world.now()
  }
}
