import { hash } from 'node:crypto'
import { isExactInteger } from '../decimal.ts'
import type { OperatorFactory } from '../graph/node.ts'
import type { RecordFunction } from '../row.ts'
import { ID_BYTES, type IdKey } from '../task/keys.ts'
import { requireKey } from '../task/step-context.ts'

export interface DistinctStep {
  readonly store: string
  readonly timers: string
  readonly idOf: RecordFunction<unknown, unknown, unknown>
  readonly withinMs: number
}

/**
 * Passes a record unless one with the same key and ID has passed within `withinMs` of its event time. The store has the
 * times of the records that have passed, usually one for each ID.
 *
 * A time is deleted once the watermark is more than `withinMs` beyond it. A record from before the watermark may thus
 * have a twin that is forgotten. Unless it is known to be a duplicate, it is late, and neither passed nor dropped.
 */
export function distinct({ store, timers: timerStore, idOf, withinMs }: DistinctStep): OperatorFactory {
  return (context) => {
    const passed = context.store<IdKey, readonly number[]>(store)
    const emit = context.output()
    const forget = (time: number, at: unknown): void => {
      const times = passed.get(at as IdKey)?.filter((own) => own + withinMs >= context.safeWatermark()) ?? []
      if (times.length === 0) return passed.delete(at as IdKey, time)
      passed.set(at as IdKey, times, time)
      timers.set(Math.min(...times) + withinMs + 1, at)
    }
    const timers = context.timers(timerStore, forget, 'records')
    return (row) => {
      requireKey(row)
      const { key, timestamp } = row
      const at = { key, id: toId(idOf(row.value, row)) }
      const times = passed.get(at) ?? []
      if (times.some((time) => Math.abs(time - timestamp) <= withinMs)) return context.count('duplicate')
      if (timestamp < context.watermark()) return context.late(row)
      // Each entry has a timer for its earliest time.
      if (times.every((time) => time > timestamp)) timers.set(timestamp + withinMs + 1, at)
      passed.set(at, [...times, timestamp], timestamp)
      emit(row)
    }
  }
}

/**
 * Returns the hash by which an ID is stored. Tombstones and timers thus never hold an ID, and an erasure can tell it
 * from the key. Throws for an ID that different events may share, because all but one of them would be dropped.
 */
function toId(id: unknown): string {
  if (typeof id === 'number' && !isExactInteger(id))
    throw new TypeError(`the ID ${id} is not an exact integer: read it as a bigint or a string`)
  const text = typeof id === 'string' || typeof id === 'number' || typeof id === 'bigint' ? String(id) : null
  if (text !== null && text !== '' && text.isWellFormed()) return hash('sha256', text, 'base64url').slice(0, ID_BYTES)
  const given = text === null ? `a value of the type ${id === null ? 'null' : typeof id}` : `"${text.slice(0, 40)}"`
  throw new TypeError(`an ID must be an integer, or a well-formed text that is not empty, not ${given}`)
}
