import { type ProducerRecord, SendAllError } from '@millrace/client'
import type { ErrorHandling } from './error-handling.ts'
import { isRejection } from './record-faults.ts'

export function hasRejection(error: unknown): error is SendAllError {
  return error instanceof SendAllError && error.outcomes.some(isRejection)
}

/**
 * After a failed `sendAll`, returns the records that were not permanently rejected. Throws if no record was rejected,
 * or if skipping is not allowed.
 */
export function withoutRejected(
  records: readonly ProducerRecord[],
  error: unknown,
  errors: ErrorHandling,
): readonly ProducerRecord[] {
  if (!hasRejection(error)) throw error
  for (const [at, outcome] of error.outcomes.entries())
    if (isRejection(outcome)) errors.skipOrThrow(outcome, { where: { topic: records[at]?.topic }, record: records[at] })
  return records.filter((_, at) => !isRejection(error.outcomes[at]))
}
