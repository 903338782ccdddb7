import type { ObjectDone, ObjectSource, ObjectStore } from '@millrace/base'
import type { BucketCall, BucketCallCounts } from './status.ts'

export type BucketCounts = Readonly<Record<BucketCall, BucketCallCounts>>

const zero = (): BucketCallCounts => ({ requests: 0, failures: 0, bytes: 0 })

export function bucketCounts(): BucketCounts {
  return { put: zero(), upload: zero(), get: zero(), list: zero(), remove: zero(), abortUploads: zero() }
}

/** Counts the calls to a store, and the bytes that they transfer. */
export function countedStore(store: ObjectStore, counts: BucketCounts): ObjectStore {
  const counted = <T>(kind: BucketCall, done: ObjectDone<T>, sentBytes = 0): ObjectDone<T> => {
    counts[kind].requests++
    counts[kind].bytes += sentBytes
    return (error, value) => {
      if (error !== null) counts[kind].failures++
      else if (value instanceof Uint8Array) counts[kind].bytes += value.length
      done(error, value)
    }
  }
  const countedSource =
    (source: ObjectSource): ObjectSource =>
    (done) =>
      source((error, parts) => {
        if (error === null) for (const part of parts ?? []) counts.upload.bytes += part.length
        done(error, parts)
      })
  return {
    url: store.url,
    put: (key, bytes, done) => store.put(key, bytes, counted('put', done, bytes.length)),
    upload: (key, source, done) => store.upload(key, countedSource(source), counted('upload', done)),
    get: (key, range, done) => store.get(key, range, counted('get', done)),
    list: (query, done) => store.list(query, counted('list', done)),
    remove: (key, done) => store.remove(key, counted('remove', done)),
    abortUploads: (prefix, ageMs, done) => store.abortUploads(prefix, ageMs, counted('abortUploads', done)),
    close: () => store.close(),
  }
}
