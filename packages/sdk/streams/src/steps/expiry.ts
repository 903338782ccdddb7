import { type Format, json } from '@millrace/client'
import { NO_HEADERS, Row } from '../row.ts'
import { plainKeys } from '../task/keys.ts'
import type { StepContext } from '../task/step-context.ts'
import type { Store, StoreEntry, StoreSpec } from '../task/store.ts'
import { timerStore } from '../task/timers.ts'

/** A time to live for the entries of a store, in event time. */
export interface Expiry {
  readonly timers: string
  readonly ttlMs: number
}

/**
 * Defines the two stores that a TTL needs. One holds the expiry timers, and the other maps each key to the time of its
 * timer. That map reveals keys that need a new timer, because they were written before the TTL was added or shortened.
 */
export function expiryStores(expiry: Expiry | null, key: Format<unknown>): StoreSpec[] {
  if (expiry === null) return []
  const name = `${expiry.timers}-times`
  return [
    timerStore(expiry.timers, key),
    { name, keys: plainKeys(key), value: json(), role: 'internal', isAdded: true },
  ]
}

/**
 * Returns the time at which an entry expires: the end of its TTL or the time of its timer, whichever is later. Returns
 * Infinity for a key without a timer, that is, a key that was written before the TTL was added.
 */
export function expiresAt(context: StepContext, { timers, ttlMs }: Expiry, key: unknown, timestamp: number): number {
  return Math.max(timestamp + ttlMs + 1, context.store<unknown, number>(`${timers}-times`).get(key) ?? Infinity)
}

/** Called with the key and the value of an entry that has expired. */
export type OnExpired = (key: unknown, entry: StoreEntry<unknown>, time: number) => void

/**
 * How long an entry must be past its TTL before `expire` removes it. This gives the entry's timer a chance to remove it
 * first. Timers are always slightly late, because they wait for the next record.
 */
const GRACE_MS = 1000

/** A store whose entries may expire. */
export interface ExpiringStore<K, V> extends Store<K, V> {
  /**
   * Removes a key's entry immediately if its TTL has elapsed by `time`. The entry's timer would do that too, but only
   * when the watermark advances, so results would depend on the timing of unrelated records.
   */
  expire(key: K, time: number): void
}

/**
 * Wraps a store so that entries expire `ttlMs` after their timestamp, if a TTL is set. Each entry has one timer, which
 * reschedules itself if the entry has been updated since.
 */
export function expiringStore<K, V>(
  context: StepContext,
  store: string,
  expiry: Expiry | null,
  onExpired?: OnExpired,
): ExpiringStore<K, V> {
  const entries = context.store<K, V>(store)
  const common = {
    get: (key: K) => entries.get(key),
    entry: (key: K) => entries.entry(key),
    delete: (key: K, timestamp: number) => entries.delete(key, timestamp),
    expire: (key: K, time: number) => context.expireJoined(key, time),
  }
  if (expiry === null) return { ...common, set: (key, value, time, headers) => entries.set(key, value, time, headers) }
  const { ttlMs } = expiry
  const end = (key: K, time: number): void => {
    context.expireJoined(key, time)
    const { value, timestamp, headers } = entries.entry(key)
    if (value === undefined || timestamp + ttlMs >= time) return
    entries.delete(key, time)
    const change = { store, key, value, timestamp, headers }
    context.changes.during(change, () => onExpired?.(key, change, time))
  }
  const timerTimes = context.store<unknown, number>(`${expiry.timers}-times`)
  const setTimer = (key: unknown, timestamp: number): void => {
    timers.set(timestamp + ttlMs + 1, key)
    timerTimes.set(key, timestamp + ttlMs + 1, timestamp)
  }
  const timers = context.timers(expiry.timers, (time, key) => {
    // Another timer has replaced this one.
    if ((timerTimes.get(key) ?? time) > time) return
    const { value, timestamp } = entries.entry(key as K)
    if (value !== undefined && timestamp + ttlMs >= time) return setTimer(key, timestamp)
    timerTimes.delete(key, time)
    if (value !== undefined) end(key as K, time)
  })
  const expire = (key: K, time: number): void => {
    const { value, timestamp } = entries.entry(key)
    if (value === undefined || timestamp + ttlMs + GRACE_MS >= time || !context.isPlausible(time)) return
    const row = new Row(key, null, { timestamp: timestamp + ttlMs + 1, headers: NO_HEADERS })
    context.resume(row, null, () => end(key, row.timestamp))
  }
  context.onJoinedChange((key, time) => {
    if ((timerTimes.get(key) ?? Infinity) <= time) expire(key as K, time)
  })
  return {
    ...common,
    expire(key, time) {
      context.expireJoined(key, time)
      expire(key, time)
    },
    set(key, value, time, headers) {
      const { value: before, timestamp: last } = entries.entry(key)
      const own = context.isPlausible(time) ? time : context.wallClock()
      // Keep the later of the two timestamps, so that an out-of-order record does not make its key expire sooner.
      const timestamp = before !== undefined && context.isPlausible(last) ? Math.max(own, last) : own
      const timer = timerTimes.get(key) ?? Infinity
      // A deleted key keeps its timer, which serves the next value too, unless it is already due.
      const isSpent = before === undefined && timer <= Math.max(timestamp, context.watermark())
      if (isSpent || timer > timestamp + ttlMs + 1) setTimer(key, timestamp)
      entries.set(key, value, timestamp, headers)
    },
  }
}
