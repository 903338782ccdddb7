import { ErrorCode } from '@millrace/base'
import { KafkaError } from '../errors.ts'

/** The error fields of a response. */
export interface Answered {
  readonly errorCode: number
  readonly errorMessage?: string | null
}

/** Throws `KafkaError` if the response has an error, or if the broker omitted it. */
export function checkAnswer(answer: Answered | undefined, what: string): void {
  if (answer === undefined)
    throw new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, what, 'the broker omitted it from its response')
  const { errorCode, errorMessage = null } = answer
  if (errorCode !== ErrorCode.NONE) throw new KafkaError(errorCode as ErrorCode, what, errorMessage)
}

/** As `checkAnswer`, for topics that must exist already: an unknown topic is not retried. */
export function checkTopicAnswer(answer: Answered | undefined, what: string): void {
  checkExisting(answer, what, 'the topic does not exist')
}

/** The same for partitions. The response does not indicate whether the whole topic is unknown. */
export function checkPartitionAnswer(answer: Answered | undefined, what: string): void {
  checkExisting(answer, what, 'the topic or the partition does not exist')
}

function checkExisting(answer: Answered | undefined, what: string, unknown: string): void {
  const code = answer?.errorCode as ErrorCode | undefined
  if (code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && code !== ErrorCode.UNKNOWN_TOPIC_ID)
    return checkAnswer(answer, what)
  throw Object.assign(new KafkaError(code, what, unknown), { retriable: false })
}
