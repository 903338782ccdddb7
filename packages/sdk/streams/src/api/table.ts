import { type Format, json, text } from '@millrace/client'
import { any, checkOptions, KEY, optionsOf } from '../arguments.ts'
import type { StreamRecord } from '../row.ts'
import { readJoined, tableJoin } from '../steps/lookup-join.ts'
import { isTrue } from '../steps/stateless.ts'
import type { JoinKind } from '../steps/stream-join.ts'
import { changes, mapTable, readMapped, rekeyTable } from '../steps/tables.ts'
import { type AnyAggregates, combine, type ReversibleAggregates } from './aggregates.ts'
import type { Builder, Origin, TableOrigin } from './builder.ts'
import { joinForeignKey } from './foreign-key.ts'
import { type Left, type LookupKind, type Merge, type Right, type TableJoinOptions } from './joins.ts'
import type { Stream } from './stream.ts'
import { aggregatedTable, writeTo } from './table-steps.ts'

export interface ForeignKeyOptions<V, L, Kind extends LookupKind> extends TableJoinOptions<Kind> {
  /** Returns the key in the other table that a value refers to, or null. */
  readonly key: (value: V) => L | null
}

const JOIN = optionsOf<ForeignKeyOptions<unknown, unknown, LookupKind>>({ key: any, kind: any })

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

  map<R>(change: (value: V, record: StreamRecord<K, V>) => R): Table<K, R> {
    return this.changed('map', change, json<R>())
  }

  /** A value for which `keep` returns false is treated as deleted. */
  filter(keep: (value: V, record: StreamRecord<K, V>) => boolean): Table<K, V> {
    return this.changed('filter', (value, record) => (isTrue(keep(value, record)) ? value : null), this.origin.value)
  }

  /**
   * Groups the values by a new key, for `aggregate`. When a value changes, the old one is first subtracted from its group.
   */
  groupBy(keyOf: (value: V, record: StreamRecord<K, V>) => string): GroupedTable<string, V>
  groupBy<R>(
    keyOf: (value: V, record: StreamRecord<K, V>) => R,
    options: { readonly key: Format<R> },
  ): GroupedTable<R, V>
  groupBy<R>(
    keyOf: (value: V, record: StreamRecord<K, V>) => R,
    options?: { readonly key: Format<R> },
  ): GroupedTable<R, V> {
    checkOptions('table.groupBy', KEY, options ?? {})
    const input = this.builder.step({ type: 'groupBy', inputs: [this.origin.input], create: rekeyTable(keyOf) })
    const key = options?.key ?? (text as unknown as Format<R>)
    return new GroupedTable(this.builder, {
      input,
      key,
      value: this.origin.value,
      isRekeyed: true,
      hasKeyFormat: options !== undefined,
    })
  }

  /** Joins the values of two tables with the same key. A change on either side updates the result. */
  join<W, R, Kind extends JoinKind = 'inner'>(
    name: string,
    other: Table<K, W>,
    options: TableJoinOptions<Kind> & { readonly key?: undefined },
    merge: (left: Left<V, Kind>, right: Right<W, Kind>) => R,
  ): Table<K, R>
  /** A foreign-key join: joins each value with the value that it refers to in another table. */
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
    checkOptions('table.join', JOIN, options)
    const { kind = 'inner', key } = options
    const sides = [this.origin, other.origin] as [TableOrigin<unknown, unknown>, TableOrigin<unknown, unknown>]
    const call = { name, kind, merge: merge as Merge }
    if (key !== undefined)
      return this.builder.table(
        joinForeignKey(this.builder, sides, { ...call, keyOf: key as (value: unknown) => unknown }),
      )
    return this.builder.table(joinTables(this.builder, sides, call))
  }

  /** The changes as a stream. The value of a deleted key is null. */
  changes(): Stream<K, V | null> {
    const input = this.builder.step({ type: 'changes', inputs: [this.origin.input], create: changes() })
    const { key, value, hasKeyFormat, keyTopic } = this.origin
    return this.builder.stream<K, V | null>({ input, key, value, isRekeyed: false, hasKeyFormat, keyTopic })
  }

  /** Writes the changes to a topic, which can be compacted. */
  to(topic: string, value: Format<V> = this.origin.value, options: { readonly key?: Format<K> } = {}): void {
    checkOptions('table.to', KEY, options)
    const { key = this.origin.key } = options
    writeTo(this.builder, { ...this.origin, key, value }, topic)
  }

  private changed<R>(
    type: string,
    change: (value: V, record: StreamRecord<K, V>) => R | null,
    value: Format<R>,
  ): Table<K, R> {
    const input = this.builder.step({ type, inputs: [this.origin.input], create: mapTable(change) })
    return this.builder.table({ ...this.origin, input, value, read: readMapped(this.origin.read, change) })
  }
}

function joinTables(
  builder: Builder,
  [left, right]: readonly [TableOrigin<unknown, unknown>, TableOrigin<unknown, unknown>],
  { name, kind, merge }: { readonly name: string; readonly kind: JoinKind; readonly merge: Merge },
): TableOrigin<unknown, unknown> {
  const pair = { left: left.read, right: right.read, kind, merge }
  const reads = [...new Set([...left.reads, ...right.reads])]
  const inputs = [left.input, right.input]
  const input = builder.step({ type: 'join', name, inputs, reads, settings: { kind }, create: tableJoin(pair) })
  return { ...left, input, value: json(), read: readJoined(pair), reads }
}

/** The values of a table, grouped by a new key. */
export class GroupedTable<K, V> {
  private readonly builder: Builder
  private readonly origin: Origin<K, V>

  /** @internal */
  constructor(builder: Builder, origin: Origin<K, V>) {
    this.builder = builder
    this.origin = origin
  }

  /** Aggregates the current values of each group. A group that has lost all of its values remains, with a count of 0. */
  aggregate<R>(name: string, aggregates: ReversibleAggregates<V, R>): Table<K, R> {
    const combined = combine(name, aggregates as AnyAggregates, ['remove'])
    return this.builder.table(aggregatedTable<K, R>(this.builder, this.origin, { name, combined }))
  }
}

/** A table that is fully replicated to every worker, so that any record can be joined with any key. For small tables. */
export class GlobalTable<K, V> {
  /** @internal */
  readonly origin: TableOrigin<K, V>

  /** @internal */
  constructor(origin: TableOrigin<K, V>) {
    this.origin = origin
  }
}
