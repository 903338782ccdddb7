import type { OperatorFactory } from '../graph/node.ts'
import { Row, type StreamRecord } from '../row.ts'
import type { Change } from '../task/changes.ts'
import { requireKey } from '../task/step-context.ts'
import type { Join } from './stream-join.ts'
import { emitComputed, lookUp, type TableReader } from './tables.ts'

/**
 * A row that was repartitioned for a lookup. Its key must not be computed again: a new application version or an impure
 * function could return the key of another partition.
 */
export class RoutedRow extends Row {
  lookupKey: unknown = null
}

/**
 * Joins each stream record with a table's current value, looked up by the record's key or by the result of `selectKey`.
 */
export function lookupJoin(
  table: TableReader<unknown, unknown>,
  { kind, merge, selectKey }: Join & { readonly selectKey: ((value: unknown, record: StreamRecord) => unknown) | null },
): OperatorFactory {
  return (context) => {
    const lookup = table(context)
    const emit = context.output()
    const { lookups } = context
    return (row) => {
      if (selectKey === null && kind === 'inner') requireKey(row)
      const key = selectKey === null ? row.key : row instanceof RoutedRow ? row.lookupKey : selectKey(row.value, row)
      lookups.failure = null
      const found = key === null || key === undefined ? undefined : lookup(key, undefined, row.timestamp).value
      // The row exists, so the record is not unmatched. After a change of the function, nothing else reports the error.
      const { failure } = context.lookups
      if (failure !== null) throw failure.cause
      if (found !== undefined || kind === 'left') emit(new Row(row.key, merge(row.value, found ?? null), row))
      else context.count('withoutPartner')
    }
  }
}

/** The readers of both sides of a join of tables. */
export interface TablePair extends Join {
  readonly left: TableReader<unknown, unknown>
  readonly right: TableReader<unknown, unknown>
}

/**
 * Joins two tables by key. A change on either side updates the result. `store` records the keys for which a result has
 * been emitted. A removed result therefore always gets a tombstone, even if the current application version would not
 * have produced that result.
 */
export function tableJoin({ left, right, kind, merge }: TablePair, store: string): OperatorFactory {
  return (context) => {
    const [readLeft, readRight] = [left(context), right(context)]
    const output = context.output()
    const emitted = context.store<unknown, 1>(store)
    const emit = (row: Row): void => {
      if (row.value === null && !row.isLost) emitted.delete(row.key, row.timestamp)
      else if (emitted.keepsHeaders || emitted.get(row.key) === undefined)
        emitted.set(row.key, 1, row.timestamp, row.headers)
      output(row)
    }
    const pair = (key: unknown, since?: number): Joinable => {
      const [a, b] = [readLeft(key, since), readRight(key, since)]
      // Copy the fields, because a store updates its entries in place.
      return { left: a.value ?? null, right: b.value ?? null, timestamp: Math.max(a.timestamp, b.timestamp) }
    }
    // If both sides derive from the same table, each change arrives twice, once per side. The first arrival already
    // emits the complete result, so remember which changes were handled and skip the second arrival.
    let lastSeen: { readonly changes: readonly Change[]; readonly count: number } | null = null
    return (row) => {
      const changes = context.changes.all
      const since = lastSeen?.changes === changes ? lastSeen.count : 0
      if (since === changes.length && since > 0) return
      lastSeen = { changes, count: changes.length }
      const [now, before] = [pair(row.key), pair(row.key, since)]
      const { value: mark, headers } = emitted.entry(row.key)
      const wasEmitted = mark === undefined ? undefined : true
      emitComputed(emit, {
        row,
        wasEmitted: () => wasEmitted,
        timestamp: context.resultTime(row.timestamp, now.timestamp),
        previous: { timestamp: before.timestamp, headers },
        compute: () => joinValues(now.left, now.right, { kind, merge }),
        computeOld: () => joinValues(before.left, before.right, { kind, merge }),
      })
    }
  }
}

/** The values of both sides for a key. */
interface Joinable {
  readonly left: unknown
  readonly right: unknown
  readonly timestamp: number
}

/**
 * Returns a reader for a table-table join. The joined value is not stored, but computed from both sides on each lookup.
 */
export function readJoined({ left, right, kind, merge }: TablePair, store: string): TableReader<unknown, unknown> {
  return (context) => {
    const [readLeft, readRight] = [left(context), right(context)]
    const emitted = context.store(store)
    return (key, since, at) => {
      const [a, b] = [readLeft(key, since, at), readRight(key, since, at)]
      const value = lookUp(context, () => joinValues(a.value ?? null, b.value ?? null, { kind, merge }))
      const headers = emitted.keepsHeaders ? emitted.entry(key).headers : undefined
      return { value, timestamp: Math.max(a.timestamp, b.timestamp), headers }
    }
  }
}

/** Merges both values, or returns null if a side that this kind of join requires is missing. */
function joinValues(left: unknown, right: unknown, { kind, merge }: Join): unknown {
  const isMissing =
    kind === 'outer' ? left === null && right === null : left === null || (kind === 'inner' && right === null)
  return isMissing ? null : merge(left, right)
}
