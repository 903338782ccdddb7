import { MillraceError } from '@millrace/base'
import { type Format, json, text } from '@millrace/client'
import { any, checkOptions, KEY, optionsOf } from '../arguments.ts'
import { type Duration, durationMs, positiveMs } from '../duration.ts'
import type { StepNode } from '../graph/node.ts'
import type { StreamRecord } from '../row.ts'
import { type AsyncCalls, asyncCalls } from '../steps/async-calls.ts'
import type { JoinKind } from '../steps/stream-join.ts'
import { branch, filter, flatMap, keyBy, map, merge, peek } from '../steps/stateless.ts'
import { type Aggregates, type AnyAggregates, combine } from './aggregates.ts'
import { type Builder, type Origin, type TableOrigin, withSameKeys } from './builder.ts'
import {
  type AsOfOptions,
  type GlobalJoinOptions,
  joinAsOf,
  joinLookup,
  joinStreams,
  type Left,
  type LookupJoinCall,
  type LookupKind,
  type Merge,
  type Right,
  type StreamJoinCall,
  type StreamJoinOptions,
  type TableJoinOptions,
} from './joins.ts'
import { type AnyProcessOptions, type ProcessOptions, processStep } from './process.ts'
import type { GlobalTable, Table } from './table.ts'
import { aggregatedTable, STATE, type StateOptions, storedTable, writeTo } from './table-steps.ts'
import { Windowed, type WindowOptions, withLate, type WithLate } from './window.ts'

/** A stream with the same key type. Records of a topic may have no key. */
type WithKeys<K, V> = Stream<NonNullable<K>, V> | Stream<NonNullable<K> | null, V>

type Look<K, V, R> = (value: V, record: StreamRecord<K, V>) => R

export interface AsyncOptions {
  /** The maximum number of concurrent calls per task. Default: 16. */
  readonly concurrency?: number
  /** Whether results are emitted in the order of their records. Default: true. */
  readonly ordered?: boolean
  /** The timeout of each call. Without it, a call fails when a commit has waited an hour for it. */
  readonly timeout?: Duration
}

export interface PredictOptions extends AsyncOptions {
  /** Default: 64. */
  readonly maxBatch?: number
  /** How long a record may wait for its batch to fill. Default: 10 ms. */
  readonly maxWait?: Duration
}

const ASYNC = { concurrency: any, ordered: any, timeout: any }
const MAP_ASYNC = optionsOf<AsyncOptions>(ASYNC)
const PREDICT = optionsOf<PredictOptions>({ ...ASYNC, maxBatch: any, maxWait: any })
const REPARTITION = optionsOf<{ readonly partitions?: number }>({ partitions: any })

/** Records that are processed one by one. A stream is immutable: each step returns a new one. */
export class Stream<K, V> {
  /** @internal */
  readonly builder: Builder
  /** @internal */
  readonly origin: Origin<K, V>

  /** @internal */
  constructor(builder: Builder, origin: Origin<K, V>) {
    this.builder = builder
    this.origin = origin
  }

  /** Transforms each value. */
  map<R>(change: Look<K, V, R>): Stream<K, R> {
    return this.next('map', map(change), { value: json<R>() })
  }

  /** Keeps the records for which `keep` returns true. */
  filter<S extends V>(keep: (value: V, record: StreamRecord<K, V>) => value is S): Stream<K, S>
  filter(keep: Look<K, V, boolean>): Stream<K, V>
  filter(keep: Look<K, V, boolean>): Stream<K, V> {
    return this.next('filter', filter(keep), {})
  }

  /** Transforms each value into any number of values. */
  flatMap<R>(change: Look<K, V, Iterable<R>>): Stream<K, R> {
    return this.next('flatMap', flatMap(change), { value: json<R>() })
  }

  /** Calls `look` with each value and forwards the record. */
  peek(look: Look<K, V, void>): Stream<K, V> {
    return this.next('peek', peek(look), {})
  }

  /** Splits the stream: each record goes to the first branch whose condition holds, or to `rest`. */
  branch<C extends Readonly<Record<string, Look<K, V, boolean>>>>(conditions: C): Branches<K, V, C> {
    if ('rest' in conditions)
      throw new MillraceError('CONFIG_INVALID', 'a branch cannot be named rest', {
        fix: 'Choose another name: rest receives the records that match no branch.',
      })
    const input = this.builder.step({ type: 'branch', inputs: [this.origin.input], create: branch(conditions) })
    const names = [...Object.keys(conditions), 'rest']
    const streams = names.map((name) => [
      name,
      this.builder.stream({ ...this.origin, input: { ...input, output: name } }),
    ])
    return Object.fromEntries(streams) as Branches<K, V, C>
  }

