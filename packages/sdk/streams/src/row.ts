import type { RecordHeader } from '@millrace/client'

/** A record as the functions of an application see it. */
export interface StreamRecord<K = unknown, V = unknown> {
  readonly key: K
  readonly value: V
  /** Event time in milliseconds since 1970. */
  readonly timestamp: number
  readonly headers: readonly RecordHeader[]
}

/**
 * A user callback that is called for each record. It receives the value first and the whole record second, because most
 * callbacks need only the value.
 */
export type RecordFunction<K, V, R> = (value: V, record: StreamRecord<K, V>) => R

export const NO_HEADERS: readonly RecordHeader[] = Object.freeze([])

/** What a table stores beside a value. */
export interface StoredDetails {
  /** The event time of the value. It is -Infinity for a missing key, even if the cache still knows its deletion. */
  readonly timestamp: number
  /** The headers of the value, or undefined if they were not stored. See `StoreSpec.keepsHeaders`. */
  readonly headers?: readonly RecordHeader[] | undefined
}

/** What a row inherits from the row that it is derived from. */
export interface RowSource extends Pick<StreamRecord, 'timestamp' | 'headers'> {
  readonly isLost?: boolean
  readonly value?: unknown
  readonly bytes?: Uint8Array | null
}

/**
 * A record on its way through the steps of a task. A row from a table describes a change: `value` is the new value
 * (null for a deletion), and `old` is the previous value (null if there was none). All rows have the same fields in the
 * same order, so that V8 can optimize the steps for a single object shape.
 */
export class Row<K = unknown, V = unknown> implements StreamRecord<K, V> {
  readonly key: K
  readonly value: V
  readonly timestamp: number
  readonly headers: readonly RecordHeader[]
  /**
   * Whether the value is null because a user function failed, rather than because the key was deleted. No tombstone is
   * written for such a row, so output topics keep the key's previous value.
   */
  readonly isLost: boolean
  /**
   * The JSON bytes from which the value was decoded, or null once a step has replaced the value. Writing these bytes
   * back preserves decimal fractions that a number would round.
   */
  readonly bytes: Uint8Array | null
  private readonly before: V | null | OldValue<V>

  constructor(key: K, value: V, from: RowSource, old: V | null | OldValue<V> = null) {
    refusePromise(key, 'the key')
    refusePromise(value, 'the value')
    this.key = key
    this.value = value
    this.timestamp = from.timestamp
    this.headers = from.headers
    this.isLost = value === null && from.isLost === true
    this.bytes = from.bytes !== undefined && from.value === value ? from.bytes : null
    this.before = old
  }

  /** Returns this row with a deep copy of its value, which the caller may mutate. */
  copy(): Row<K, V> {
    if (typeof this.value !== 'object' || this.value === null) return this
    const { timestamp, headers, bytes, before } = this
    const value = deepCopy(this.value, new Map())
    return new Row(this.key, value, { timestamp, headers, value, bytes }, before)
  }

  /** Event time of the old value. */
  get oldTimestamp(): number {
    return this.before instanceof OldValue ? this.before.timestamp : this.timestamp
  }

  /** The headers of the old value, if its table has stored them. */
  get oldHeaders(): readonly RecordHeader[] | undefined {
    return this.before instanceof OldValue ? this.before.headers : undefined
  }

  /** Whether an earlier value of this key may have been emitted downstream. */
  get hadValue(): boolean {
    return (this.before instanceof OldValue ? this.before.wasEmitted?.() : undefined) ?? this.old !== null
  }

  /** Whether the key's previous row was lost (see `isLost`), so that output topics may still have an older value. */
  get wasLost(): boolean {
    return this.old === null && this.hadValue
  }

  /**
   * The key's value before this change. It may be recomputed with the current user functions, so it can differ from
   * what an earlier application version emitted. A step that must retract exactly what it emitted uses `EmittedRows`
   * instead.
   */
  get old(): V | null {
    return this.before instanceof OldValue ? this.before.compute() : this.before
  }
}

/** A tombstone of a stream's topic. `task/tombstones.ts` has the rule for what steps do with it. */
export class Tombstone extends Row<unknown, null> {
  constructor(key: unknown, from: RowSource) {
    super(key, null, from)
  }
}

/** Returns a placeholder record for reporting an error in a timer or a closing window, which have no input record. */
export function timerRow(key: unknown, timestamp: number): StreamRecord {
  return { key, value: null, timestamp, headers: NO_HEADERS }
}

/**
 * Deep-copies arrays and plain objects. Other objects, such as dates and byte arrays, are not copied. `copies` maps
 * each visited object to its copy, so that cycles are handled.
 */
function deepCopy<T>(value: T, copies: Map<object, object>): T {
  if (typeof value !== 'object' || value === null) return value
  const isList = Array.isArray(value)
  if (!isList && Object.getPrototypeOf(value) !== Object.prototype) return value
  const known = copies.get(value)
  if (known !== undefined) return known as T
  // Spreading also keeps a field with the name `__proto__`, which an assignment would not create.
  const copy = (isList ? [...value] : { ...value }) as Record<string | number, unknown>
  copies.set(value, copy)
  for (const name of isList ? value.keys() : Object.keys(value)) copy[name] = deepCopy(copy[name], copies)
  return copy as T
}

/** The maximum timestamp of a `Date`. */
export const LAST_TIME = 8.64e15

/** Whether this is a valid timestamp, in milliseconds since 1970. */
export function isTime(ms: unknown): ms is number {
  return typeof ms === 'number' && Math.abs(ms) <= LAST_TIME
}

/** Throws if a user function returned a promise, which would otherwise pass through the steps as an empty object. */
export function refusePromise(value: unknown, what: string): void {
  if (typeof value === 'object' && value instanceof Promise) throwForPromise(value, what)
}

function throwForPromise(value: Promise<unknown>, what: string): never {
  // Avoid an unhandled rejection, so that only the error below is reported.
  value.catch(() => undefined)
  throw new TypeError(`${what} is a promise. Only mapAsync and predict await promises.`)
}

/**
 * A table row's previous value, computed on demand. Computing it calls a user function, and few steps need the result.
 */
export class OldValue<V> {
  readonly compute: () => V | null
  readonly timestamp: number
  readonly headers: readonly RecordHeader[] | undefined
  /**
   * Returns whether the previous value was emitted downstream. If this function is undefined, the value counts as
   * emitted when `compute` returns something other than null.
   */
  readonly wasEmitted: (() => boolean) | undefined

  constructor(compute: () => V | null, { timestamp, headers }: StoredDetails, wasEmitted?: () => boolean) {
    this.wasEmitted = wasEmitted
    this.compute = compute
    this.headers = headers
    this.timestamp = timestamp
  }
}
