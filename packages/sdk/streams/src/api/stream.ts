// The classes for streams, windowed streams and tables share this file, because their methods return instances of each
// other. The steps behind those methods are built in the other files of this directory.
import { argument, MillraceError } from '@millrace/base'
import { type Format, json } from '@millrace/client'
import { any, checkOptions, KEY, optionNames } from '../arguments.ts'
import type { SinkNode, StepNode } from '../graph/node.ts'
import type { StreamRecord, RecordFunction } from '../row.ts'
import type { Emit } from '../steps/fixed-windows.ts'
import type { JoinKind } from '../steps/stream-join.ts'
import { branch, filter, flatMap, keyBy, map, merge, peek } from '../steps/stateless.ts'
import { changes } from '../steps/tables.ts'
import { storedAsJson } from '../task/state-format.ts'
import { type Aggregates, type AnyAggregates, combine, type ReversibleAggregates } from './aggregates.ts'
import { type AsyncOptions, type PredictOptions, mapAsync, predict } from './async.ts'
import {
  type Builder,
  hasSameKeyBytes,
  type Origin,
  type TableOrigin,
  withSameKeys,
  type KeyOption,
} from './builder.ts'
import { type DistinctOptions, distinctStep } from './distinct.ts'
import { joinForeignKey } from './foreign-key.ts'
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
  joinTables,
  type ForeignKeyOptions,
  TABLE_JOIN,
} from './joins.ts'
import { type AnyProcessOptions, type ProcessOptions, processStep } from './process.ts'
import {
  type AggregateGroups,
  aggregatedTable,
  filteredTable,
  groupedTable,
  mappedTable,
  STATE,
  type StateOptions,
  storedTable,
  writeTo,
} from './table-steps.ts'
import {
  type WindowOptions,
  WINDOW,
  type EmitOptions,
  type WindowResult,
  type IfGrowing,
  windowStep,
} from './window.ts'

/** A stream with the key type `K`. The key may be null, because records of a topic need not have one. */
type WithKeys<K, V> = Stream<NonNullable<K>, V> | Stream<NonNullable<K> | null, V>

const REPARTITION = optionNames<{ readonly partitions?: number }>({ partitions: any })

/** The options of a stream's output. */
export interface OutputOptions<K> {
  /** The format of the keys. Default: that of the stream. */
  readonly key?: Format<K>
  /**
   * Which tombstones are written: all, none, or those for whose key a function returns true. By default, all are.
   * After a step that selects records by their values, such as `filter`, they fail instead, because their keys may not
   * be meant for this topic.
   */
  readonly tombstones?: 'forward' | 'skip' | ((key: NonNullable<K>) => boolean)
}

