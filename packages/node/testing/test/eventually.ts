import { setTimeout as sleep } from 'node:timers/promises'

/**
 * Calls `poll` until it returns something other than null. `timeoutMs` is converted to a maximum number of calls, so
 * that a busy machine, on which polling is slower, gets more time.
 */
export async function eventually<T>(
  what: string,
  poll: () => T | null | Promise<T | null>,
  timeoutMs = 15_000,
): Promise<T> {
  for (let left = timeoutMs / 20; ; left--) {
    const found = await poll()
    if (found !== null) return found
    if (left <= 0) throw new Error(`${what}: timed out after ${timeoutMs} ms`)
    await sleep(20)
  }
}
