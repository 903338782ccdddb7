import { IoError } from '../errors/errors.ts'
import type {
  ObjectCall,
  ObjectDone,
  ObjectEntry,
  ObjectPage,
  ObjectQuery,
  ObjectSource,
  ObjectStore,
} from './object-store.ts'
import type { Timer, Timers } from './world.ts'

/** Wraps an upload's data source, so that time spent waiting for data does not count toward the timeout. */
type Untimed = (source: ObjectSource) => ObjectSource

/**
 * After an upload's last piece, the store needs extra time to send its buffer and join the parts. The timeout is
 * therefore multiplied by 1 + floor(object size / `bytes`). This factor is capped at `maxTimeouts`.
 */
const COMPLETION = { bytes: 8 * 2 ** 20, maxTimeouts: 10 }

/**
 * Wraps a store so that a call is cancelled, and fails with EAGAIN, after `timeoutUs`. `setting` is the name of the
 * timeout setting, for the error message. For an upload, the timeout restarts with each piece of data, and does not run
 * while the store waits for the next piece.
 */
export function withDeadlines(store: ObjectStore, timers: Timers, timeoutUs: number, setting?: string): ObjectStore {
  const advice = setting === undefined ? '' : `; if it is only slow, raise ${setting}`
  const calls = new Set<ObjectCall>()

  function callWithDeadline<T>(
    key: string,
    done: ObjectDone<T>,
    start: (done: ObjectDone<T>, untimed: Untimed) => ObjectCall,
  ): ObjectCall {
    let timer: Timer | undefined
    let suppliedBytes = 0
    const end = (): boolean => {
      timer?.cancel()
      return calls.delete(call)
    }
    const call: ObjectCall = { cancel: () => (end() ? inner.cancel() : undefined) }
    const deadline = (delayUs: number): Timer =>
      timers.after(delayUs, () => {
        call.cancel()
        const message = `the object store did not respond within ${delayUs / 1000} ms${advice}`
        done(new IoError('EAGAIN', `${store.url}/${key}`, message), undefined as T)
      })
    const untimed: Untimed = (source) => (supply) => {
      timer?.cancel()
      source((error, piece) => {
        if (!calls.has(call)) return
        for (const { length } of piece ?? []) suppliedBytes += length
        const timeouts = piece === null ? 1 + Math.floor(suppliedBytes / COMPLETION.bytes) : 1
        timer = deadline(timeoutUs * Math.min(timeouts, COMPLETION.maxTimeouts))
        supply(error, piece)
      })
    }
    calls.add(call)
    timer = deadline(timeoutUs)
    const inner = start((error, value) => (end() ? done(error, value) : undefined), untimed)
    return call
  }

  return {
    url: store.url,
    put: (key, bytes, done) => callWithDeadline(key, done, (ended) => store.put(key, bytes, ended)),
    upload: (key, source, done) =>
      callWithDeadline(key, done, (ended, untimed) => store.upload(key, untimed(source), ended)),
    get: (key, range, done) => callWithDeadline(key, done, (ended) => store.get(key, range, ended)),
    list: (query, done) => callWithDeadline(query.prefix, done, (ended) => store.list(query, ended)),
    remove: (key, done) => callWithDeadline(key, done, (ended) => store.remove(key, ended)),
    abortUploads: (prefix, ageMs, done) =>
      callWithDeadline(prefix, done, (ended) => store.abortUploads(prefix, ageMs, ended)),
    close: () => {
      for (const call of calls) call.cancel()
      store.close()
    },
  }
}

/** Sorts the objects of a listing by their keys. */
export function sortedByKey(objects: readonly ObjectEntry[]): ObjectEntry[] {
  return objects.toSorted((a, b) => (a.key < b.key ? -1 : Number(a.key > b.key)))
}

/** Fetches all pages of a listing, and returns them as one sorted page. Fails if any page fails. */
export function listAll(store: ObjectStore, query: ObjectQuery, done: ObjectDone<ObjectPage>): ObjectCall {
  const objects: ObjectEntry[] = []
  const prefixes: string[] = []
  const listed: ObjectDone<ObjectPage> = (error, page) => {
    if (error !== null) return done(error, page)
    objects.push(...page.objects)
    prefixes.push(...page.commonPrefixes)
    if (page.cursor === null)
      done(null, { objects: sortedByKey(objects), commonPrefixes: prefixes.toSorted(), cursor: null })
    else call = store.list({ ...query, cursor: page.cursor }, listed)
  }
  let call = store.list(query, listed)
  return { cancel: () => call.cancel() }
}
