import { isDeepStrictEqual } from 'node:util'
import { type Format, json } from '@millrace/client'
import type { OperatorFactory } from '../graph/node.ts'
import { Row, Tombstone } from '../row.ts'
import { type Chunk, chunkFormat, type Item } from '../task/lists.ts'
import { requireKey } from '../task/step-context.ts'
import { type Branch, isBranch, TimeTree, type TreeLayout, treeStores } from '../task/time-tree.ts'
import { HeldRows } from './held-rows.ts'
import type { Join } from './stream-join.ts'
import type { TableReader } from './tables.ts'

/** The versions of a key. The value of a version is null if the key was deleted then. */
type Versions = TimeTree<Item<unknown>, Chunk<unknown>>
type VersionNode = Chunk<unknown> | Branch

const LAYOUT: TreeLayout<Item<unknown>, Chunk<unknown>> = {
  itemsOf: ({ items }) => items,
  toLeaf: (items) => ({ items, last: 0 }),
  timeOf: ({ time }) => time,
}

/** Stores a leaf as a chunk, which begins with a zero byte, and a branch as JSON. */
export function versionsFormat(value: Format<unknown>): Format<VersionNode> {
  const [chunks, branches] = [chunkFormat(value), json<Branch>()]
  return {
    ...chunks,
    encode: (node, context) => (isBranch(node) ? branches.encode(node) : chunks.encode(node, context)),
    decode: (bytes, context) => (bytes[0] === 0 ? chunks.decode(bytes, context) : branches.decode(bytes)),
  }
}

/** Marks a version whose predecessors were dropped, so that the values before its time are unknown. */
const AFTER_DROPPED = 1

/** Drops the versions that were superseded by a time. */
function dropBefore(versions: Versions, horizon: number): void {
  const first = versions.floor(horizon)
  if (first === undefined || first.time === versions.firstTime) return
  versions.put(first.time, () => ({ ...first, mark: AFTER_DROPPED }))
  versions.deleteBefore(first.time)
}

export interface AsOfJoin extends Join {
  readonly stores: { readonly versions: string; readonly timers: string; readonly held: string }
  readonly keepMs: number
  /**
   * A record is joined once the watermark is this far past its timestamp, so that delayed right-side values can arrive
   * first. Null if right-side values are never delayed, so that records need not wait.
   */
  readonly waitMs: number | null
  /**
   * The table on the right side of the join. It is set only if the table has a TTL, so that the join can check for
   * expired values.
   */
  readonly table: TableReader<unknown, unknown> | undefined
}

/**
 * Joins each record of input 0 with the value that its key had in input 1 at the record's event time. The operator
 * stores the successive values ("versions") of each key. It keeps the latest version indefinitely, and a superseded
 * version for `keepMs`. A record is late if the version of its time may have been dropped.
 */
export function asOf({ stores, keepMs, waitMs, table, kind, merge }: AsOfJoin): OperatorFactory {
  return (context) => {
    const nodes = treeStores<VersionNode>(context, stores.versions)
    const versionsOf = (key: unknown): Versions => new TimeTree(nodes, LAYOUT, key)
    const lookup = table?.(context)
    const emit = context.output()
    const forget = (time: number, key: unknown): void => {
      const versions = versionsOf(key)
      dropBefore(versions, time - keepMs)
      const last = versions.floor(Infinity)
      if (last?.value !== null) return
      if (last.time === versions.firstTime) versions.delete(last.time)
      // The key is deleted, but its older versions are still retained, so schedule another cleanup. The original
      // cleanup timer may have been set with a shorter `keep`.
      else timers.set(last.time + keepMs, key)
    }
    const timers = context.timers(stores.timers, forget, 'records')
    const addVersion = ({ key, value, timestamp: time }: Row): void => {
      const versions = versionsOf(key)
      // Drop the versions that are past their retention. Measure from the next timer if that is earlier than the
      // watermark, because rows that are waiting for their timers still need the older versions.
      const horizon = Math.min(context.safeWatermark(), context.nextTimer()) - keepMs
      // Make room first, or a full leaf would refuse all further versions of its key.
      dropBefore(versions, horizon)
      versions.put(time, (same) => ({ time, value, mark: same?.mark ?? 0 }))
      if (time <= horizon) dropBefore(versions, horizon)
      // Schedule the cleanup of a deleted key. Lookups may need its earlier versions for another `keepMs`.
      if (value === null) timers.set(time + keepMs, key)
    }
    const join = (row: Row): void => {
      if (row instanceof Tombstone) return emit(row)
      const versions = versionsOf(row.key)
      const version = versions.floor(row.timestamp)
      const next = versions.items(row.timestamp, Infinity, 2).find(({ time }) => time > row.timestamp)
      if (next?.mark === AFTER_DROPPED) return context.late(row)
      // The key's latest value may have expired before the table has emitted its deletion. Detect this by looking the
      // key up with and without the TTL, and comparing the values. Comparing timestamps would be unreliable: if the
      // table is itself a join, a row's timestamp can move backwards when one side expires.
      const isCurrent =
        lookup !== undefined && version !== undefined && next === undefined && lookup(row.key).timestamp <= version.time
      const unexpired = isCurrent ? lookup(row.key, undefined, row.timestamp) : undefined
      const hasExpired = isCurrent && !isDeepStrictEqual(unexpired?.value, lookup(row.key).value)
      const found = (hasExpired ? unexpired : version)?.value ?? null
      if (found !== null || kind === 'left') emit(new Row(row.key, merge(row.value, found), row))
      else context.count('withoutPartner')
    }
    const held = new HeldRows(context, stores.held, join)
    const waiting = context.timers(stores.timers, (time, key) => void held.release(time, key))
    held.restore(waiting)
    const isEarly = ({ timestamp }: Row): boolean =>
      waitMs !== null && context.watermark() < timestamp + waitMs && context.isPlausible(timestamp)
    return (row, input) => {
      requireKey(row)
      if (input === 1) return addVersion(row)
      if (held.isBehind(row) || (!(row instanceof Tombstone) && isEarly(row)))
        waiting.set(held.add(row, waitMs ?? 0), row.key)
      else join(row)
    }
  }
}
