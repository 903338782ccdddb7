import type { WatchWorld } from '../../src/index.ts'

const TIMES = 600

/** A world in which a minute passes in 100 ms, so that a watch's infrequent tasks run quickly. */
export const FAST: WatchWorld = {
  now: () => performance.now() * TIMES,
  wallMs: () => Date.now(),
  after: (ms, run) => {
    const timer = setTimeout(run, ms / TIMES)
    return () => clearTimeout(timer)
  },
}
