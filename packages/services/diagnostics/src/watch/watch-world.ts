import { MAX_TIMER_MS } from '@millrace/base'

/** The clocks and timers of a watch. */
export interface WatchWorld {
  /** Milliseconds of a monotonic clock. */
  now(): number
  /** Epoch milliseconds. */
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

/** How long one part of a refresh may block the event loop. */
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

  /** Always yields to the event loop, for example after a large response was read. */
  async rest(): Promise<void> {
    await new Promise<void>((resolve) => void this.world.after(0, resolve))
    this.begunMs = this.world.now()
  }
}
