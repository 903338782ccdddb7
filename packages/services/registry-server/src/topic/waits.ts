import { type BackoffOptions, jitteredBackoff } from '@millrace/base'
import { type ClientClock, sleep } from '@millrace/client/internal'

/** Waits for a backoff that grows with the number of consecutive failures. */
export function backOff(
  clock: ClientClock,
  options: BackoffOptions,
  failures: number,
  signal: AbortSignal,
): Promise<void> {
  return sleep(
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
