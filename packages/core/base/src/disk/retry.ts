import type { IoError } from '../errors/errors.ts'
import type { Done, Timers } from '../world/world.ts'

/** The interval between attempts. */
const RETRY_US = 1_000_000

/**
 * Retries a call every second while it fails with an error for which `shouldRetry` returns true. The call must be safe
 * to retry after such an error.
 */
export function retryWhile<T>(
  timers: Timers,
  shouldRetry: (error: IoError) => boolean,
  call: (done: Done<T>) => void,
): (done: Done<T>) => void {
  return (done) => {
    const attempt = (): void =>
      call((error, value) => {
        if (error !== null && shouldRetry(error)) timers.after(RETRY_US, attempt)
        else done(error, value)
      })
    attempt()
  }
}

/** Retries a call every second while the disk is full (ENOSPC) and `shouldRetry` returns true. */
export function retryWhileDiskFull<T>(
  timers: Timers,
  shouldRetry: () => boolean,
  call: (done: Done<T>) => void,
): (done: Done<T>) => void {
  return retryWhile(timers, ({ code }) => code === 'ENOSPC' && shouldRetry(), call)
}
