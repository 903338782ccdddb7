import type { Receive } from '../graph/node.ts'
import { Row } from '../row.ts'
import type { Item, Part } from '../task/lists.ts'
import type { StepContext } from '../task/step-context.ts'
import { HeldRows, isEarly } from './held-rows.ts'
import type { JoinKind } from './stream-join.ts'

/** The versions of a key in timestamp order. The value of a version is null if the key was deleted then. */
export type Versions = Part<unknown>

/**
 * Joins each record of input 0 with the version of its key that was valid at the time of the record. Input 1 has the versions. They are kept for `keepMs`
 * after the next one; the latest one stays.
 *
 * With a `held` store, versions may arrive after newer records. A record then waits until the watermark has reached it.
 */
export function asOf(
  {
    store,
    timers: ends,
    held: heldStore,
  }: { readonly store: string; readonly timers: string; readonly held: string | null },
  {
    keepMs,
    kind,
    merge,
  }: { readonly keepMs: number; readonly kind: JoinKind; readonly merge: (left: unknown, right: unknown) => unknown },
): (context: StepContext) => Receive {
  return (context) => {
    const versions = context.store<unknown, Versions>(store)
    const emit = context.output()
    const forget = (time: number, key: unknown): void => {
      const { value, timestamp } = versions.entry(key)
      if (value === undefined) return
      const first = value.items.findLastIndex((item) => item.time <= time - keepMs)
      const items = value.items.slice(Math.max(0, first))
      if (items.length === 1 && items[0]?.value === null) versions.delete(key, timestamp)
      else if (first > 0) versions.set(key, { items, last: 0 }, timestamp)
    }
    const timers = context.timers(ends, forget, 'records')
    const addVersion = ({ key, value, timestamp: time }: Row): void => {
      const { value: before, timestamp } = versions.entry(key)
      const items = before?.items ?? []
      const at = items.findLastIndex((item) => item.time <= time) + 1
      const isSame = items[at - 1]?.time === time
      const next = items.toSpliced(isSame ? at - 1 : at, isSame ? 1 : 0, { time, value, mark: 0 })
      const horizon = context.settledTime() - keepMs
      const first = Math.max(
        0,
        next.findLastIndex((item) => item.time <= horizon),
      )
      versions.set(key, { items: next.slice(first), last: 0 }, Math.max(timestamp, time))
      // A deleted key without other versions can be removed once no lookup can need an earlier version.
      if (value === null) timers.set(time + keepMs, key)
    }
    const join = (row: Row): void => {
      const found = validAt(versions.get(row.key)?.items ?? [], row.timestamp)
      if (found !== null || kind === 'left') emit(new Row(row.key, merge(row.value, found), row))
      else context.count('withoutPartner')
    }
    const held = heldStore === null ? null : new HeldRows(context, heldStore, join)
    const waiting = held && context.timers(ends, (time, key) => void held.release(time, key))
    return (row, input) => {
      if (row.key === null) return context.count('withoutKey')
      if (input === 1) return addVersion(row)
      if (held !== null && (held.isBehind(row) || isEarly(row, context))) waiting?.set(held.add(row), row.key)
      else join(row)
    }
  }
}

function validAt(items: readonly Item<unknown>[], time: number): unknown {
  return items.findLast((item) => item.time <= time)?.value ?? null
}
