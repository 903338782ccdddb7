import type { World } from '@millrace/base'
import type { DiskSpace } from './disk-space.ts'

/** How many logs are handled between two pauses. */
export const LOGS_PER_PAUSE = 32
/** A pause lasts this many times as long as the work before it. */
const PAUSE_FACTOR = 2
const MAX_PAUSE_US = 100_000

export interface PauseDeps {
  readonly world: World
  readonly space: Pick<DiskSpace, 'writtenBytes'>
}

/**
 * Paces asynchronous work that creates files for many logs, which would otherwise take all CPU time from producers.
 * Call this before a part of the work, and the returned function after it. That function calls `resume` after a pause,
 * or at once if nothing was appended meanwhile.
 */
export function producerPause({ world, space }: PauseDeps): (resume: () => void) => void {
  const beganUs = world.clock.monotonicUs()
  const { writtenBytes } = space
  return (resume) => {
    if (space.writtenBytes === writtenBytes) return resume()
    world.timers.after(Math.min(PAUSE_FACTOR * (world.clock.monotonicUs() - beganUs), MAX_PAUSE_US), resume)
  }
}
