import { NO_HEADERS, Row } from '../row.ts'
import type { StepContext } from '../task/step-context.ts'
import type { Store } from '../task/store.ts'

/** A time to live for the entries of a store, in event time. */
export interface Expiry {
  readonly timers: string
  readonly ttlMs: number
}

/** Called with the key and the value of an entry that has expired. */
export type OnExpired = (key: unknown, value: unknown, time: number) => void

/** How long an entry remains after it has expired, because timers fire with the next record. */
const GRACE_MS = 1000

/** A store whose entries may expire. */
export interface ExpiringStore<K, V> extends Store<K, V> {
  /** Expires the entry of a key if its TTL had elapsed at `time`. Otherwise it would remain until the watermark reaches its timer, which depends on other records. */
  expire(key: K, time: number): void
}

/**
 * A store whose entries expire `ttlMs` after their timestamp, if there is an expiry. An entry has one timer. If it was renewed by then, the timer sets the next
 * one.
 */
export function expiringStore<K, V>(
  context: StepContext,
  {
    store,
    expiry,
    onExpired,
  }: { readonly store: string; readonly expiry: Expiry | null; readonly onExpired?: OnExpired },
): ExpiringStore<K, V> {
  const entries = context.store<K, V>(store)
  const common = {
    get: (key: K) => entries.get(key),
    entry: (key: K) => entries.entry(key),
    delete: (key: K, timestamp: number) => entries.delete(key, timestamp),
  }
  if (expiry === null)
    return { ...common, set: (key, value, timestamp) => entries.set(key, value, timestamp), expire: () => undefined }
  const { ttlMs } = expiry
  const end = (key: K, value: V, time: number): void => {
    const { timestamp } = entries.entry(key)
    entries.delete(key, time)
    context.changes.during({ store, key, value, timestamp }, () => onExpired?.(key, value, time))
  }
  const timers = context.timers(expiry.timers, (time, key) => {
    const { value, timestamp } = entries.entry(key as K)
    if (value === undefined) return
    if (timestamp + ttlMs >= time) return timers.set(timestamp + ttlMs + 1, key)
    end(key as K, value, time)
  })
  return {
    ...common,
    expire(key, time) {
      const { value, timestamp } = entries.entry(key)
      if (value === undefined || timestamp + ttlMs + GRACE_MS >= time) return
      const row = new Row(key, null, { timestamp: timestamp + ttlMs + 1, headers: NO_HEADERS })
      context.resume(row, null, () => end(key, value, row.timestamp))
    },
    set(key, value, timestamp) {
      if (entries.get(key) === undefined) timers.set(timestamp + ttlMs + 1, key)
      entries.set(key, value, timestamp)
    },
  }
}
