import { MillraceError } from '@millrace/base'

/**
 * Combines many values into one result. `state` is stored as JSON, so it must be serializable. Each function returns the next state and must not mutate the
 * given one.
 */
export interface Aggregate<V, R, S = unknown> {
  /** Identifies the kind of state, such as `sum`, so that a different aggregate does not reuse it. */
  readonly kind?: string
  /** Returns the state of a key or window that has no values yet. */
  start(): S
  /** Returns the state after one more value. */
  add(state: S, value: V): S
  /** Merges two states. Required by session and sliding windows. */
  merge?(a: S, b: S): S
  /** Subtracts a value that was added. Required by tables, because their values change. */
  remove?(state: S, value: V): S
  /** Computes the emitted result from the state. Default: the state itself. */
  result?(state: S): R
}

/** An aggregate that tables can use. */
export type Reversible<V, R, S = unknown> = Aggregate<V, R, S> & Required<Pick<Aggregate<V, R, S>, 'remove'>>

/** The number of values. */
export function count<V>(): Reversible<V, number, number> {
  return { kind: 'count', start: () => 0, add: (n) => n + 1, remove: (n) => n - 1, merge: (a, b) => a + b }
}

/** The sum of the numbers that `of` extracts. Like `avg`, `min` and `max`, it ignores null and undefined, as in SQL. */
export function sum<V>(of: (value: V) => number | null | undefined): Reversible<V, number, number> {
  return {
    kind: 'sum',
    start: () => 0,
    add: (total, value) => total + (checkValue('sum', of(value)) ?? 0),
    remove: (total, value) => total - (checkValue('sum', of(value)) ?? 0),
    merge: (a, b) => a + b,
  }
}

type Mean = { readonly sum: number; readonly n: number }

/** The mean; null without values. */
export function avg<V>(of: (value: V) => number | null | undefined): Reversible<V, number | null, Mean> {
  const change = ({ sum, n }: Mean, value: V, by: 1 | -1): Mean => {
    const found = checkValue('avg', of(value))
    return found === null ? { sum, n } : { sum: sum + by * found, n: n + by }
  }
  return {
    kind: 'avg',
    start: () => ({ sum: 0, n: 0 }),
    add: (state, value) => change(state, value, 1),
    remove: (state, value) => change(state, value, -1),
    merge: (a, b) => ({ sum: a.sum + b.sum, n: a.n + b.n }),
    result: ({ sum, n }) => (n === 0 ? null : sum / n),
  }
}

/** The smallest number, or the first string in sort order. */
export function min<V, T extends number | string>(of: (value: V) => T | null | undefined): Aggregate<V, T, T | null> {
  return extreme('min', without(Infinity, of), (a, b) => a < b)
}

/** The largest number, or the last string in sort order. The result is null without values. */
export function max<V, T extends number | string>(of: (value: V) => T | null | undefined): Aggregate<V, T, T | null> {
  return extreme('max', without(-Infinity, of), (a, b) => a > b)
}

/** The infinity that never wins the comparison is treated as a missing value, as in `min((order) => order.price ?? Infinity)`. */
function without<V, T>(infinity: number, of: (value: V) => T): (value: V) => T | null {
  return (value) => {
    const found = of(value)
    return found === infinity ? null : found
  }
}

function extreme<V, T>(
  kind: string,
  of: (value: V) => T | null | undefined,
  isBetter: (a: T, b: T) => boolean,
): Aggregate<V, T, T | null> {
  const better = (a: T | null, b: T | null): T | null => (a === null || (b !== null && isBetter(b, a)) ? b : a)
  return {
    kind,
    start: () => null,
    add: (best, value) => better(best, checkValue(kind, of(value), 'string')),
    merge: better,
  }
}