  /** Merges two streams. The order within each of them is preserved. */
  merge<W>(other: Stream<K, W>): Stream<K, V | W> {
    const [left, right] = withSameKeys<K, Origin<K, V>, Origin<K, W>>(this.origin, other.origin)
    const input = this.builder.step({ type: 'merge', inputs: [left.input, right.input], create: merge() })
    const value = (left.value as Format<unknown>) === right.value ? (left.value as Format<V | W>) : json<V | W>()
    return this.builder.stream({ ...left, input, value, isRekeyed: left.isRekeyed || right.isRekeyed })
  }

  /**
   * Changes the keys of the records. Steps that need all records of a key in one task then read them through a repartition topic. Keys are strings unless
   * a format is given.
   */
  keyBy(keyOf: Look<K, V, string>): Stream<string, V>
  keyBy<R>(keyOf: Look<K, V, R>, options: { readonly key: Format<R> }): Stream<R, V>
  keyBy<R>(keyOf: Look<K, V, R>, options?: { readonly key: Format<R> }): Stream<R, V> {
    checkOptions('stream.keyBy', KEY, options ?? {})
    const input = this.builder.step({ type: 'keyBy', inputs: [this.origin.input], create: keyBy(keyOf) })
    const key = options?.key ?? (text as unknown as Format<R>)
    return this.builder.stream({
      input,
      key,
      value: this.origin.value,
      isRekeyed: true,
      hasKeyFormat: options !== undefined,
    })
  }

  /** Sends the records through a repartition topic, to share that topic between steps or to set the number of partitions. */
  repartition(name: string, options: { readonly partitions?: number } = {}): Stream<K, V> {
    checkOptions('stream.repartition', REPARTITION, options)
    return this.builder.stream(this.builder.repartition(this.origin, name, options))
  }

  /** Converts the stream to a table with the latest value of each key. */
  toTable(name: string, options: StateOptions = {}): Table<NonNullable<K>, V> {
    checkOptions('stream.toTable', STATE, options)
    const { ttl } = options
    return this.builder.table(storedTable(this.builder, this.origin, { name, ttl })) as Table<NonNullable<K>, V>
  }

  /** Aggregates all values of each key into a table: `{ n: count(), total: sum((order) => order.total) }`. */
  aggregate<R>(name: string, aggregates: Aggregates<V, R>, options: StateOptions = {}): Table<NonNullable<K>, R> {
    checkOptions('stream.aggregate', STATE, options)
    const { ttl } = options
    const combined = combine(name, aggregates as AnyAggregates)
    return this.builder.table(aggregatedTable<K, R>(this.builder, this.origin, { name, combined, ttl })) as Table<
      NonNullable<K>,
      R
    >
  }

  /** Groups the values of each key into time windows, for an aggregation. */
  window<W extends WindowOptions>(options: W): Windowed<K, V, W> {
    return new Windowed(this.builder, this.origin, options)
  }

  /** Joins each record with the records of another stream that have the same key and are within the join window. */
  join<W, R, Kind extends JoinKind = 'inner'>(
    name: string,
    other: WithKeys<K, W>,
    options: StreamJoinOptions<Kind>,
    merge: (left: Left<V, Kind>, right: Right<W, Kind>) => R,
  ): Stream<K, R> & WithLate<K, V | W>
  /** Joins each record with the current value of its key in a table. */
  join<W, R, Kind extends LookupKind = 'inner'>(
    name: string,
    other: Table<NonNullable<K>, W>,
    options: TableJoinOptions<Kind>,
    merge: (left: V, right: Right<W, Kind>) => R,
  ): Stream<K, R>
  /** Joins each record with the current value of the key that `key` extracts from it. */
  join<L, W, R, Kind extends LookupKind = 'inner'>(
    name: string,
    other: GlobalTable<L, W>,
    options: GlobalJoinOptions<K, V, L, Kind>,
    merge: (left: V, right: Right<W, Kind>) => R,
  ): Stream<K, R>
  join(
    name: string,
    other: { readonly origin: unknown },
    options: object,
    merge: (left: never, right: never) => unknown,
  ): unknown {
    const call = { name, options, merge: merge as Merge }
    if (!(other instanceof Stream)) {
      const table = other.origin as TableOrigin<unknown, unknown>
      return this.builder.stream(joinLookup(this.builder, [this.origin, table], call as LookupJoinCall))
    }
    const joined = joinStreams(this.builder, [this.origin, other.origin as Origin<K, unknown>], call as StreamJoinCall)
    return withLate(this.builder.stream(joined), { ...joined, value: json() })
  }

