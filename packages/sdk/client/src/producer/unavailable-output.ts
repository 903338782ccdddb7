import { ErrorCode, isRetriable } from '@millrace/base'
import { InvalidPartitionError, KafkaError } from '../errors.ts'
import { findCause } from '../security/authorization-error.ts'

/**
 * Whether an error comes from a send whose topic is missing or unavailable. That is not the fault of the input record,
 * so a handler that fails with it must not make the record a dead letter.
 */
export function isUnavailableOutput(error: unknown): boolean {
  const isUnavailable = (cause: Error): boolean =>
    'maybeWritten' in cause &&
    !('outcomes' in cause || cause instanceof InvalidPartitionError) &&
    (isRetriable(cause) || (cause instanceof KafkaError && cause.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION))
  // With a `NonRetriableError`, the handler has decided that the record is to blame.
  return (error as Error | null)?.name !== 'NonRetriableError' && findCause(error, isUnavailable) !== null
}
