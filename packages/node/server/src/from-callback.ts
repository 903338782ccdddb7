import type { Done } from '@millrace/base'

/** Turns a call with a `Done` callback into a promise. Only for start and stop. */
export function fromCallback<T>(call: (done: Done<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => call((error, value) => (error === null ? resolve(value) : reject(error))))
}
