// The rule of partitioning. A row is in the partition of its key, encoded in the format of its `Origin`, unless that
// says `isRekeyed` or `isMisplaced`. A keyed step needs all its inputs partitioned by the same key in the same format,
// and gets them through the functions of this file. `run/partitions/` deals with input topics that break the rule.
import { type Format, type FormatContext, text } from '@millrace/client'
import type { Detour, OperatorFactory } from '../graph/node.ts'
import { Row, type StreamRecord } from '../row.ts'
import { digest, EmittedRows, emittedStore } from '../steps/emitted-rows.ts'
import { asText } from '../steps/foreign-key.ts'
import { RoutedRow } from '../steps/lookup-join.ts'
import { JSON_FORMAT } from '../task/as-read.ts'
import { forState } from '../task/state-format.ts'
import { asBytes } from '../task/topic-limits.ts'
import { type Builder, hasSameKeyBytes, type Origin, type TableOrigin } from './builder.ts'
import { storedTable } from './table-steps.ts'

type AnyOrigin = Origin<unknown, unknown>
type AnyTable = TableOrigin<unknown, unknown>

/** The header that carries a record's own key while it is partitioned by the key of a lookup. */
const OWN_KEY = 'millrace-key'

interface Target {
  readonly step: string
  /** The name from which the names of repartition topics are derived. Default: that of the step. */
  readonly name?: string
  /** The other input of the step, which stays where it is. */
  readonly like: AnyOrigin
}

/** Brings the records of a stream to the partitions in which another input has their keys. */
export function partitionLike<K, V>(builder: Builder, given: Origin<K, V>, target: Target): Origin<K, V> {
  const { step, name = step, like } = target
  if (hasSameKeyBytes(given.key, like.key)) return builder.ensurePartitioned(given, name, step)
  const origin = given.isRekeyed ? builder.repartition(given, name) : given
  const { input } = builder.detour(describeDetour(origin, target), () =>
    builder.repartition(withKeysOf(like, origin), `${name}-aligned`),
  )
  return { ...origin, input, isMisplaced: true }
}

/** Brings the records of a stream to the partitions of the keys that they look up. They keep their own keys. */
export function partitionByLookup<K, V>(
  builder: Builder,
  origin: Origin<K, V>,
  { step, like, selectKey }: Target & { readonly selectKey: (value: unknown, record: StreamRecord) => unknown },
): Origin<K, V> {
  const keys = forState<unknown>(origin.key)
  // As a value, the key names its schema, so that a version with another key schema can convert it.
  const context: FormatContext =
    keys.readerSchema === undefined
      ? { topic: origin.keyTopic ?? step, part: 'key' }
      : { topic: OWN_KEY, part: 'value' }
  const leave = mapRows((row) => {
    const { key, value, timestamp, bytes } = row
    const headers = [...row.headers, { key: OWN_KEY, value: key === null ? null : asBytes(keys.encode(key, context)) }]
    return new Row(selectKey(value, row) ?? null, value, { timestamp, headers, value, bytes })
  })
  const arrive = mapRows(({ key, value, timestamp, headers, bytes }) => {
    const own = headers.at(-1)?.value ?? null
    const source = { timestamp, headers: headers.slice(0, -1), value, bytes }
    const row = new RoutedRow(own && keys.decode(own, context), value, source)
    row.lookupKey = key
    return row
  })
  const input = builder.detour({ step, from: origin.input, reads: [], isRequired: false, isByLookup: true }, () => {
    const keyed = builder.step({ type: 'keyBy', name: `${step}-lookup-key`, inputs: [origin.input], create: leave })
    const moved = builder.repartition(withKeysOf(like, { ...origin, input: keyed }), `${step}-by-lookup`)
    return builder.step({ type: 'keyBy', name: `${step}-own-key`, inputs: [moved.input], create: arrive })
  })
  return { ...origin, input, isMisplaced: true }
}

function mapRows(change: (row: Row) => Row): OperatorFactory {
  return (context) => {
    const emit = context.output()
    return (row) => emit(change(row))
  }
}

/** Returns a table that is partitioned like another. If their key formats differ, that is a copy. */
export function partitionTableLike(builder: Builder, table: AnyTable, target: Target): AnyTable {
  if (hasSameKeyBytes(table.key, target.like.key)) return table
  const name = `${target.step}-aligned`
  const store = emittedStore(`${name}-emitted`, table.key, name)
  const values = asText(table.value, { topic: name, part: 'value' })
  // `EmittedRows` also sends the rows that the table had before the join was added.
  const create: OperatorFactory = (context) => {
    const emit = context.output()
    const rows = new EmittedRows(context, {
      table,
      store: store.name,
      project: ({ value }) => [digest(values.encode(value))],
      replace: (row, _, after) => emit(new Row(row.key, after && row.value, row)),
    })
    return (row) => rows.receive(row)
  }
  const copy = builder.detour({ ...describeDetour(table, target), reads: table.reads }, () => {
    const input = builder.step({ type: 'copy', name: `${name}-rows`, inputs: [table.input], stores: [store], create })
    return storedTable(builder, withKeysOf(target.like, { ...table, input, isRekeyed: true }), { name })
  })
  return {
    ...copy,
    read: (context) => (context.hasStore(name) ? copy : table).read(context),
    originals: [...table.reads, ...(table.originals ?? [])],
  }
}

function withKeysOf({ key, keyTopic }: AnyOrigin, origin: AnyOrigin): AnyOrigin {
  return { ...origin, key, keyTopic }
}

function describeDetour({ input, key }: AnyOrigin, { step, like }: Target): Detour {
  const isKnown = (format: Format<unknown>): boolean => format === text || format === JSON_FORMAT
  return { step, from: input, reads: [], isRequired: isKnown(key) && isKnown(like.key) }
}
