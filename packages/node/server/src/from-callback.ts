import type { Done } from '@millrace/base'

/** Converts a call with a `Done` callback to a promise. Use it only during startup and shutdown. */
export function fromCallback<T>(call: (done: Done<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => call((error, value) => (error === null ? resolve(value) : reject(error))))
}
