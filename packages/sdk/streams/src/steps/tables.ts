import type { OperatorFactory } from '../graph/node.ts'
import { NO_HEADERS, OldValue, refusePromise, Row, type RecordFunction } from '../row.ts'
import type { StepContext } from '../task/step-context.ts'
import type { StoreEntry } from '../task/store.ts'
import { expiresAt, type Expiry, expiringStore, type OnExpired } from './expiry.ts'

/**
 * Looks up the current value of a key in a table, or with `since` the value before the changes that are being propagated. A derived table has no
 * state of its own: it computes the value. With `at`, it omits what has expired by that event time: in a backlog, the table's watermark can be far behind.
 */
export type Lookup<K, V> = (key: K, since?: number, at?: number) => StoreEntry<V>

/** Creates the lookup of a table for a step that reads its state. */
export type TableReader<K, V> = (context: StepContext) => Lookup<K, V>

/** Emits a change, unless both the old and the new value are null. */
export function emitChange(emit: (row: Row) => void, change: Row): void {
  if (change.value !== null || change.old !== null) emit(change)
}

interface Computed extends Partial<Pick<Row, 'timestamp' | 'oldTimestamp'>> {
  readonly row: Row
  readonly compute: () => unknown
  readonly computeOld: () => unknown
}

/** The results of a user function for both values of a change. */
export function emitComputed(emit: (row: Row) => void, computed: Computed): void {
  const { row, timestamp = row.timestamp, oldTimestamp = row.oldTimestamp, compute, computeOld } = computed
  const { value, error } = orNothing(compute)
  const old = new OldValue(() => orNothing(computeOld).value, oldTimestamp)
  const isLost = row.isLost || error !== undefined
  const source = { timestamp, headers: row.headers, isLost, value: row.value, bytes: row.bytes }
  // If the old value has failed, it is unknown what the downstream steps have.
  const hadValue = (): boolean => {
    const before = orNothing(computeOld)
    return before.value !== null || before.error !== undefined
  }
  if (value !== null || hadValue()) emit(new Row(row.key, value, source, old))
  if (error !== undefined) throw error.cause
}

/**
 * A value for which a user function fails is treated as missing, or its previous result would remain for ever: the downstream steps lose the old value, and
 * then the record fails.
 */
export function orNothing<T>(compute: () => T): {
  readonly value: T | null
  readonly error?: { readonly cause: unknown }
} {
  try {
    const value = compute()
    refusePromise(value, 'the value')
    return { value }
  } catch (cause) {
    return { value: null, error: { cause } }
  }
}

/** Stores the latest value of each key. */
export function storeTable(store: string, expiry: Expiry | null = null): OperatorFactory {
  return (context) => {
    const emit = context.output()
    const values = expiringStore(context, store, expiry, emitDeletion(emit))
    return (row) => {
      if (row.key === null) return context.count('withoutKey')
      if (row.value === undefined) throw new TypeError('the value is undefined')
      values.expire(row.key, row.timestamp)
      const { value: old, timestamp } = values.entry(row.key)
      if (row.value === null) values.delete(row.key, row.timestamp)
      else values.set(row.key, row.value, row.timestamp)
      const change = new Row(row.key, row.value, row, new OldValue(() => old ?? null, timestamp))
      context.changes.during({ store, key: row.key, value: old, timestamp }, () => emitChange(emit, change))
    }
  }
}

/** Notifies the steps downstream of a table that an entry has expired. */
export function emitDeletion(emit: (row: Row) => void, result = (value: unknown): unknown => value): OnExpired {
  return (key, value, timestamp) => emit(new Row(key, null, { timestamp, headers: NO_HEADERS }, result(value)))
}

export function readStore<K, V>(store: string, expiry: Expiry | null = null): TableReader<K, V> {
  return (context) => {
    const values = context.store<K, V>(store)
    return (key, since, at) => {
      const before = since === undefined ? undefined : context.changes.before(store, { key, since })
      const entry = (before as StoreEntry<V> | undefined) ?? values.entry(key)
      if (expiry === null || at === undefined || entry.value === undefined || !context.isPlausible(at)) return entry
      return at < expiresAt(context, expiry, key, entry.timestamp) ? entry : { value: undefined, timestamp: -Infinity }
    }
  }
}

/** Maps or filters the values of a table: `change` returns null for those that are filtered out. */
export function mapTable<K, V>(change: RecordFunction<K, V, unknown>): OperatorFactory {
  return (context) => {
    const emit = context.output()
    const apply = (value: unknown, { key, headers }: Row, timestamp: number): unknown =>
      value === null ? null : change(value as V, new Row(key as K, value as V, { timestamp, headers }))
    return (row) =>
      emitComputed(emit, {
        row,
        compute: () => apply(row.value, row, row.timestamp),
        computeOld: () => apply(row.old, row, row.oldTimestamp),
      })
  }
}

export function readMapped<K, V, R>(
  read: TableReader<K, V>,
  change: RecordFunction<K, V, R | null>,
): TableReader<K, R> {
  return (context) => {
    const lookup = read(context)
    return (key, since, at) => {
      const { value, timestamp } = lookup(key, since, at)
      if (value === undefined) return { value: undefined, timestamp }
      const changed = orNothing(() => change(value, new Row(key, value, { timestamp, headers: NO_HEADERS }))).value
      return { value: changed ?? undefined, timestamp }
    }
  }
}

/** Converts changes to records: without the old value, a later step adds each value instead of replacing the one before. */
export function changes(): OperatorFactory {
  return (context) => {
    const emit = context.output()
    return (row) => emit(new Row(row.key, row.value, row))
  }
}

/** Rekeys the values of a table: a change is subtracted from the old key and added to the new one. */
export function rekeyTable<K, V>(selectKey: RecordFunction<K, V, unknown>): OperatorFactory {
  return (context) => {
    const emit = context.output()
    const key = (value: unknown, row: Row, timestamp: number): unknown =>
      selectKey(value as V, new Row(row.key as K, value as V, { timestamp, headers: row.headers }))
    return (row) => {
      const { old } = row
      const from = orNothing(() => (old === null ? null : key(old, row, row.oldTimestamp))).value
      const { value: to, error } = orNothing(() => (row.value === null ? null : key(row.value, row, row.timestamp)))
      if (from !== null && to !== null && context.keyId(from) === context.keyId(to))
        return emit(new Row(to, row.value, row, old))
      if (from !== null) emit(new Row(from, null, row, old))
      if (to !== null) emit(new Row(to, row.value, row))
      if (error !== undefined) throw error.cause
    }
  }
}
