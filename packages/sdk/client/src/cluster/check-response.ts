import { ErrorCode } from '@millrace/base'
import { KafkaError } from '../errors.ts'
import { AuthorizationError, type Denial } from '../security/authorization-error.ts'
import { unknownDenial } from './denials.ts'

/** The error fields of a response. */
export interface ErrorFields {
  readonly errorCode: number
  readonly errorMessage?: string | null
  /** The details of an authorization error, added by `markDenials`. */
  readonly denial?: Denial | undefined
}

/** Creates the `KafkaError` for a failed or missing part of a response. All broker error codes are converted here. */
export function responseError(response: ErrorFields | undefined, what: string): KafkaError {
  if (response === undefined)
    return new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, what, 'the broker omitted it from its response')
  const { errorCode, errorMessage, denial } = response
  const unknown = unknownDenial(errorCode)
  if (unknown !== null) return new AuthorizationError(what, denial ?? unknown)
  return new KafkaError(errorCode as ErrorCode, what, errorMessage || null)
}

/** Throws `KafkaError` if this part of a response has an error code or is missing. */
export function checkResponse(response: ErrorFields | undefined, what: string): void {
  if (response?.errorCode !== ErrorCode.NONE) throw responseError(response, what)
}

/** As `checkResponse`, for topics that must exist already: an unknown topic is not retried. */
export function checkTopicResponse(response: ErrorFields | undefined, what: string): void {
  checkExisting(response, what, 'the topic does not exist')
}

/**
 * Like `checkTopicResponse`, for partitions. Brokers use one error code for an unknown topic and an unknown partition,
 * so the error message mentions both.
 */
export function checkPartitionResponse(response: ErrorFields | undefined, what: string): void {
  checkExisting(response, what, 'the topic or the partition does not exist')
}

function checkExisting(response: ErrorFields | undefined, what: string, unknown: string): void {
  const code = response?.errorCode as ErrorCode | undefined
  if (code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && code !== ErrorCode.UNKNOWN_TOPIC_ID)
    return checkResponse(response, what)
  throw Object.assign(new KafkaError(code, what, unknown), { retriable: false })
}
