import { isRetriable } from '@millrace/base'
import { isAccessError } from '@millrace/client'

/**
 * Whether the error says nothing about the record or the schema that caused it, because a service is unavailable or
 * denies access. Such an error must never make a task skip a record, or fall back to another format.
 */
export function isEnvironmentError(error: unknown): boolean {
  return isRetriable(error) || isAccessError(error)
}
