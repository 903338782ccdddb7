import { ErrorCode } from '@millrace/base'

/**
 * Errors that guarantee that the batch was not written, whatever the acks setting. They mean that the batch is invalid,
 * or that the ISR was too small before the append. UNKNOWN_TOPIC_OR_PARTITION is included only because these runs never
 * delete a topic after an append.
 */
const REFUSED: ReadonlySet<number> = new Set([
  ErrorCode.CORRUPT_MESSAGE,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.INVALID_TOPIC_EXCEPTION,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.INVALID_REQUIRED_ACKS,
  ErrorCode.INVALID_TIMESTAMP,
  ErrorCode.UNSUPPORTED_VERSION,
  ErrorCode.INVALID_REQUEST,
  ErrorCode.UNSUPPORTED_COMPRESSION_TYPE,
  ErrorCode.INVALID_RECORD,
])

/** The first version with KAFKA_STORAGE_ERROR. Earlier versions return NOT_LEADER_OR_FOLLOWER instead. */
const STORAGE_ERROR_SINCE = 4

/**
 * Whether the error guarantees that the batch is not in the log and never will be. NOT_LEADER_OR_FOLLOWER gives that
 * guarantee only with acks=1, because with acks=all the broker may have lost leadership after the append.
 * REQUEST_TIMED_OUT, NOT_ENOUGH_REPLICAS_AFTER_APPEND and KAFKA_STORAGE_ERROR never give it, because they too can
 * follow an append.
 */
export function excludesWrite(error: number, acks: 0 | 1 | -1, version: number): boolean {
  if (error === ErrorCode.NOT_LEADER_OR_FOLLOWER) return acks === 1 && version >= STORAGE_ERROR_SINCE
  return REFUSED.has(error)
}

/** Whether the request should be retried with fresh metadata after this error. */
export function isRetriable(error: number): boolean {
  return RETRIABLE.has(error)
}

const RETRIABLE: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
  ErrorCode.KAFKA_STORAGE_ERROR,
])
