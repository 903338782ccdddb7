import { ErrorCode } from '@millrace/base'
import { KafkaError } from '../errors.ts'

/** The error fields of an answer. */
export interface Answered {
  readonly errorCode: number
  readonly errorMessage?: string | null
}

/** Throws `KafkaError` if the answer has an error, or if the broker left it out. */
export function checkAnswer(answer: Answered | undefined, what: string): void {
  if (answer === undefined)
    throw new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, what, 'the broker left it out of its answer')
  const { errorCode, errorMessage = null } = answer
  if (errorCode !== ErrorCode.NONE) throw new KafkaError(errorCode as ErrorCode, what, errorMessage)
}

/** As `checkAnswer`, for topics that must exist already: an unknown topic is not retried. */
export function checkTopicAnswer(answer: Answered | undefined, what: string): void {
  checkExisting(answer, what, 'there is no such topic')
}

/** The same for partitions. The answer does not tell whether the whole topic is unknown. */
export function checkPartitionAnswer(answer: Answered | undefined, what: string): void {
  checkExisting(answer, what, 'there is no such topic, or it does not have this partition')
}

function checkExisting(answer: Answered | undefined, what: string, unknown: string): void {
  const code = answer?.errorCode as ErrorCode | undefined
  if (code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && code !== ErrorCode.UNKNOWN_TOPIC_ID)
    return checkAnswer(answer, what)
  throw Object.assign(new KafkaError(code, what, unknown), { retriable: false })
}
