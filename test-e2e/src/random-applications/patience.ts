import { setTimeout as sleep } from 'node:timers/promises'

const ATTEMPTS = 600
const PAUSE_MS = 500

/** Tries until it succeeds. The bound counts attempts instead of time, so that it grows when the machine is busy. */
export async function persist<T>(
  attempt: () => Promise<T>,
  isRetriable: (error: Error) => boolean = () => true,
): Promise<T> {
  for (let count = 1; ; count++) {
    try {
      return await attempt()
    } catch (error) {
      if (count === ATTEMPTS || !isRetriable(error as Error)) throw error
    }
    await sleep(PAUSE_MS)
  }
}

/** Ends early, without an error, when the signal is aborted. */
export function rest(durationMs: number, signal: AbortSignal): Promise<void> {
  return sleep(durationMs, undefined, { signal }).catch(() => undefined)
}
