import { ErrorCode } from '@millrace/base'
import { KafkaError, type ProducerRecord, SendAllError } from '@millrace/client'
import type { ErrorHandling } from './error-handling.ts'

const PERMANENT: ReadonlySet<number> = new Set([
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.INVALID_RECORD,
  ErrorCode.INVALID_TIMESTAMP,
  ErrorCode.INVALID_TOPIC_EXCEPTION,
])

/**
 * Whether the producer or the cluster has rejected a record permanently. After any other error, a retry may succeed.
 */
export function isRejection(error: unknown): boolean {
  if (error instanceof KafkaError) return PERMANENT.has(error.code)
  return error instanceof TypeError || error instanceof RangeError
}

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
