// The errors that prove a fault of a record, for each system that the worker itself talks to. Only these errors may be
// tolerated. Each connector has such a list for its own system.
import { ErrorCode, isRetriable, MillraceError } from '@millrace/base'
import { KafkaError } from '@millrace/client'
import { RegistryError } from '@millrace/registry'

const BROKER_CODES: ReadonlySet<number> = new Set([
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.INVALID_RECORD,
  ErrorCode.INVALID_TIMESTAMP,
  ErrorCode.INVALID_TOPIC_EXCEPTION,
])

/** The record's schema is unknown, incompatible (two codes), invalid or too large, or it yields an invalid subject. */
const REGISTRY_CODES: ReadonlySet<number> = new Set([40403, 409, 40901, 42201, 42209, 42208])

/**
 * Whether the producer or the cluster has rejected a record permanently. After any other error, a retry may succeed.
 */
export function isRejection(error: unknown): boolean {
  if (error instanceof KafkaError) return BROKER_CODES.has(error.code)
  return error instanceof TypeError || error instanceof RangeError
}

/**
 * Whether the record is to blame for the error of a converter or transformation. These compute their result from the
 * record alone, except where they ask a schema registry or load a library.
 */
export function isConversionFault(error: unknown): boolean {
  if (!(error instanceof Error)) return true
  if (error instanceof RegistryError) return REGISTRY_CODES.has(error.code)
  if (error instanceof MillraceError || isRetriable(error) || isSystemError(error)) return false
  return isConversionFault(error.cause)
}

function isSystemError({ syscall, code }: NodeJS.ErrnoException): boolean {
  return syscall !== undefined || /MODULE_NOT_FOUND|ALLOCATION_FAILED/.test(String(code))
}
