import type { OperatorFactory } from '../graph/node.ts'
import {
  NO_HEADERS,
  OldValue,
  refusePromise,
  Row,
  type RecordFunction,
  type StoredDetails,
  type StreamRecord,
} from '../row.ts'
import { requireKey, type StepContext } from '../task/step-context.ts'
import type { StoreEntry } from '../task/store.ts'
import { PARTLY_EMITTED } from '../task/step-error.ts'
import { expiresAt, type Expiry, expiringStore, type OnExpired } from './expiry.ts'

/**
 * Looks up the current value of a key in a table. A derived table has no state of its own, and computes the value.
 *
 * `since` is an index into the changes that the current record has caused (see `Changes`). If it is given, the result
 * is the value from before the change at that index.
 *
 * If `at` is given, a value whose TTL has elapsed by that event time counts as missing. The table may not have deleted
 * the value yet, because its watermark can lag far behind during a backlog.
 */
export type Lookup<K, V> = (key: K, since?: number, at?: number) => StoreEntry<V>

/** Creates the function with which a step looks up keys in a table. */
export type TableReader<K, V> = (context: StepContext) => Lookup<K, V>

/** How a step reads a table. */
export interface ReadableTable {
  readonly read: TableReader<unknown, unknown>
  /** The stores from which the table's values are computed. */
  readonly reads: readonly string[]
  /** The stores that take the place of copies in `reads` if the task runs without their `Detour`. */
  readonly originals?: readonly string[]
}

/** Returns the stores of the task that together have all keys of a table. */
export function keyStores({ reads, originals = [] }: ReadableTable, context: StepContext): string[] {
  return [...reads, ...originals].filter((store) => context.hasStore(store))
}

export type TableFunction = RecordFunction<unknown, unknown, unknown>

/** Emits a change, unless it deletes a key that had no value. */
export function emitChange(emit: (row: Row) => void, change: Row): void {
  if (change.value !== null || change.hadValue) emit(change)
}

interface Computed {
  /** Whether the step has added the row to its state, so that it must not get it again. */
  readonly hasStored?: boolean
  readonly row: Row
  /** The timestamp of the result, and the details of the old value, if they differ from those of the row. */
  readonly timestamp?: number
  readonly previous?: StoredDetails
  readonly compute: () => unknown
  readonly computeOld: () => unknown
  /** Returns whether the step has emitted a value for the key, or undefined if `computeOld` should decide. */
  readonly wasEmitted?: () => boolean | undefined
}

/** Applies a user function to the old and new value of a change, and emits the result. */
export function emitComputed(emit: (row: Row) => void, computed: Computed): void {
  const { row, timestamp = row.timestamp, compute, computeOld } = computed
  const { previous = { timestamp: row.oldTimestamp, headers: row.oldHeaders } } = computed
  const { value, error } = orNothing(compute)
  const isLost = row.isLost || error !== undefined
  const source = { timestamp, headers: row.headers, isLost, value: row.value, bytes: row.bytes }
  // If the function fails for the old value, assume that downstream steps may have a value.
  const hadValue = (): boolean => {
    const known = computed.wasEmitted?.()
    if (known !== undefined) return known
    const before = orNothing(computeOld)
    return before.value !== null || before.error !== undefined
  }
  const old = new OldValue(() => orNothing(computeOld).value, previous, hadValue)
  if (value !== null || hadValue()) emit(new Row(row.key, value, source, old))
  if (error === undefined) return
  if (computed.hasStored === true) PARTLY_EMITTED.add(row)
  throw error.cause
}

