import { ErrorCode, isRetriable } from '@millrace/base'
import { InvalidPartitionError, KafkaError, type MissingTopic, MissingTopicError } from '../errors.ts'
import type { ConsumedRecord } from '../records/record.ts'
import { findCause } from '../security/authorization-error.ts'
import { describeThrown } from '../thrown.ts'

/** The handler call that has failed. */
export interface FailedInput {
  readonly decode: () => ConsumedRecord<unknown, unknown> | Error
  /** Whether the handler has completed another record. */
  readonly hasSucceeded: boolean
}

/**
 * Whether an error comes from a send whose topic is missing or unavailable. That is not the fault of the input record,
 * so a handler that fails with it must not make the record a dead letter.
 *
 * The exception is a missing topic that the record has chosen, such as a reply topic that is gone for good.
 */
export function isUnavailableOutput(error: unknown, input: FailedInput): boolean {
  const isUnavailable = (cause: Error): boolean =>
    'maybeWritten' in cause &&
    !('outcomes' in cause || cause instanceof InvalidPartitionError) &&
    (cause instanceof MissingTopicError ? !isChosenByRecord(cause.missing, input) : isBrokerFailure(cause))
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

/**
 * Whether the name of a missing topic comes from the record. Brokers do not say whether a topic was deleted or has
 * never existed, so a topic that this client has not seen may still be a fixed output, deleted before a restart.
 */
function isChosenByRecord({ name, hasExisted, hasOtherOutput }: MissingTopic, input: FailedInput): boolean {
  const fields = fieldsOf(input.decode())
  if (hasExisted) return fields.includes(name)
  if (input.hasSucceeded && hasOtherOutput === true) return true
  const words = toWords(name)
  // A template turns an absent field into `undefined` or `null`.
  return [...fields, 'undefined', 'null'].some((field) => field.length <= name.length && words.includes(toWords(field)))
}

function toWords(text: string): string {
  return `.${text.toLowerCase().replaceAll(/[-_ ]/g, '.')}.`
}

/** Returns the key, the value, the header values and the fields in them as text, without the names of the fields. */
function fieldsOf(record: ConsumedRecord<unknown, unknown> | Error): readonly string[] {
  if (record instanceof Error) return []
  // The loop also visits the parts that it adds.
  const parts = new Set([record.key, record.value, ...record.headers.map(({ value }) => value)])
  for (const part of parts)
    if (part instanceof Uint8Array) parts.add(new TextDecoder().decode(part))
    else if (typeof part === 'string' && /^\s*["[{]/.test(part)) parts.add(parseJson(part))
    else if (typeof part === 'number' || typeof part === 'bigint') parts.add(String(part))
    else if (typeof part === 'object' && part !== null) for (const field of Object.values(part)) parts.add(field)
  return [...parts].filter((part) => typeof part === 'string')
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return null
  }
}
