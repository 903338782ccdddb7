import { type argument, durationLiteral } from '@millrace/base'
import { type Format, json } from '@millrace/client'
import { any, anyOr, checkOptions, optionNames } from '../arguments.ts'
import { type Duration, durationMs } from '../duration.ts'
import { hasTtl } from '../graph/topology.ts'
import type { StreamRecord } from '../row.ts'
import { asOf, versionsFormat } from '../steps/as-of.ts'
import { heldStore } from '../steps/held-rows.ts'
import { lookupJoin, readJoined, tableJoin } from '../steps/lookup-join.ts'
import { type JoinKind, StreamJoinOperator } from '../steps/stream-join.ts'
import { plainKeys } from '../task/keys.ts'
import { listStore } from '../task/lists.ts'
import type { StoreSpec } from '../task/store.ts'
import { withParts } from '../task/time-tree.ts'
import { timerStore } from '../task/timers.ts'
import { type Builder, type Origin, type TableOrigin, withSameKeys } from './builder.ts'
import { partitionByLookup, partitionLike, partitionTableLike } from './partitioning.ts'

/**
 * The join type of a table lookup. `inner` emits a result only for records with a match in the table, and `left` for
 * every record.
 */
export type LookupKind = 'inner' | 'left'

/**
 * The types of the left and right values that a join passes to `merge`. A value is nullable if the join type can emit
 * results without that side.
 */
export type Left<V, Kind extends JoinKind> = Kind extends 'outer' ? V | null : V
export type Right<W, Kind extends JoinKind> = Kind extends 'inner' ? W : W | null

export interface StreamJoinOptions<Kind extends JoinKind> {
  /**
   * The maximum time between two matching records. Use `before` and `after` to set separate limits for right records
   * that are earlier or later than the left record.
   */
  readonly within: Duration | { readonly before?: Duration; readonly after?: Duration }
  /** The grace period for out-of-order records. Default: 0. */
  readonly late?: Duration
  /**
   * What happens to a record without a match. `inner`, the default, drops it. With `left` and `outer`, it is emitted
   * once the watermark has passed its join window.
   */
  readonly kind?: Kind
}

export interface TableJoinOptions<Kind extends JoinKind> {
  /** Whether a record without a match is dropped (`inner`) or joined with null. Default: `inner`. */
  readonly kind?: Kind
}

export interface GlobalJoinOptions<K, V, L, Kind extends LookupKind> extends TableJoinOptions<Kind> {
  /** Returns the key to look up. */
  readonly key: (value: V, record: StreamRecord<K, V>) => L | null
}

export interface ForeignKeyOptions<V, L, Kind extends LookupKind> extends TableJoinOptions<Kind> {
  /** Returns the key in the other table that a value refers to, or null. */
  readonly key: (value: V) => L | null
}

export interface AsOfOptions<Kind extends LookupKind> extends TableJoinOptions<Kind> {
  /** How long a key's old value is retained after a newer value has taken effect. */
  readonly keep: Duration
}

const STREAM_JOIN = optionNames<StreamJoinOptions<JoinKind>>({
  within: anyOr(optionNames<{ readonly before?: Duration; readonly after?: Duration }>({ before: any, after: any })),
  late: any,
  kind: any,
})
export const TABLE_JOIN: argument.Validator = optionNames<GlobalJoinOptions<unknown, unknown, unknown, LookupKind>>({
  key: any,
  kind: any,
})
const AS_OF = optionNames<AsOfOptions<LookupKind>>({ keep: any, kind: any })

export type Merge = (left: unknown, right: unknown) => unknown

/** The arguments of a join, whose types were checked already. */
interface JoinCall<Options> {
  readonly name: string
  readonly options: Options
  readonly merge: Merge
}

export type StreamJoinCall = JoinCall<StreamJoinOptions<JoinKind>>
type AsOfCall = JoinCall<AsOfOptions<LookupKind>> & { readonly table: TableOrigin<unknown, unknown> | undefined }
export type LookupJoinCall = JoinCall<
  TableJoinOptions<LookupKind> & { readonly key?: (value: unknown, record: StreamRecord) => unknown }
> & { readonly isGlobal: boolean }

export function joinStreams<K, V, W>(
  builder: Builder,
  sides: readonly [Origin<K, V>, Origin<K, W>],
  { name, options, merge }: StreamJoinCall,
): Origin<K, unknown> {
  checkOptions('stream.join', STREAM_JOIN, options)
  const { within, late = 0, kind = 'inner' } = options
  const [left, right] = partitionedSides(builder, sides, name)
  const { before = 0, after = 0 } = typeof within === 'object' ? within : { before: within, after: within }
  const span = { beforeMs: durationMs(before, 'within'), afterMs: durationMs(after, 'within') }
  const lateMs = durationMs(late, 'late')
  const stores = [`${name}-left`, `${name}-right`] as const
  const timers = `${name}-timers`
  const input = builder.step({
    type: 'join',
    name,
    inputs: [left.input, right.input],
    stores: [
      listStore(stores[0], left.key, left.value),
      listStore(stores[1], right.key, right.value),
      timerStore(timers, left.key),
    ],
    settings: {
      kind,
      before: durationLiteral(span.beforeMs),
      after: durationLiteral(span.afterMs),
      late: durationLiteral(lateMs),
    },
    lateMs,
    // An unmatched record is emitted when no match can arrive any more.
    delayMs:
      kind === 'inner' ? undefined : lateMs + (kind === 'left' ? span.afterMs : Math.max(span.beforeMs, span.afterMs)),
    create: (context) => new StreamJoinOperator(context, { stores, timers, ...span, kind, merge }).receive,
  })
  return { ...left, input, value: json() }
}

