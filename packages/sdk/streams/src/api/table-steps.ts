import { type argument, MillraceError } from '@millrace/base'
import { json, text } from '@millrace/client'
import { any, optionNames } from '../arguments.ts'
import { type Duration, positiveMs } from '../duration.ts'
import type { SinkNode } from '../graph/node.ts'
import { repartitionTopic } from '../graph/topology.ts'
import type { RecordFunction } from '../row.ts'
import { AggregateOperator } from '../steps/aggregate.ts'
import { digest, emittedStore } from '../steps/emitted-rows.ts'
import { type Expiry, expiryStores } from '../steps/expiry.ts'
import { type GroupBy, groupBy, type Grouping } from '../steps/group-by.ts'
import { isTrue } from '../steps/stateless.ts'
import { type TableFilter, TableFilterOperator } from '../steps/table-filter.ts'
import { mapTable, readMapped, readStore, storeTable, type TableFunction } from '../steps/tables.ts'
import { plainKeys } from '../task/keys.ts'
import { forOutput, forState } from '../task/state-format.ts'
import type { StoreSpec } from '../task/store.ts'
import { type CombinedAggregate, type States, statesFormat } from './aggregates.ts'
import type { Builder, KeyOption, Origin, TableOrigin } from './builder.ts'

/** The options of a table with its own state store. */
export interface StateOptions {
  /**
   * How long a key is kept after its last update, in event time. The key is then deleted from this table, and the
   * deletion is passed on to downstream steps. Default: unlimited.
   */
  readonly ttl?: Duration
}

export const STATE: argument.Validator = optionNames<StateOptions>({ ttl: any })

/** Describes a stored table. `topic` is set if the table is read directly from a topic. */
interface Stored {
  readonly name: string
  readonly topic?: string
  readonly keyless?: 'fail' | 'skip' | undefined
  readonly ttl?: Duration | undefined
}

export function createExpiry(store: string, ttl: Duration | undefined): Expiry | null {
  return ttl === undefined ? null : { timers: `${store}-expiry`, ttlMs: positiveMs(ttl, 'ttl') }
}

export function tableStore<K, V>(name: string, { key, value }: Pick<Origin<K, V>, 'key' | 'value'>): StoreSpec<K, V> {
  return { name, keys: plainKeys(key), value: forState(value), role: 'table' }
}

/** A table with the latest value of each key. */
export function storedTable<K, V>(
  builder: Builder,
  origin: Origin<K, V>,
  { name, topic, keyless = 'fail', ttl }: Stored,
): TableOrigin<K, V> {
  const source = builder.ensurePartitioned(origin, name)
  const expiry = createExpiry(name, ttl)
  // A table decodes its rows from its topic again after a change of their schema, and must read the old ones to do so.
  const ofTopic = topic === undefined ? {} : { topic, value: forState(source.value, { isLenient: true }) }
  const spec = { ...tableStore(name, source), ...ofTopic }
  // If the table stores its source topic's bytes unchanged, name that topic as the `seed` from which it can be loaded.
  // This is needed after an upgrade, because earlier releases kept no changelog for such tables.
  const isTopic = topic !== undefined && spec.value === source.value && forState(source.key) === source.key
  const input = builder.step({
    type: 'table',
    name,
    inputs: [source.input],
    stores: [isTopic ? { ...spec, seed: topic } : spec, ...expiryStores(expiry, source.key)],
    settings: ttl === undefined ? {} : { ttl },
    create: storeTable(name, expiry, topic === undefined ? undefined : keyless),
  })
  return { ...source, input, read: readStore(name, expiry), reads: [name], rowStore: name }
}

/** A table with the aggregates of each key. */
export function aggregatedTable<K, R>(
  builder: Builder,
  origin: Origin<K, unknown>,
  { name, combined, ttl }: Stored & { readonly combined: CombinedAggregate<unknown> },
): TableOrigin<K, R> {
  const { key, ...source } = builder.ensurePartitioned(origin, name)
  const expiry = createExpiry(name, ttl)
  const result = combined.result as (states: States) => R
  const value = statesFormat<States>(combined, source.value, (states) => [states])
  const spec: StoreSpec<K, States> = { name, keys: plainKeys(key), value, shown: result, role: 'table' }
  const input = builder.step({
    type: 'aggregate',
    name,
    inputs: [source.input],
    stores: [spec, ...expiryStores(expiry, key)],
    settings: { aggregates: combined.names.join(', '), ...(ttl === undefined ? {} : { ttl }) },
    kinds: combined.kinds,
    create: (context) => new AggregateOperator(context, name, combined, expiry).receive,
  })
  const read = readMapped(readStore<K, States>(name, expiry), (states) => result(states))
  return { ...source, key, value: json<R>(), input, read, reads: [name], rowStore: name }
}