/** Null for a missing value. A value that is not a number would corrupt the result permanently, so its record fails. */
function checkValue<T>(aggregate: string, value: T | null | undefined, other = 'number'): T | null {
  if (value === null || value === undefined) return null
  if (typeof value === 'number' ? Number.isFinite(value) : typeof value === other) return value
  const expected = other === 'number' ? 'a number' : `a number or a ${other}`
  throw new TypeError(`${aggregate} needs ${expected}, not ${typeof value === 'object' ? 'an object' : String(value)}`)
}

/** All values, or what `of` extracts from them, in arrival order. */
export function collect<V>(): Reversible<V, V[], V[]>
export function collect<V, T>(of: (value: V) => T): Reversible<V, T[], T[]>
export function collect<V, T>(of: (value: V) => T = (value) => value as unknown as T): Reversible<V, T[], T[]> {
  return {
    kind: 'collect',
    start: () => [],
    add: (list, value) => [...list, of(value)],
    remove(list, value) {
      const text = JSON.stringify(of(value))
      const at = list.findIndex((item) => JSON.stringify(item) === text)
      return at < 0 ? list : list.toSpliced(at, 1)
    },
    merge: (a, b) => [...a, ...b],
  }
}

/** Defines a custom aggregate, with the types inferred from its functions. */
export function aggregator<V, R, S = R>(functions: Aggregate<V, R, S>): Aggregate<V, R, S> {
  return functions
}

/** Named aggregates, and the type of their results: `{ n: count() }` makes `{ n: number }`. */
export type Aggregates<V, R> = { readonly [Name in keyof R]: Aggregate<V, R[Name]> }
export type ReversibleAggregates<V, R> = { readonly [Name in keyof R]: Reversible<V, R[Name]> }

/** Named aggregates whose types were checked already. */
export type AnyAggregates = Readonly<Record<string, Aggregate<unknown, unknown>>>

/** The states of named aggregates, as they are stored. */
export type States = Readonly<Record<string, unknown>>

/** Named aggregates, combined into one. */
export interface CombinedAggregate<V> {
  readonly names: readonly string[]
  /** The kind of each aggregate. Custom aggregates have none unless they declare one. */
  readonly kinds: readonly string[]
  /** Whether the step subtracts values. */
  readonly removes: boolean
  start(): States
  add(states: States | undefined, value: V): States
  remove(states: States, value: V): States
  merge(a: States, b: States): States
  result(states: States): Readonly<Record<string, unknown>>
}

/** Throws `MillraceError` CONFIG_INVALID if an aggregate lacks a function that the step `needs`. */
export function combine<V>(
  step: string,
  aggregates: Readonly<Record<string, Aggregate<V, unknown>>>,
  needs: readonly ('merge' | 'remove')[] = [],
): CombinedAggregate<V> {
  const entries = Object.entries(aggregates)
  for (const [name, aggregate] of entries)
    for (const need of needs)
      if (aggregate[need] === undefined)
        throw new MillraceError('CONFIG_INVALID', `step ${step}: the aggregate ${name} has no function ${need}`, {
          fix: `Add ${need} to it, or use one that has it, such as count() or sum().`,
        })
  const each = (next: (aggregate: Aggregate<V, unknown>, name: string) => unknown): States => {
    const states: Record<string, unknown> = {}
    for (const [name, aggregate] of entries) states[name] = next(aggregate, name)
    return states
  }
  return {
    names: Object.keys(aggregates),
    kinds: entries.map(([, { kind = 'own' }]) => kind),
    removes: needs.includes('remove'),
    start: () => each((aggregate) => aggregate.start()),
    add: (states, value) =>
      each((aggregate, name) => aggregate.add(states === undefined ? aggregate.start() : states[name], value)),
    remove: (states, value) => each((aggregate, name) => aggregate.remove?.(states[name], value)),
    merge: (a, b) => each((aggregate, name) => aggregate.merge?.(a[name], b[name])),
    result: (states) =>
      each((aggregate, name) => (aggregate.result === undefined ? states[name] : aggregate.result(states[name]))),
  }
}
