import { MillraceError } from '@millrace/base'
import { type Format, json } from '@millrace/client'
import { decimal, type DecimalValue, isExactInteger } from '../decimal.ts'
import { decodeTyped, encodeTyped } from '../json/typed-json.ts'
import { latin1 } from '../task/keys.ts'
import { WriterSchemas } from '../task/writer-schemas.ts'

/**
 * Combines many values into one result. `state` is stored, so it must be plain data, which includes `Date`, `Map`,
 * `Set`, bigint and bytes. Each function returns the next state and must not mutate the given one.
 */
export interface Aggregate<V, R, S = unknown> {
  /**
   * Identifies the kind of aggregate, such as `sum`. It is used to detect that a new application version would read
   * state written by a different aggregate.
   */
  readonly kind?: string
  /** Returns the state of a key or window that has no values yet. */
  start(): S
  /** Returns the state after one more value. */
  add(state: S, value: V): S
  /** Merges two states. Required by session and sliding windows. */
  merge?(a: S, b: S): S
  /**
   * Subtracts a value that was added earlier. This is required for aggregating a table, where an update must first
   * remove the row's old value.
   */
  remove?(state: S, value: V): S
  /** Computes the emitted result from the state. Default: the state itself. */
  result?(state: S): R
}

/** An aggregate that tables can use. */
export type Reversible<V, R, S = unknown> = Aggregate<V, R, S> & Required<Pick<Aggregate<V, R, S>, 'remove'>>

/**
 * The two halves of a built-in aggregate. `of` extracts a value's contribution (its "term"), such as an order's total.
 * `terms` aggregates those contributions.
 */
interface Split {
  readonly of: (value: unknown) => unknown
  readonly terms: Reversible<unknown, unknown>
  readonly add: unknown
}

/**
 * Maps each built-in aggregate to its `Split`. The key is the aggregate's `remove` function rather than the object, so
 * that the lookup also works for a copy such as `{ ...sum(f) }`.
 */
const SPLITS = new WeakMap<object, Split>()

function overTerms<V, T, R, S>(of: (value: V) => T, terms: Reversible<T, R, S>): Reversible<V, R, S> {
  const add = (state: S, value: V): S => terms.add(state, of(value))
  const remove = (state: S, value: V): S => terms.remove(state, of(value))
  SPLITS.set(remove, { of, terms, add } as Split)
  return { ...terms, add, remove }
}

function splitOf({ add, remove }: { readonly add: object; readonly remove?: object }): Split | undefined {
  const split = remove && SPLITS.get(remove)
  return split?.add === add ? split : undefined
}

/** The number of values. */
export function count<V>(): Reversible<V, number, number> {
  return { kind: 'count', start: () => 0, add: (n) => n + 1, remove: (n) => n - 1, merge: (a, b) => a + b }
}

/** The sum of the numbers that `of` extracts. Like `avg`, `min` and `max`, it ignores null and undefined, as in SQL. */
export function sum<V>(of: (value: V) => number | null | undefined): Reversible<V, number, number> {
  return overTerms((value: V) => checkValue('sum', of(value)) ?? 0, {
    kind: 'sum',
    start: () => 0,
    // Earlier releases stored a sum above 2^53 as digits, which are now read as a bigint.
    add: (total, term) => Number(total) + term,
    remove: (total, term) => Number(total) - term,
    merge: (a, b) => Number(a) + Number(b),
    result: Number,
  })
}

/**
 * The exact sum of decimals, as a string without trailing zeros, such as `'12.5'`. It ignores null and undefined. A
 * number with more than 15 digits fails, because it may have been rounded.
 */
export function decimalSum<V>(of: (value: V) => DecimalValue | null | undefined): Reversible<V, string, string> {
  const { add, subtract } = decimal
  return overTerms<V, string, string, string>((value: V) => add(of(value) ?? 0, 0), {
    kind: 'decimalSum',
    start: () => '0',
    add,
    remove: subtract,
    merge: add,
  })
}

/** The exact sum of integers of any size, which can be numbers or bigints. It ignores null and undefined. */
export function bigintSum<V>(of: (value: V) => bigint | number | null | undefined): Reversible<V, bigint, bigint> {
  return overTerms((value: V) => toBigInt(of(value) ?? 0n), {
    kind: 'bigintSum',
    start: () => 0n,
    add: (total, term) => total + term,
    remove: (total, term) => total - term,
    merge: (a, b) => a + b,
  })
}

