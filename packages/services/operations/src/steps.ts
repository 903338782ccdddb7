// Planning for a large cluster takes many seconds, so it is done in steps that yield to the event loop.
import type { Steps } from '@millrace/base'

export type { Steps }

/** How many partitions are looked at in one step. */
const STEP = 500

/** The items, with a step after each few hundred. */
export function* inSteps<T>(items: readonly T[], each: (item: T) => void): Steps {
  for (const [at, item] of items.entries()) {
    each(item)
    if (at % STEP === STEP - 1) yield
  }
}