const OUTPUT = optionNames<OutputOptions<unknown>>({
  key: any,
  tombstones: argument.optional({
    expected: "'forward', 'skip' or a function",
    fits: (value) => value === 'forward' || value === 'skip' || typeof value === 'function',
  }),
})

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
  map<R>(change: RecordFunction<K, V, R>): Stream<K, R> {
    return this.next('map', map(change), { value: json<R>() })
  }

  /** Keeps the records for which `keep` returns true. */
  filter<S extends V>(keep: (value: V, record: StreamRecord<K, V>) => value is S): Stream<K, S>
  filter(keep: RecordFunction<K, V, boolean>): Stream<K, V>
  filter(keep: RecordFunction<K, V, boolean>): Stream<K, V> {
    return this.next('filter', filter(keep), {})
  }

  /** Transforms each value into any number of values. */
  flatMap<R>(change: RecordFunction<K, V, Iterable<R>>): Stream<K, R> {
    return this.next('flatMap', flatMap(change), { value: json<R>() })
  }

  /** Calls `action` with each value and forwards the record. */
  peek(action: RecordFunction<K, V, void>): Stream<K, V> {
    return this.next('peek', peek(action), {})
  }

  /** Splits the stream: each record goes to the first branch whose condition holds, or to `rest`. */
  branch<C extends Readonly<Record<string, RecordFunction<K, V, boolean>>>>(conditions: C): Branches<K, V, C> {
    if ('rest' in conditions)
      throw new MillraceError('CONFIG_INVALID', 'a branch cannot be named rest', {
        fix: 'Choose another name: rest receives the records that match no branch.',
      })
    const input = this.builder.step({ type: 'branch', inputs: [this.origin.input], create: branch(conditions) })
    const names = [...Object.keys(conditions), 'rest']
    const side = (output: string) => new Stream(this.builder, { ...this.origin, input: { ...input, output } })
    return Object.fromEntries(names.map((name) => [name, side(name)])) as Branches<K, V, C>
  }

  /** Merges two streams. The order within each of them is preserved. */
  merge<W>(other: Stream<K, W> | Stream<NonNullable<K>, W>): Stream<K, V | W> {
    const [left, right] = withSameKeys<K, Origin<K, V>, Origin<K, W>>(this.origin, other.origin)
    const input = this.builder.step({ type: 'merge', inputs: [left.input, right.input], create: merge() })
    const value = (left.value as Format<unknown>) === right.value ? (left.value as Format<V | W>) : json<V | W>()
    const isRekeyed = left.isRekeyed || right.isRekeyed
    const isMisplaced = left.isMisplaced || right.isMisplaced || !hasSameKeyBytes(left.key, right.key)
    return new Stream(this.builder, { ...left, input, value, isRekeyed, isMisplaced })
  }

  /**
   * Changes the keys of the records. If a later step needs its input partitioned by key, as aggregations and joins do,
   * a repartition topic is inserted automatically. The new keys are strings unless you pass a format.
   */
  keyBy(keyOf: RecordFunction<K, V, string>): Stream<string, V>
  keyBy<R>(keyOf: RecordFunction<K, V, R>, options: KeyOption<R>): Stream<R, V>
  keyBy<R>(keyOf: RecordFunction<K, V, R>, options?: KeyOption<R>): Stream<R, V> {
    checkOptions('stream.keyBy', KEY, options ?? {})
    return new Stream(this.builder, this.builder.rekey('keyBy', this.origin, keyBy(keyOf), options))
  }

  /**
   * Sends the records through a repartition topic. Use this to let several steps share one repartition topic, or to
   * choose the topic's number of `partitions`.
   */
  repartition(name: string, options: { readonly partitions?: number } = {}): Stream<K, V> {
    checkOptions('stream.repartition', REPARTITION, options)
    return new Stream(this.builder, this.builder.repartition(this.origin, name, options))
  }

  /**
   * Drops a record if one with the same key and ID has passed `within` a period of its event time. A record that is too
   * old to tell is late.
   */
  distinct(
    name: string,
    idOf: RecordFunction<K, V, string | number | bigint>,
    options: DistinctOptions,
  ): Stream<NonNullable<K>, V> & WithLate<K, V> {
    const call = { name, idOf: idOf as RecordFunction<unknown, unknown, unknown>, options }
    const origin = distinctStep(this.builder, this.origin, call)
    return withLate(new Stream(this.builder, origin as Origin<NonNullable<K>, V>), origin)
  }

  /** Converts the stream to a table with the latest value of each key. */
  toTable(name: string, options: StateOptions = {}): Table<NonNullable<K>, V> {
    checkOptions('stream.toTable', STATE, options)
    const { ttl } = options
    return new Table(this.builder, storedTable(this.builder, this.origin, { name, ttl })) as Table<NonNullable<K>, V>
  }

  /** Aggregates all values of each key into a table: `{ n: count(), total: sum((order) => order.total) }`. */
  aggregate<R>(name: string, aggregates: Aggregates<V, R>, options: StateOptions = {}): Table<NonNullable<K>, R> {
    checkOptions('stream.aggregate', STATE, options)
    const combined = combine(name, aggregates as AnyAggregates)
    const origin = aggregatedTable<K, R>(this.builder, this.origin, { name, combined, ttl: options.ttl })
    return new Table(this.builder, origin) as Table<NonNullable<K>, R>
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
  /**
   * Joins each record with the row whose key `options.key` computes from the record. Unless the table is global, the
   * records are repartitioned by that key.
   */
  join<L, W, R, Kind extends LookupKind = 'inner'>(
    name: string,
    other: GlobalTable<L, W> | Table<L, W>,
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
      const lookup = { ...call, isGlobal: other instanceof GlobalTable } as LookupJoinCall
      return new Stream(this.builder, joinLookup(this.builder, [this.origin, table], lookup))
    }
    const joined = joinStreams(this.builder, [this.origin, other.origin as Origin<K, unknown>], call as StreamJoinCall)
    return withLate(new Stream(this.builder, joined), { ...joined, value: lateFormat(this.origin, other.origin) })
  }

  /**
   * Joins each record with the value that its key had in `versions` at the record's event time. `versions` is a stream
   * or a table, in which each value takes effect at its own event time. If `versions` passes through a repartition
   * topic, a record waits until the watermark of `versions` reaches the record's event time.
   */
  asOf<W, R, Kind extends LookupKind = 'inner'>(
    name: string,
    versions: WithKeys<K, W> | Table<NonNullable<K>, W>,
    options: AsOfOptions<Kind>,
    merge: (left: V, right: Right<W, Kind>) => R,
  ): Stream<K, R> {
    const table = 'changes' in versions ? (versions.origin as TableOrigin<unknown, unknown>) : undefined
    const call = { name, options, merge: merge as Merge, table }
    return new Stream(this.builder, joinAsOf(this.builder, [this.origin, versions.origin], call) as Origin<K, R>)
  }

  /** Runs custom functions with per-key state and timers. */
  process<R, S = unknown, O = unknown>(
    name: string,
    options: ProcessOptions<NonNullable<K>, V, R, S, O>,
  ): Stream<K, R> & { readonly outputs: { readonly [Name in keyof O]: Stream<K, O[Name]> } } {
    const { origin, outputs } = processStep(this.builder, this.origin, { name, options: options as AnyProcessOptions })
    const streams = Object.entries(outputs).map(([output, side]) => [output, new Stream(this.builder, side)])
    return Object.assign(new Stream<K, R>(this.builder, origin as Origin<K, R>), {
      outputs: Object.fromEntries(streams),
    })
  }

  /**
   * Transforms each value with an asynchronous function, such as a request. A record's offset is committed after its
   * call has completed.
   */
  mapAsync<R>(change: RecordFunction<K, V, Promise<R>>, options: AsyncOptions = {}): Stream<K, R> {
    return this.next('mapAsync', mapAsync(change, options), { value: json<R>() })
  }

  /**
   * Passes batches of values to a model, which returns one result per value, in the same order. `merge` combines value
   * and result; by default it returns the model's result.
   */
  predict<P, R = P>(
    model: (values: readonly V[]) => Promise<readonly P[]> | readonly P[],
    options: PredictOptions = {},
    merge: (value: V, prediction: P) => R = (_, prediction) => prediction as unknown as R,
  ): Stream<K, R> {
    return this.next('predict', predict(model, options, merge), { value: json<R>() })
  }

  /**
   * Writes the records to a topic. By default, keys and values are written in the formats in which they were read, and
   * values that a step has computed are written as JSON. Pass `value` or the `key` option for other formats.
   */
  to(topic: string, value: Format<V> = this.origin.value, options: OutputOptions<K> = {}): void {
    checkOptions('stream.to', OUTPUT, options)
    const { key = this.origin.key } = options
    const tombstones = options.tombstones as SinkNode['tombstones']
    writeTo(this.builder, { ...this.origin, key, value }, { topic, tombstones })
  }

  private next<R>(type: string, create: StepNode['create'], change: Partial<Origin<K, R>>): Stream<K, R> {
    const input = this.builder.step({ type, inputs: [this.origin.input], create })
    return new Stream(this.builder, { ...this.origin, ...change, input } as Origin<K, R>)
  }
}

