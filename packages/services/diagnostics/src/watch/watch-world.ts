import { MAX_TIMER_MS, TimeSlicer } from '@millrace/base'

/** The clocks and timers of a watch. */
export interface WatchWorld {
  /** The current time on a monotonic clock, in milliseconds. */
  now(): number
  /** The current time in epoch milliseconds. */
  wallMs(): number
  /** Calls `run` once after `ms`, and returns a function that cancels it. The timer does not keep the process alive. */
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
export function timeSlicer(world: WatchWorld): TimeSlicer {
  return new TimeSlicer(world, SLICE_MS, () => new Promise((resolve) => void world.after(0, resolve)))
}
