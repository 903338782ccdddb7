import type { Done } from '@millrace/base'
import { ioError } from './io-error.ts'

/**
 * Calls `done` with the outcome of a promise, but outside of the promise: an error thrown by `done` must crash the
 * process as an uncaught exception, not reject the promise.
 */
export function callbackify<T>(work: Promise<T>, path: string, done: Done<T>): void {
  work.then(
    (value) => process.nextTick(done, null, value),
    (error: unknown) => process.nextTick(done, ioError(path, error), undefined as T),
  )
}