/**
 * Calls a user function and catches its error, in which case `value` is null. This lets the caller retract the key's
 * previous result before it reports the error. If the error were thrown right away, that outdated result would remain
 * forever.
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

/** Stores the latest value of each key. `keyless` is set for the table of a topic, which no step can precede. */
export function storeTable(store: string, expiry: Expiry | null = null, keyless?: 'fail' | 'skip'): OperatorFactory {
  return (context) => {
    const emit = context.output()
    const values = expiringStore(context, store, expiry, emitDeletion(emit))
    const receive = (row: Row): void => {
      if (row.key === null && keyless !== undefined) {
        if (keyless === 'skip' || row.value === null) return context.count('withoutKey')
        throw new TypeError("the record has no key. To ignore such records, set keyless: 'skip' for the table.")
      }
      requireKey(row)
      if (row.value === undefined) throw new TypeError('the value is undefined')
      values.expire(row.key, row.timestamp)
      const { value: old, timestamp, headers } = values.entry(row.key)
      const previous = { store, key: row.key, value: old, timestamp, headers }
      if (row.value === null) values.delete(row.key, row.timestamp)
      else values.set(row.key, row.value, row.timestamp, row.headers)
      // A lost row is a deletion here, because the store could not tell later that its tombstone is outstanding.
      const source = row.isLost ? { timestamp: row.timestamp, headers: row.headers } : row
      const change = new Row(row.key, row.value, source, new OldValue(() => old ?? null, previous))
      context.changes.during(previous, () => emitChange(emit, change))
    }
    context.onErase(store, receive)
    return receive
  }
}

/** Notifies the steps downstream of a table that an entry has expired. */
export function emitDeletion(emit: (row: Row) => void, result = (value: unknown): unknown => value): OnExpired {
  return (key, entry, timestamp) => {
    const old = new OldValue(
      () => result(entry.value),
      entry,
      () => true,
    )
    emit(new Row(key, null, { timestamp, headers: NO_HEADERS }, old))
  }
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

/** Applies a table's user function to the new or the old value of a change. */
export function applyTo(change: TableFunction, row: Row, which: 'value' | 'old'): unknown {
  const [value, timestamp] = which === 'old' ? [row.old, row.oldTimestamp] : [row.value, row.timestamp]
  const headers = (which === 'old' ? row.oldHeaders : undefined) ?? row.headers
  return value === null ? null : change(value, new Row(row.key, value, { timestamp, headers }))
}

export function mapTable(change: TableFunction): OperatorFactory {
  return (context) => {
    const emit = context.output()
    return (row) =>
      emitComputed(emit, {
        row,
        compute: () => applyTo(change, row, 'value'),
        computeOld: () => applyTo(change, row, 'old'),
        wasEmitted: () => (row.old === null ? row.hadValue : undefined),
      })
  }
}

/**
 * A record rebuilt from a table's state, to be passed to a user function. If its headers were not stored,
 * reading them sets the flag `lookups.needsHeaders`, which tells the caller that the result is unreliable.
 */
export class StoredRecord<K, V> implements StreamRecord<K, V> {
  readonly key: K
  readonly value: V
  readonly timestamp: number
  readonly #headers: StoredDetails['headers']
  readonly #lookups: StepContext['lookups']

  constructor(
    { key, value, timestamp, headers }: StoredDetails & { readonly key: K; readonly value: V },
    lookups: StepContext['lookups'],
  ) {
    this.key = key
    this.value = value
    this.timestamp = timestamp
    this.#headers = headers
    this.#lookups = lookups
  }

  get headers(): StreamRecord['headers'] {
    this.#lookups.needsHeaders ||= this.#headers === undefined
    return this.#headers ?? NO_HEADERS
  }
}

/** Computes the value of a lookup, which is undefined if a function fails. */
export function lookUp<T>({ lookups }: StepContext, compute: () => T | null): T | undefined {
  const { value, error } = orNothing(compute)
  if (error !== undefined) lookups.failure = error
  return value ?? undefined
}

export function readMapped<K, V, R>(
  read: TableReader<K, V>,
  change: RecordFunction<K, V, R | null>,
): TableReader<K, R> {
  return (context) => {
    const lookup = read(context)
    return (key, since, at) => {
      const { value, timestamp, headers } = lookup(key, since, at)
      if (value === undefined) return { value: undefined, timestamp }
      const record = headers
        ? { key, value, timestamp, headers }
        : new StoredRecord({ key, value, timestamp }, context.lookups)
      return { value: lookUp(context, () => change(value, record)), timestamp, headers }
    }
  }
}

/**
 * Converts table changes to stream records by dropping the old value, so that later steps add each value instead of
 * replacing the previous one.
 */
export function changes(): OperatorFactory {
  return (context) => {
    const emit = context.output()
    return (row) => emit(new Row(row.key, row.value, row))
  }
}
