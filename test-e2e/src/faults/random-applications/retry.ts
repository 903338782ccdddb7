import { setTimeout as sleep } from 'node:timers/promises'

const ATTEMPTS = 600
const PAUSE_MS = 500
/** An overall time limit, in case every attempt runs into a timeout. */
const LONGEST_MS = 900_000

/** Retries until `attempt` succeeds. The limit is a number of attempts, so a busy machine gets more time. */
export async function persist<T>(
  attempt: () => Promise<T>,
  isRetriable: (error: Error) => boolean = () => true,
): Promise<T> {
  const endMs = Date.now() + LONGEST_MS
  for (let count = 1; ; count++) {
    try {
      return await attempt()
    } catch (error) {
      if (count === ATTEMPTS || Date.now() > endMs || !isRetriable(error as Error)) throw error
    }
    await sleep(PAUSE_MS)
  }
}

/** Sleeps, but returns early without an error if the signal is aborted. */
export function rest(durationMs: number, signal: AbortSignal): Promise<void> {
  return sleep(durationMs, undefined, { signal }).catch(() => undefined)
}
