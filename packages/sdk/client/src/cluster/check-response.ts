import { ErrorCode } from '@millrace/base'
import { KafkaError } from '../errors.ts'

/** The error fields of a response. */
export interface ErrorFields {
  readonly errorCode: number
  readonly errorMessage?: string | null
}

/** Throws `KafkaError` if the response has an error, or if the broker omitted it. */
export function checkResponse(response: ErrorFields | undefined, what: string): void {
  if (response === undefined)
    throw new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, what, 'the broker omitted it from its response')
  const { errorCode, errorMessage = null } = response
  if (errorCode !== ErrorCode.NONE) throw new KafkaError(errorCode as ErrorCode, what, errorMessage)
}

/** As `checkResponse`, for topics that must exist already: an unknown topic is not retried. */
export function checkTopicResponse(response: ErrorFields | undefined, what: string): void {
  checkExisting(response, what, 'the topic does not exist')
}

/** The same for partitions. The response does not indicate whether the whole topic is unknown. */
export function checkPartitionResponse(response: ErrorFields | undefined, what: string): void {
  checkExisting(response, what, 'the topic or the partition does not exist')
}

function checkExisting(response: ErrorFields | undefined, what: string, unknown: string): void {
  const code = response?.errorCode as ErrorCode | undefined
  if (code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && code !== ErrorCode.UNKNOWN_TOPIC_ID)
    return checkResponse(response, what)
  throw Object.assign(new KafkaError(code, what, unknown), { retriable: false })
}
