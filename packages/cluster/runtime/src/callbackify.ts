import type { Done } from '@millrace/base'
import { ioError } from './io-error.ts'

/**
 * Calls `done` with the outcome of a promise. The call is made outside the promise chain, so that an error thrown by
 * `done` crashes the process as an uncaught exception instead of becoming a rejection.
 */
export function callbackify<T>(work: Promise<T>, path: string, done: Done<T>): void {
  work.then(
    (value) => process.nextTick(done, null, value),
    (error: unknown) => process.nextTick(done, ioError(path, error), undefined as T),
  )
}
