import type { Row } from '../row.ts'
import type { StepContext } from '../task/step-context.ts'

/** Whether a row lacks a key or a value, so that a keyed step must drop it. Such rows are counted, as in Kafka Streams. */
export function isIncomplete({ key, value }: Row, context: StepContext): boolean {
  if (key !== null && value !== null) return false
  context.count(key === null ? 'withoutKey' : 'withoutValue')
  return true
}
