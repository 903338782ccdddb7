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

/** Wraps a source, so that the deadline of its call is suspended while the source is asked. */
type Untimed = (source: ObjectSource) => ObjectSource

/**
 * Cancels every call that takes longer than `timeoutUs`, and fails it with EAGAIN. The deadline of an `upload` restarts with each piece,
 * and does not run while the source is asked.
 */
export function withDeadlines(store: ObjectStore, timers: Timers, timeoutUs: number): ObjectStore {
  const calls = new Set<ObjectCall>()

  function timed<T>(
    key: string,
    done: ObjectDone<T>,
    start: (done: ObjectDone<T>, untimed: Untimed) => ObjectCall,
  ): ObjectCall {
    let timer: Timer | undefined
    const end = (): boolean => {
      timer?.cancel()
      return calls.delete(call)
    }
    const call: ObjectCall = { cancel: () => (end() ? inner.cancel() : undefined) }
    const expire = (): void => {
      call.cancel()
      const message = `the object store did not respond within ${timeoutUs / 1000} ms`
      done(new IoError('EAGAIN', `${store.url}/${key}`, message), undefined as T)
    }
    const untimed: Untimed = (source) => (supply) => {
      timer?.cancel()
      source((error, piece) => {
        if (!calls.has(call)) return
        timer = timers.after(timeoutUs, expire)
        supply(error, piece)
      })
    }
    calls.add(call)
    timer = timers.after(timeoutUs, expire)
    const inner = start((error, value) => (end() ? done(error, value) : undefined), untimed)
    return call
  }

  return {
    url: store.url,
    put: (key, bytes, done) => timed(key, done, (ended) => store.put(key, bytes, ended)),
    upload: (key, source, done) => timed(key, done, (ended, untimed) => store.upload(key, untimed(source), ended)),
    get: (key, range, done) => timed(key, done, (ended) => store.get(key, range, ended)),
    list: (query, done) => timed(query.prefix, done, (ended) => store.list(query, ended)),
    remove: (key, done) => timed(key, done, (ended) => store.remove(key, ended)),
    abortUploads: (prefix, ageMs, done) => timed(prefix, done, (ended) => store.abortUploads(prefix, ageMs, ended)),
    close: () => {
      for (const call of calls) call.cancel()
      store.close()
    },
  }
}

/** Joins all pages of a listing. It fails if any page fails. */
export function listAll(store: ObjectStore, query: ObjectQuery, done: ObjectDone<ObjectPage>): ObjectCall {
  const objects: ObjectEntry[] = []
  const folders: string[] = []
  const listed: ObjectDone<ObjectPage> = (error, page) => {
    if (error !== null) return done(error, page)
    objects.push(...page.objects)
    folders.push(...page.folders)
    if (page.cursor === null) done(null, { objects, folders, cursor: null })
    else call = store.list({ ...query, cursor: page.cursor }, listed)
  }
  let call = store.list(query, listed)
  return { cancel: () => call.cancel() }
}