function toBigInt(value: unknown): bigint {
  if (typeof value === 'bigint' || (typeof value === 'number' && isExactInteger(value))) return BigInt(value)
  const given = typeof value === 'number' ? String(value) : `a value of the type ${typeof value}`
  throw new TypeError(`bigintSum needs an exact integer, not ${given}. For fractions and strings, use decimalSum.`)
}

type Mean = { readonly sum: number; readonly n: number }

/** The mean; null without values. */
export function avg<V>(of: (value: V) => number | null | undefined): Reversible<V, number | null, Mean> {
  const change = ({ sum, n }: Mean, term: number | null, by: 1 | -1): Mean =>
    term === null ? { sum, n } : { sum: asNumber(sum) + by * term, n: n + by }
  return overTerms((value: V) => checkValue('avg', of(value)), {
    kind: 'avg',
    start: () => ({ sum: 0, n: 0 }),
    add: (state, term) => change(state, term, 1),
    remove: (state, term) => change(state, term, -1),
    merge: (a, b) => ({ sum: asNumber(a.sum) + asNumber(b.sum), n: a.n + b.n }),
    result: ({ sum, n }) => (n === 0 ? null : asNumber(sum) / n),
  })
}

/** The smallest number, or the first string in sort order. */
export function min<V, T extends number | bigint | string>(
  of: (value: V) => T | null | undefined,
): Aggregate<V, T, T | null> {
  return extreme('min', without(Infinity, of), (a, b) => a < b)
}

/** The largest number, or the last string in sort order. The result is null without values. */
export function max<V, T extends number | bigint | string>(
  of: (value: V) => T | null | undefined,
): Aggregate<V, T, T | null> {
  return extreme('max', without(-Infinity, of), (a, b) => a > b)
}

/**
 * Wraps `of` so that the given infinity counts as a missing value. This supports the idiom
 * `min((order) => order.price ?? Infinity)`.
 */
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

/**
 * Returns the value, or null if it is missing. Throws if it has the wrong type, because that would corrupt the
 * aggregate permanently.
 */
function checkValue<T>(aggregate: string, value: T | null | undefined, other = 'number'): T | null {
  if (value === null || value === undefined) return null
  if (typeof value === 'number' ? Number.isFinite(value) : typeof value === other) return value
  if (typeof value === 'bigint' && other !== 'number') return value
  if (typeof value === 'bigint')
    throw new TypeError(`${aggregate} would round ${value}. Use bigintSum, or convert it with Number() to accept that.`)
  const expected = other === 'number' ? 'a number' : `a number or a ${other}`
  throw new TypeError(`${aggregate} needs ${expected}, not ${typeof value === 'object' ? 'an object' : String(value)}`)
}

const whole = (value: unknown): unknown => value

/** All values, or what `of` extracts from them, in arrival order. */
export function collect<V>(): Reversible<V, V[], V[]>
export function collect<V, T>(of: (value: V) => T): Reversible<V, T[], T[]>
export function collect<V, T>(of: (value: V) => T = whole as (value: V) => T): Reversible<V, T[], T[]> {
  return overTerms<V, T, T[], T[]>(of, {
    kind: 'collect',
    start: () => [],
    add: (list, term) => [...list, term],
    remove(list, term) {
      // A stored list has null in place of undefined.
      const text = latin1(encodeTyped(term ?? null))
      const at = list.findIndex((item) => latin1(encodeTyped(item ?? null)) === text)
      return at < 0 ? list : list.toSpliced(at, 1)
    },
    merge: (a, b) => [...a, ...b],
  })
}

/** Defines a custom aggregate, with the types inferred from its functions. */
export function aggregator<V, R, S = R>(functions: Aggregate<V, R, S>): Aggregate<V, R, S> {
  return functions
}

/** A set of named aggregates whose results have the type `R`. For example, `{ n: count() }` gives `{ n: number }`. */
export type Aggregates<V, R> = { readonly [Name in keyof R]: Aggregate<V, R[Name]> }
export type ReversibleAggregates<V, R> = { readonly [Name in keyof R]: Reversible<V, R[Name]> }

/** Named aggregates whose types were checked already. */
export type AnyAggregates = Readonly<Record<string, Aggregate<unknown, unknown>>>

