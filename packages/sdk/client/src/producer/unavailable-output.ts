import { ErrorCode, isRetriable } from '@millrace/base'
import { InvalidPartitionError, KafkaError, MissingTopicError } from '../errors.ts'
import type { ConsumedRecord } from '../records/record.ts'
import { findCause } from '../security/authorization-error.ts'
import { describeThrown } from '../thrown.ts'

/**
 * Whether an error comes from a send whose topic is missing or unavailable. That is not the fault of the input record,
 * so a handler that fails with it must not make the record a dead letter.
 *
 * The exception is a missing topic that the record itself names, such as a reply topic that is gone for good. The
 * answer depends only on the error and the record, so it is the same after a restart.
 */
export function isUnavailableOutput(
  error: unknown,
  decodeInput: () => ConsumedRecord<unknown, unknown> | Error,
): boolean {
  const isUnavailable = (cause: Error): boolean =>
    'maybeWritten' in cause &&
    !('outcomes' in cause || cause instanceof InvalidPartitionError) &&
    (cause instanceof MissingTopicError ? !namesTopic(decodeInput(), cause.missingTopic) : isBrokerFailure(cause))
  // With a `NonRetriableError`, the handler has decided that the record is to blame.
  return (error as Error | null)?.name !== 'NonRetriableError' && findCause(error, isUnavailable) !== null
}

function isBrokerFailure(error: Error): boolean {
  return isRetriable(error) || (error instanceof KafkaError && error.code === ErrorCode.UNKNOWN_SERVER_ERROR)
}

/** Says why a record waits for its output topic, and how to end the wait. */
export function describeOutputWait(error: unknown): string {
  const fix = 'Make the topic available, or throw NonRetriableError if the record is at fault.'
  return `${describeThrown(error).message}. ${fix}`
}

/** Whether the key, the value, a header or a field in them equals the name. Field names and substrings do not count. */
function namesTopic(record: ConsumedRecord<unknown, unknown> | Error, topic: string): boolean {
  if (record instanceof Error) return false
  // The loop also visits the parts that it adds.
  const parts = new Set([record.key, record.value, ...record.headers.map(({ value }) => value)])
  for (const part of parts)
    if (part instanceof Uint8Array) parts.add(new TextDecoder().decode(part))
    else if (typeof part === 'string' && part.includes(topic)) parts.add(parseJson(part))
    else if (typeof part === 'object' && part !== null) for (const field of Object.values(part)) parts.add(field)
  return parts.has(topic)
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return null
  }
}
