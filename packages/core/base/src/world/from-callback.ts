import type { Done } from './world.ts'

/** Converts a call with a `Done` callback to a promise. Use it only off the data path. */
export function fromCallback<T>(call: (done: Done<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => call((error, value) => (error === null ? resolve(value) : reject(error))))
}