/** The states of named aggregates, as they are stored. */
export type States = Readonly<Record<string, unknown>>

/**
 * The contribution ("term") of one value to each sum, `avg` and `collect`, keyed by aggregate name. A table
 * aggregation stores the terms, so that it can later subtract exactly what it added, even if a new application version
 * computes them differently.
 */
export type Terms = Readonly<Record<string, unknown>>

/** Named aggregates, combined into one. */
export interface CombinedAggregate<V> {
  readonly names: readonly string[]
  /** The `kind` of each aggregate, such as `sum`. For custom aggregates, `kind` is optional. */
  readonly kinds: readonly string[]
  /** The aggregates whose state is a list of the values themselves. */
  readonly collecting: readonly string[]
  /** Whether the step subtracts values. */
  readonly removes: boolean
  start(): States
  /**
   * A function that returns a value's contribution to each aggregate (see `Terms`). Null if there is no sum, `avg` or
   * `collect`.
   */
  readonly terms: ((value: V) => Terms) | null
  add(states: States | undefined, value: V, terms?: Terms): States
  remove(states: States, value: V, terms?: Terms): States
  merge(a: States, b: States): States
  result(states: States): Readonly<Record<string, unknown>>
}

/**
 * Combines named aggregates into one. Throws `MillraceError` CONFIG_INVALID if an aggregate lacks one of the functions
 * listed in `needs`.
 */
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
  const parts = entries.map(([name, aggregate]): Part<V> => ({ name, aggregate, split: splitOf(aggregate) }))
  const each = (next: (part: Part<V>) => unknown): States => {
    const states: Record<string, unknown> = {}
    for (const part of parts) states[part.name] = next(part)
    return states
  }
  return {
    names: Object.keys(aggregates),
    kinds: entries.map(([, { kind = 'own' }]) => kind),
    collecting: parts.filter(({ split }) => split?.of === whole).map(({ name }) => name),
    removes: needs.includes('remove'),
    start: () => each(({ aggregate }) => aggregate.start()),
    terms: parts.some(({ split }) => split !== undefined) ? (value) => each(({ split }) => split?.of(value)) : null,
    add(states, value, terms) {
      const next: Record<string, unknown> = {}
      for (const { name, aggregate, split } of parts) {
        const state = states === undefined ? aggregate.start() : states[name]
        const term = terms?.[name]
        next[name] =
          split === undefined || term === undefined ? aggregate.add(state, value) : split.terms.add(state, term)
      }
      return next
    },
    remove: (states, value, terms) =>
      each(({ name, aggregate, split }) =>
        split === undefined || terms?.[name] === undefined
          ? aggregate.remove?.(states[name], value)
          : split.terms.remove(states[name], terms[name]),
      ),
    merge: (a, b) => each(({ name, aggregate }) => aggregate.merge?.(a[name], b[name])),
    result: (states) =>
      each(({ name, aggregate }) => (aggregate.result === undefined ? states[name] : aggregate.result(states[name]))),
  }
}

/**
 * Returns the format of a store whose entries hold the states that `statesOf` lists. It is JSON, in which the values
 * that `collect()` holds follow the schema of `input`. A table aggregate needs no conversion: it corrects each row.
 */
export function statesFormat<T>(
  { collecting, removes }: CombinedAggregate<unknown>,
  { readerSchema }: Format<unknown>,
  statesOf: (entry: T) => readonly States[],
): Format<T> {
  if (readerSchema === undefined || removes || collecting.length === 0) return json<T>()
  const schemas = WriterSchemas.of(readerSchema)
  return {
    readerSchema,
    encode: (entry) => schemas.withTag(encodeTyped(entry)),
    decode(bytes, { topic }) {
      const [entry, upgrade] = [decodeTyped(bytes) as T, schemas.upgrader(bytes, topic)]
      for (const states of statesOf(entry) as Record<string, unknown[] | undefined>[])
        for (const name of collecting) states[name] &&= states[name].map((value) => upgrade(value))
      return entry
    },
  }
}

interface Part<V> {
  readonly name: string
  readonly aggregate: Aggregate<V, unknown>
  readonly split: Split | undefined
}

/** A stored sum beyond 2⁵³ is read back from JSON as a bigint. */
function asNumber(stored: number | bigint): number {
  return Number(stored)
}
