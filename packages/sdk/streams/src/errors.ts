import { isRetriable } from '@millrace/base'
import { isAccessError } from '@millrace/client'

/**
 * Whether the error comes from an unavailable service or denied access, rather than from a bad record or schema. Such
 * an error must never make a task skip a record, or fall back to another format.
 */
export function isEnvironmentError(error: unknown): boolean {
  return isRetriable(error) || isAccessError(error)
}
