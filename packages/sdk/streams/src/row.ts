import type { RecordHeader } from '@millrace/client'

/** A record as the functions of an application see it. */
export interface StreamRecord<K = unknown, V = unknown> {
  readonly key: K
  readonly value: V
  /** Event time in milliseconds since 1970. */
  readonly timestamp: number
  readonly headers: readonly RecordHeader[]
}

/** A user function. It gets the value first, because most need nothing else. */
export type RecordFunction<K, V, R> = (value: V, record: StreamRecord<K, V>) => R

export const NO_HEADERS: readonly RecordHeader[] = Object.freeze([])

/** What a row inherits from the row that it is derived from. */
export interface RowSource extends Pick<StreamRecord, 'timestamp' | 'headers'> {
  readonly isLost?: boolean
  readonly value?: unknown
  readonly bytes?: Uint8Array | null
}

/**
 * A record on its way through the steps of a task. In a table it is a change: `value` is null after a deletion, and `old` is the value before
 * the change, or null. All rows have the same fields in the same order, so that V8 compiles the steps for one shape.
 */
export class Row<K = unknown, V = unknown> implements StreamRecord<K, V> {
  readonly key: K
  readonly value: V
  readonly timestamp: number
  readonly headers: readonly RecordHeader[]
  /** Whether a table has no value only because a function has failed. Output topics keep the last value. */
  readonly isLost: boolean
  /** The JSON as it was read, until a step returns another value. It can contain numbers that JavaScript would round. */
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

  /** The same, with a mutable value. */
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

  /** Whether the downstream steps may have a value for the key. */
  get hadValue(): boolean {
    return (this.before instanceof OldValue ? this.before.wasEmitted?.() : undefined) ?? this.old !== null
  }

  /** The old value as today's functions compute it. A step that must retract it exactly keeps `EmittedRows`. */
  get old(): V | null {
    return this.before instanceof OldValue ? this.before.compute() : this.before
  }
}

/** How an error describes a timer, or the window that it closes. */
export function timerRow(key: unknown, timestamp: number): StreamRecord {
  return { key, value: null, timestamp, headers: NO_HEADERS }
}

/** Copies arrays and plain objects, and shares the rest, such as dates and bytes. `copies` holds the copies so far, because a value can be cyclic. */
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

/** Throws for a promise of an asynchronous function. It would pass through the steps as an empty object. */
export function refusePromise(value: unknown, what: string): void {
  if (!(value instanceof Promise)) return
  // Only the error below is reported.
  value.catch(() => undefined)
  throw new TypeError(`${what} is a promise. Only mapAsync and predict await promises.`)
}

/** An old value that a user function computes lazily. Few steps need it, and for the others the function should not run. */
export class OldValue<V> {
  readonly compute: () => V | null
  readonly timestamp: number
  /** Returns whether there was an old value. Without it, that follows from `compute`. */
  readonly wasEmitted: (() => boolean) | undefined

  constructor(compute: () => V | null, timestamp: number, wasEmitted?: () => boolean) {
    this.wasEmitted = wasEmitted
    this.compute = compute
    this.timestamp = timestamp
  }
}
