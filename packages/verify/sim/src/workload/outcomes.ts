import { ErrorCode } from '@millrace/base'

/**
 * Errors after which the batch is certainly not in the log, with any acks: the batch is invalid, or too few replicas are in sync before the append.
 * UNKNOWN_TOPIC_OR_PARTITION is one of them because no topic is deleted in these runs.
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
 * Whether the batch is certainly not in the log, and never will be. After NOT_LEADER_OR_FOLLOWER that is certain only with acks=1. With acks=all the broker
 * also returns it if the leadership ends after the batch was written. The same is true for the errors 7, 20 and 56.
 */
export function excludesWrite(error: number, acks: 0 | 1 | -1, version: number): boolean {
  if (error === ErrorCode.NOT_LEADER_OR_FOLLOWER) return acks === 1 && version >= STORAGE_ERROR_SINCE
  return REFUSED.has(error)
}

/** Errors after which the request is retried with new metadata. */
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