/**
 * Adds a stream-table join. The stream is repartitioned if necessary, while the table is read from its existing store.
 * A join with a global table needs no repartitioning, because every worker has the whole table.
 */
export function joinLookup<K, V>(
  builder: Builder,
  [stream, table]: readonly [Origin<K, V>, TableOrigin<unknown, unknown>],
  { name, options, merge, isGlobal }: LookupJoinCall,
): Origin<K, unknown> {
  checkOptions('stream.join', TABLE_JOIN, options)
  const { kind = 'inner', key: selectKey = null } = options
  const target = { step: name, like: table }
  let source = stream as Origin<unknown, V>
  if (selectKey !== null) source = isGlobal ? source : partitionByLookup(builder, source, { ...target, selectKey })
  else {
    const [keyed] = withSameKeys(source, table)
    source = isGlobal ? builder.ensurePartitioned(keyed, name) : partitionLike(builder, keyed, target)
  }
  const create = lookupJoin(table.read, { kind, merge, selectKey })
  const input = builder.step({
    type: 'lookup',
    name,
    inputs: [source.input],
    reads: table.reads,
    settings: { kind },
    create,
  })
  return { ...stream, ...source, key: source.key as Format<K>, input, value: json() }
}

export function joinTables(
  builder: Builder,
  [left, other]: readonly [TableOrigin<unknown, unknown>, TableOrigin<unknown, unknown>],
  { name, kind, merge }: { readonly name: string; readonly kind: JoinKind; readonly merge: Merge },
): TableOrigin<unknown, unknown> {
  const right = partitionTableLike(builder, other, { step: name, like: left })
  const originals = [left, right].flatMap((side) => side.originals ?? [])
  const pair = { left: left.read, right: right.read, kind, merge }
  const reads = [...new Set([...left.reads, ...right.reads])]
  const inputs = [left.input, right.input]
  const store: StoreSpec = {
    name: `${name}-emitted-keys`,
    keys: plainKeys(left.key),
    value: json(),
    role: 'internal',
    isAdded: true,
    writeOrder: 'around',
  }
  const create = tableJoin(pair, store.name)
  const input = builder.step({ type: 'join', name, inputs, stores: [store], reads, settings: { kind }, create })
  return { ...left, input, value: json(), read: readJoined(pair, store.name), reads, originals, rowStore: store.name }
}

export function joinAsOf<K, V, W>(
  builder: Builder,
  sides: readonly [Origin<K, V>, Origin<K, W>],
  { name, options, merge, table }: AsOfCall,
): Origin<K, unknown> {
  checkOptions('stream.asOf', AS_OF, options)
  const { keep, kind = 'inner' } = options
  const [left, right] = partitionedSides(builder, sides, name)
  const keepMs = durationMs(keep, 'keep')
  const store = withParts({
    name,
    keys: plainKeys(right.key),
    value: versionsFormat(right.value),
    role: 'internal',
  })
  const timers = { ...timerStore(`${name}-ends`, right.key), isAdded: true }
  // This store buffers left records that are waiting for the right side. Create it even if this join never has to wait,
  // because an earlier application version may have left records in it.
  const held = heldStore(`${timers.name}-held`, left.key, left.value)
  // How far the watermark must be past a left record's timestamp before the record is joined, or null for no wait. If a
  // timer emits the right rows, this is 1 ms: they appear only after the watermark has passed their timestamp.
  const waitMs = builder.delayMs(right.input) !== undefined ? 1 : builder.comesLater(right.input) ? 0 : null
  const stores = { versions: name, timers: timers.name, held: held.name }
  const expires = builder.nodes.some((node) => hasTtl(node) && table?.reads.includes(node.name) === true)
  const input = builder.step({
    type: 'asOf',
    name,
    inputs: [left.input, right.input],
    stores: [store, timers, held, store.parts.store],
    settings: { kind, keep: durationLiteral(keepMs) },
    keepMs,
    create: asOf({ stores, keepMs, waitMs, table: expires ? table?.read : undefined, kind, merge }),
  })
  return { ...left, input, value: json() }
}

/** Co-partitions both sides, so that equal keys are in the same task. */
function partitionedSides<K, A extends Origin<K, unknown>, B extends Origin<K, unknown>>(
  builder: Builder,
  sides: readonly [A, B],
  name: string,
): [A, B] {
  const [left, right] = withSameKeys<K, A, B>(...sides)
  return [
    { ...left, ...partitionLike(builder, left, { step: name, name: `${name}-left`, like: right }) },
    { ...right, ...builder.ensurePartitioned(right, `${name}-right`, name) },
  ]
}
