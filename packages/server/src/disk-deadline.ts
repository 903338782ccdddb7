import { IoError, type Timers } from '@millrace/base'

/** How long a start waits for a step that needs a few calls to a disk. */
const SECONDS = 20

/**
 * Rejects with an `IoError` if work on the folder `path` does not end, because its disk hangs. Time is counted in ticks, so a pause of the process
 * counts once.
 */
export function unlessHanging<T>(timers: Timers, path: string, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    let left = SECONDS
    const tick = (): void => {
      if (--left > 0) timer = timers.after(1_000_000, tick)
      else reject(new IoError('EOTHER', path, `the disk has not answered for ${SECONDS} seconds`))
    }
    let timer = timers.after(1_000_000, tick)
    work.finally(() => timer.cancel()).then(resolve, reject)
  })
}
