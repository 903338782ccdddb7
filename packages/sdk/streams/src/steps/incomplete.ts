import type { Row } from '../row.ts'
import type { StepContext } from '../task/step-context.ts'

/** Tells whether a row has no key or no value, and so no place in a step that works by key. Such rows are counted, as Kafka Streams does. */
export function isIncomplete({ key, value }: Row, context: StepContext): boolean {
  if (key !== null && value !== null) return false
  context.count(key === null ? 'withoutKey' : 'withoutValue')
  return true
}
