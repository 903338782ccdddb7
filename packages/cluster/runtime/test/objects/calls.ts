import type { IoError, ObjectDone, ObjectSource } from '@millrace/base'

/** Wraps an object store call in a promise. */
export function called<T = unknown>(call: (done: ObjectDone<T>) => unknown): Promise<T> {
  return new Promise((resolve, reject) => call((error, value) => (error === null ? resolve(value) : reject(error))))
}

/** The error code of a call, or `ok`. */
export function outcome(call: (done: ObjectDone<unknown>) => unknown): Promise<string> {
  return called(call).then(
    () => 'ok',
    ({ code }: IoError) => code,
  )
}

/** Returns an upload source that yields `piece` `count` times, and then calls `atEnd`. */
export function repeated(
  piece: Uint8Array,
  count: number,
  atEnd: ObjectSource = (done) => done(null, null),
): ObjectSource {
  let left = count
  return (done) => (left-- > 0 ? done(null, [piece]) : atEnd(done))
}
