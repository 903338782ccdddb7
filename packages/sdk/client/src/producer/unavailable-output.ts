import { isRetriable } from '@millrace/base'
import { InvalidPartitionError, MissingTopicError } from '../errors.ts'
import { findCause } from '../security/authorization-error.ts'

/** The default of `missingOutputTimeoutMs` for a topic that the client has seen. */
const DELETED_OUTPUT_TIMEOUT_MS = 15 * 60_000

/**
 * Whether an error comes from a send whose topic is missing or unavailable. That is not the fault of the input record,
 * so a handler that fails with it must not make the record a dead letter.
 *
 * Only the application knows whether its records choose their topics, as with a reply topic that is gone for good. The
 * wait for a missing topic is therefore limited. The time counts per topic, so later records do not wait again.
 */
export function isUnavailableOutput(error: unknown, missingOutputTimeoutMs: number | undefined): boolean {
  const mayReturn = ({ absence }: MissingTopicError): boolean =>
    absence.durationMs < (missingOutputTimeoutMs ?? (absence.wasDeleted ? DELETED_OUTPUT_TIMEOUT_MS : 0))
  const isUnavailable = (cause: Error): boolean =>
    'maybeWritten' in cause &&
    !('outcomes' in cause || cause instanceof InvalidPartitionError) &&
    (cause instanceof MissingTopicError ? mayReturn(cause) : isRetriable(cause))
  // With a `NonRetriableError`, the handler has decided that the record is to blame.
  return (error as Error | null)?.name !== 'NonRetriableError' && findCause(error, isUnavailable) !== null
}
