import type { ObjectCall, ObjectDone, ObjectStore, OpenObjectStore } from '@millrace/base'
import type { CallbackGate, Lifecycle } from './lifecycle.ts'

type Enter = (callback: () => void) => void

/**
 * Wraps object stores so that they close when the process exits. A call can still be cancelled while its callback is
 * queued.
 */
export function killableObjects(open: OpenObjectStore, gate: CallbackGate, lifecycle: Lifecycle): OpenObjectStore {
  return (url) => {
    const store = gatedStore(open(url), gate)
    lifecycle.atEnd(() => store.close())
    return store
  }
}

function gatedStore(inner: ObjectStore, gate: CallbackGate): ObjectStore {
  const calls = new Set<ObjectCall>()

  function gated<T>(done: ObjectDone<T>, start: (done: ObjectDone<T>, enter: Enter) => ObjectCall): ObjectCall {
    const call: ObjectCall = start(
      gate.done((error, value) => (calls.delete(call) ? done(error, value) : undefined)),
      (callback) => gate.run(() => (calls.has(call) ? callback() : undefined))(),
    )
    calls.add(call)
    return { cancel: () => (calls.delete(call) ? call.cancel() : undefined) }
  }

  return {
    url: inner.url,
    put: (key, bytes, done) => gated(done, (ended) => inner.put(key, bytes, ended)),
    upload: (key, source, done) =>
      gated(done, (ended, enter) => inner.upload(key, (supply) => enter(() => source(supply)), ended)),
    get: (key, range, done) => gated(done, (ended) => inner.get(key, range, ended)),
    list: (query, done) => gated(done, (ended) => inner.list(query, ended)),
    remove: (key, done) => gated(done, (ended) => inner.remove(key, ended)),
    abortUploads: (prefix, ageMs, done) => gated(done, (ended) => inner.abortUploads(prefix, ageMs, ended)),
    close: () => {
      calls.clear()
      inner.close()
    },
  }
}
