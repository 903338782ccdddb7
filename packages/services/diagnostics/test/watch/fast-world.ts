import type { WatchWorld } from '../../src/index.ts'

const TIMES = 600

/** A minute lasts a tenth of a second, so that a watch does soon what it does seldom. */
export const FAST: WatchWorld = {
  now: () => performance.now() * TIMES,
  wallMs: () => Date.now(),
  after: (ms, run) => {
    const timer = setTimeout(run, ms / TIMES)
    return () => clearTimeout(timer)
  },
}