/** The streams that `branch` returns. If a condition is a type guard, its branch has the narrowed value type. */
type Branches<K, V, C> = {
  readonly [Name in keyof C]: C[Name] extends ((value: V, record: never) => value is infer S extends V)
    ? Stream<K, S>
    : Stream<K, V>
} & { readonly rest: Stream<K, V> }

/** A stream whose values are grouped into time windows. */
export class Windowed<K, V, W extends WindowOptions = WindowOptions> {
  private readonly builder: Builder
  private readonly origin: Origin<K, V>
  private readonly options: W

  /** @internal */
  constructor(builder: Builder, origin: Origin<K, V>, options: W) {
    this.builder = builder
    this.origin = origin
    checkOptions('stream.window', WINDOW, options)
    this.options = options
  }

  /**
   * Aggregates the values of each key and window. For example, `{ n: count() }` gives `{ key, start, end, n }`. For
   * session windows with `emit: 'onChange'`, each result also has `replaces`, which lists the earlier results that it
   * supersedes.
   */
  aggregate<R, E extends Emit>(
    name: string,
    aggregates: Aggregates<V, R>,
    options: EmitOptions<E>,
  ): Stream<NonNullable<K>, WindowResult<NonNullable<K>, R & IfGrowing<W, E>>> & WithLate<K, V> {
    const call = { name, window: this.options, aggregates: aggregates as AnyAggregates, options }
    const source = windowStep(this.builder, this.origin, call)
    const key = source.key as Format<NonNullable<K>>
    const value = json<WindowResult<NonNullable<K>, R & IfGrowing<W, E>>>()
    return withLate(new Stream(this.builder, { ...source, key, value }), source)
  }
}

