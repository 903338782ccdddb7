import { setTimeout as sleep } from 'node:timers/promises'
import type { KafkaError } from '../src/index.ts'

export const TICK_MS = 5

/**
 * Rejects if the promise takes longer than `ms`. It counts timer ticks rather than time, so a busy machine does not
 * fail tests.
 */
export async function within<T>(ms: number, promised: Promise<T>): Promise<T> {
  const settled = promised.then(
    () => true,
    () => true,
  )
  for (let left = ms / TICK_MS; !(await Promise.race([settled, sleep(TICK_MS, false)])); left--)
    if (left <= 0) throw new Error(`not within ${ms} ms`)
  return promised
}

/** The error with which a promise rejects. */
export function failureOf<E extends Error = KafkaError>(promise: Promise<unknown>): Promise<E> {
  return promise.then(
    () => new Error('it did not fail') as E,
    (error: E) => error,
  )
}