  /**
   * Joins each record with the value that was valid for its key at the record's event time. `versions` is a stream or a table whose records are valid from
   * their own event time. If they pass through a repartition topic, each record waits until the watermark of the versions has reached it.
   */
  asOf<W, R, Kind extends LookupKind = 'inner'>(
    name: string,
    versions: WithKeys<K, W> | Table<NonNullable<K>, W>,
    options: AsOfOptions<Kind>,
    merge: (left: V, right: Right<W, Kind>) => R,
  ): Stream<K, R> {
    const table = 'changes' in versions ? (versions.origin as TableOrigin<unknown, unknown>) : undefined
    const call = { name, options, merge: merge as Merge, table }
    return this.builder.stream(joinAsOf(this.builder, [this.origin, versions.origin], call) as Origin<K, R>)
  }

  /** Runs custom functions with per-key state and timers. */
  process<R, S = unknown, O = unknown>(
    name: string,
    options: ProcessOptions<NonNullable<K>, V, R, S, O>,
  ): Stream<K, R> & { readonly outputs: { readonly [Name in keyof O]: Stream<K, O[Name]> } } {
    const { origin, outputs } = processStep(this.builder, this.origin, { name, options: options as AnyProcessOptions })
    const streams = Object.entries(outputs).map(([output, side]) => [output, this.builder.stream(side)])
    return Object.assign(this.builder.stream<K, R>(origin as Origin<K, R>), { outputs: Object.fromEntries(streams) })
  }

  /** Transforms each value with an asynchronous function, such as a request. A record's offset is committed after its call has completed. */
  mapAsync<R>(change: Look<K, V, Promise<R>>, options: AsyncOptions = {}): Stream<K, R> {
    checkOptions('stream.mapAsync', MAP_ASYNC, options)
    const call = async ([row]: readonly StreamRecord[]): Promise<readonly R[]> => [
      await change(row?.value as V, row as StreamRecord<K, V>),
    ]
    return this.next('mapAsync', asyncCalls({ ...asyncSettings(options), call, maxBatch: 1, maxWaitMs: 0 }), {
      value: json<R>(),
    })
  }

  /**
   * Passes batches of values to a model, which returns one result per value, in the same order. `merge` combines value and result; by default it returns the
   * model's result.
   */
  predict<P, R = P>(
    model: (values: readonly V[]) => Promise<readonly P[]> | readonly P[],
    options: PredictOptions = {},
    merge: (value: V, prediction: P) => R = (_, prediction) => prediction as unknown as R,
  ): Stream<K, R> {
    checkOptions('stream.predict', PREDICT, options)
    const { maxBatch = 64, maxWait = 10 } = options
    const call = async (rows: readonly StreamRecord[]): Promise<readonly R[]> => {
      const values = rows.map((row) => row.value as V)
      const predictions = await model(values)
      if (predictions.length !== values.length)
        throw new TypeError(`the model returned ${predictions.length} results for ${values.length} values`)
      return predictions.map((prediction, index) => merge(values[index] as V, prediction))
    }
    const batches = { maxBatch: atLeastOne(maxBatch, 'maxBatch'), maxWaitMs: durationMs(maxWait, 'maxWait') }
    return this.next('predict', asyncCalls({ ...asyncSettings(options), ...batches, call }), { value: json<R>() })
  }

  /** Writes the records to a topic. Without formats they are written as they were read, and transformed values as JSON. */
  to(topic: string, value: Format<V> = this.origin.value, options: { readonly key?: Format<K> } = {}): void {
    checkOptions('stream.to', KEY, options)
    const { key = this.origin.key } = options
    writeTo(this.builder, { ...this.origin, key, value }, topic)
  }

  private next<R>(type: string, create: StepNode['create'], change: Partial<Origin<K, R>>): Stream<K, R> {
    const input = this.builder.step({ type, inputs: [this.origin.input], create })
    return this.builder.stream({ ...this.origin, ...change, input } as Origin<K, R>)
  }
}

function asyncSettings({
  concurrency = 16,
  ordered = true,
  timeout,
}: AsyncOptions): Pick<AsyncCalls, 'concurrency' | 'isOrdered' | 'timeoutMs'> {
  const timeoutMs = timeout === undefined ? Infinity : positiveMs(timeout, 'timeout')
  return { concurrency: atLeastOne(concurrency, 'concurrency'), isOrdered: ordered, timeoutMs }
}

function atLeastOne(value: number, what: string): number {
  if (Number.isSafeInteger(value) && value > 0) return value
  throw new MillraceError('CONFIG_INVALID', `${what} must be an integer of at least 1, not ${value}`, {
    fix: 'Give 1 or more.',
  })
}

/** A branch has the type to which its condition narrows. */
type Branches<K, V, C> = {
  readonly [Name in keyof C]: C[Name] extends ((value: V, record: never) => value is infer S extends V)
    ? Stream<K, S>
    : Stream<K, V>
} & { readonly rest: Stream<K, V> }
