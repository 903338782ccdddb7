import type { StepNode } from '../graph/node.ts'
import { NO_HEADERS, Row } from '../row.ts'
import type { ErasedKeys } from './erased-keys.ts'
import type { Job } from './jobs.ts'
import type { PartKey } from './keys.ts'
import type { StepContext } from './step-context.ts'
import type { StepTimers } from './step-timers.ts'
import type { StoreSpec } from './store.ts'

/** The stores of a step whose keys contain the keys of records. */
export function keyedStores({ stores }: StepNode): StoreSpec[] {
  return stores.filter(({ timerKey, isOfOtherKeys }) => timerKey === undefined && isOfOtherKeys !== true)
}

/** A step in one task. `listeners` has those of `StepContext.onErase`, by store. */
export interface ErasableStep {
  readonly context: StepContext
  readonly timers: StepTimers
  readonly listeners: ReadonlyMap<string, (deletion: Row) => void>
}

/** Deletes the erased keys from the stores and timers of a step. */
export function* eraseKeys({ context, timers, listeners }: ErasableStep, keys: ErasedKeys): Job {
  for (const { name, keys: codec } of keyedStores(timers.node)) {
    const [store, listener] = [context.store(name), listeners.get(name)]
    yield* context.scan(name).each((key) => {
      if (!keys.matches(codec.recordKey(key))) return
      const { value, timestamp } = store.entry(key)
      if (value === undefined) return
      // A later time than the entry's own could expire other keys downstream.
      if (listener !== undefined) context.resume(new Row(key, null, { timestamp, headers: NO_HEADERS }), null, listener)
      store.delete(key, timestamp)
    })
  }
  for (const { name, timerKey } of timers.node.stores)
    if (timerKey !== undefined)
      yield* context
        .scan<PartKey<string>>(name)
        .each((part) => timers.erase(name, part, (key) => keys.matches(timerKey(key))))
}