/**
 * Exposes a step's late records. Unless the `late` stream is used, they go to the topic `APPLICATION-topology-late`.
 */
export interface WithLate<K, V> {
  readonly late: Stream<K, V>
}

/** The format of the late records of a join. As in `merge`, it is JSON if the two sides have different formats. */
function lateFormat(...[{ value }, other]: [Origin<unknown, unknown>, Origin<unknown, unknown>]): Format<unknown> {
  const isSame = value === other.value || (value.readerSchema?.id ?? 0) === other.value.readerSchema?.id
  return isSame ? storedAsJson(value) : json()
}

/** Adds the `late` output of a step to the stream of its results. */
function withLate<K, R, L, V>(results: Stream<K, R>, origin: Origin<L, V>): Stream<K, R> & WithLate<L, V> {
  const input = { node: origin.input.node, output: 'late' }
  return Object.assign(results, { late: new Stream(results.builder, { ...origin, input }) })
}

/** The current value of each key, and its changes. */
export class Table<K, V> {
  /** @internal */
  readonly builder: Builder
  /** @internal */
  readonly origin: TableOrigin<K, V>

  /** @internal */
  constructor(builder: Builder, origin: TableOrigin<K, V>) {
    this.builder = builder
    this.origin = origin
  }

  /** Transforms the value of each key. A deleted key stays deleted. */
  map<R>(change: RecordFunction<K, V, R>): Table<K, R> {
    return new Table(this.builder, mappedTable(this.builder, this.origin, change))
  }

  /** Keeps the values for which `keep` returns true. Any other value is treated as a deletion of its key. */
  filter(keep: RecordFunction<K, V, boolean>): Table<K, V> {
    return new Table(this.builder, filteredTable(this.builder, this.origin, keep))
  }

