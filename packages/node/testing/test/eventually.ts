import { setTimeout as sleep } from 'node:timers/promises'

const INTERVAL_MS = 20

/**
 * Calls `poll` until it returns something other than null or false. `timeoutMs` is converted to a maximum number of
 * calls, so that a busy machine, on which polling is slower, gets more time.
 */
export async function eventually<T>(
  what: string,
  poll: () => T | null | false | Promise<T | null | false>,
  timeoutMs = 15_000,
): Promise<T> {
  for (let left = timeoutMs / INTERVAL_MS; ; left--) {
    const found = await poll()
    if (found !== null && found !== false) return found
    if (left <= 0) throw new Error(`${what}: timed out after ${timeoutMs} ms`)
    await sleep(INTERVAL_MS)
  }
}

/** Waits up to a minute for a condition. */
export async function until(isTrue: () => unknown): Promise<void> {
  await eventually(String(isTrue), async () => Boolean(await isTrue()), 60_000)
}