/** Whether a function takes the record as a parameter. Its `length` does not count rest and default parameters. */
function mayReadHeaders(given: (value: never, record: never) => unknown): boolean {
  return given.length > 1 || /^[^)=]*(\.\.\.|=[^>])|\barguments\b/.test(String(given))
}

export function mappedTable<K, V, R>(
  builder: Builder,
  table: TableOrigin<K, V>,
  change: RecordFunction<K, V, R>,
): TableOrigin<K, R> {
  if (mayReadHeaders(change)) builder.keepHeaders(table.rowStore)
  const input = builder.step({ type: 'map', inputs: [table.input], create: mapTable(change as TableFunction) })
  return { ...table, input, value: json<R>(), read: readMapped(table.read, change) }
}

export function filteredTable<K, V>(
  builder: Builder,
  table: TableOrigin<K, V>,
  keep: RecordFunction<K, V, boolean>,
): TableOrigin<K, V> {
  const select: RecordFunction<K, V, V | null> = (value, record) => (isTrue(keep(value, record)) ? value : null)
  if (mayReadHeaders(keep)) builder.keepHeaders(table.rowStore)
  const [base = ''] = table.reads
  const store = builder.uniqueName(`${base}-left-out`).replace(' ', '-')
  const filter = { table, store, select, id: digest(String(keep)) } as TableFilter
  const input = builder.step({
    type: 'filter',
    inputs: [table.input],
    stores: [emittedStore(store, table.key, base)],
    create: (context) => new TableFilterOperator(context, filter).receive,
  })
  return { ...table, input, read: readMapped(table.read, select) }
}

/** Adds an aggregate to a grouped table. */
export type AggregateGroups<K> = <R>(name: string, combined: CombinedAggregate<unknown>) => TableOrigin<K, R>

export function groupedTable<K, V, G>(
  builder: Builder,
  table: TableOrigin<K, V>,
  { selectKey, options }: { readonly selectKey: RecordFunction<K, V, G>; readonly options: KeyOption<G> | undefined },
): AggregateGroups<G> {
  if (mayReadHeaders(selectKey)) builder.keepHeaders(table.rowStore)
  const groupings: Grouping[] = []
  const step = { table, selectKey, key: options?.key ?? text, value: table.value, groupings } as GroupBy
  const origin = builder.rekey('groupBy', table, groupBy(step), options)
  return <R>(name: string, combined: CombinedAggregate<unknown>) => {
    const aggregated = aggregatedTable<G, R>(builder, origin, { name, combined })
    const store = `${name}-emitted-rows`
    builder.addStore(origin.input, emittedStore(store, table.key, name))
    groupings.push({ step: name, combined, topic: repartitionTopic(builder.name, name), store })
    return aggregated
  }
}

/** Writes rows to an output topic. */
export function writeTo<K, V>(
  builder: Builder,
  origin: Origin<K, V> | TableOrigin<K, V>,
  { topic, tombstones }: Pick<SinkNode, 'topic' | 'tombstones'>,
): void {
  const { input, key, value } = origin
  // Reject an invalid format while the topology is being built. At run time, every result would fail to encode, and
  // `onError: 'skip'` would then drop them all.
  for (const [part, format] of Object.entries({ key, value }))
    if (!['encode', 'decode'].some((method) => method in Object(format)))
      throw new MillraceError('CONFIG_INVALID', `to: what is given for the ${part}s of ${topic} is not a format`, {
        fix: 'Write to(topic, valueFormat, { key: keyFormat }), with formats such as json().',
      })
  const name = builder.uniqueName(`write ${topic}`)
  builder.add({
    kind: 'sink',
    name,
    topic,
    role: 'topic',
    isTable: 'read' in origin,
    tombstones,
    inputs: [input],
    key,
    value: forOutput(value),
  })
}