  /**
   * Groups the values by a new key, for `aggregate`. When a value changes, the old one is first subtracted from its
   * group.
   */
  groupBy(selectKey: RecordFunction<K, V, string>): GroupedTable<string, V>
  groupBy<R>(selectKey: RecordFunction<K, V, R>, options: KeyOption<R>): GroupedTable<R, V>
  groupBy<R>(selectKey: RecordFunction<K, V, R>, options?: KeyOption<R>): GroupedTable<R, V> {
    checkOptions('table.groupBy', KEY, options ?? {})
    return new GroupedTable(this.builder, groupedTable(this.builder, this.origin, { selectKey, options }))
  }

  /** Joins the values of two tables with the same key. A change on either side updates the result. */
  join<W, R, Kind extends JoinKind = 'inner'>(
    name: string,
    other: Table<K, W>,
    options: TableJoinOptions<Kind> & { readonly key?: undefined },
    merge: (left: Left<V, Kind>, right: Right<W, Kind>) => R,
  ): Table<K, R>
  /** A foreign-key join: joins each row with the row of `other` whose key is returned by `options.key`. */
  join<L, W, R, Kind extends LookupKind = 'inner'>(
    name: string,
    other: Table<L, W>,
    options: ForeignKeyOptions<V, L, Kind>,
    merge: (left: V, right: Right<W, Kind>) => R,
  ): Table<K, R>
  join(
    name: string,
    other: { readonly origin: unknown },
    options: TableJoinOptions<JoinKind> & { readonly key?: ((value: never) => unknown) | undefined },
    merge: (left: never, right: never) => unknown,
  ): unknown {
    checkOptions('table.join', TABLE_JOIN, options)
    const { kind = 'inner', key } = options
    const sides = [this.origin, other.origin] as [TableOrigin<unknown, unknown>, TableOrigin<unknown, unknown>]
    const call = { name, kind, merge: merge as Merge }
    if (key === undefined) return new Table(this.builder, joinTables(this.builder, sides, call))
    const keyOf = key as (value: unknown) => unknown
    return new Table(this.builder, joinForeignKey(this.builder, sides, { ...call, keyOf }))
  }

  /** The changes as a stream. The value of a deleted key is null. */
  changes(): Stream<K, V | null> {
    const input = this.builder.step({ type: 'changes', inputs: [this.origin.input], create: changes() })
    const { key, value, hasKeyFormat, keyTopic } = this.origin
    return new Stream<K, V | null>(this.builder, { input, key, value, isRekeyed: false, hasKeyFormat, keyTopic })
  }

  /** Writes the changes to a topic, which `run` creates as compacted. The option `key` is the format of the keys. */
  to(topic: string, value: Format<V> = this.origin.value, options: { readonly key?: Format<K> } = {}): void {
    checkOptions('table.to', KEY, options)
    const { key = this.origin.key } = options
    writeTo(this.builder, { ...this.origin, key, value }, { topic })
  }
}

/** The values of a table, grouped by a new key. */
export class GroupedTable<K, V> {
  private readonly builder: Builder
  private readonly addAggregate: AggregateGroups<K>

  /** @internal */
  constructor(builder: Builder, addAggregate: AggregateGroups<K>) {
    this.builder = builder
    this.addAggregate = addAggregate
  }

  /**
   * Aggregates the current values of each group. A group that has lost all of its values remains, with a count of 0.
   */
  aggregate<R>(name: string, aggregates: ReversibleAggregates<V, R>): Table<K, R> {
    const combined = combine(name, aggregates as AnyAggregates, ['remove'])
    return new Table(this.builder, this.addAggregate<R>(name, combined))
  }
}

/**
 * A table that is fully replicated to every worker, so that any record can be joined with any key. For small tables.
 */
export class GlobalTable<K, V> {
  /** @internal */
  readonly origin: TableOrigin<K, V>

  /** @internal */
  constructor(origin: TableOrigin<K, V>) {
    this.origin = origin
  }
}
