import { MAX_TIMER_MS, type BackoffOptions, jitteredBackoff } from '@millrace/base'

/** The log's only source of timers and randomness, so that the simulator can run it in virtual time. */
export interface Clock {
  after(ms: number, run: () => void): { cancel(): void }
  /** Returns a random number in [0, 1). */
  random(): number
}

export const PROCESS_CLOCK: Clock = {
  after: (ms, run) => {
    const timer = setTimeout(run, Math.min(ms, MAX_TIMER_MS))
    return { cancel: () => clearTimeout(timer) }
  },
  random: () => Math.random(),
}

/** Resolves after this time, or when the signal is aborted. Never rejects. */
export function pause(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) return resolve()
    const end = (): void => {
      timer.cancel()
      signal.removeEventListener('abort', end)
      resolve()
    }
    const timer = clock.after(ms, end)
    signal.addEventListener('abort', end, { once: true })
  })
}

/** Waits for a backoff that grows with the number of consecutive failures. */
export function backOff(clock: Clock, options: BackoffOptions, failures: number, signal: AbortSignal): Promise<void> {
  return pause(
    clock,
    jitteredBackoff(options, failures, () => clock.random()),
    signal,
  )
}

/** Settles like `promise`, but rejects with the signal's reason as soon as the signal is aborted. */
export async function unlessAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  const { promise: aborted, reject } = Promise.withResolvers<never>()
  const stop = (): void => reject(signal.reason as Error)
  signal.addEventListener('abort', stop, { once: true })
  if (signal.aborted) stop()
  try {
    return await Promise.race([promise, aborted])
  } finally {
    signal.removeEventListener('abort', stop)
  }
}
