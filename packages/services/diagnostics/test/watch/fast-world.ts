import { type ClientClock, PROCESS_CLOCK } from '@millrace/client/internal'

const TIMES = 600

/** A world in which a minute passes in 100 ms, so that a watch's infrequent tasks run quickly. */
export const FAST: ClientClock = {
  ...PROCESS_CLOCK,
  now: () => performance.now() * TIMES,
  after: (ms, run) => PROCESS_CLOCK.after(ms / TIMES, run),
}
