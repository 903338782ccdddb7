import { ErrorCode } from '@millrace/base'
import { findAuthorizationError, KafkaError } from '@millrace/client'

/** What could be read, or why not. */
export type Known<T> = readonly T[] | { readonly why: string }

/** `reading` resolves with null if the cluster has no authorizer. An unexpected error is rethrown. */
export async function known<T>(reading: Promise<readonly T[] | null>): Promise<Known<T>> {
  try {
    return (await reading) ?? { why: 'This cluster has no authorizer: every client has full access.' }
  } catch (error) {
    const denial = findAuthorizationError(error)
    if (denial !== null) return { why: `You are not authorized to view this: ${denial.message}` }
    if (error instanceof KafkaError && error.code === ErrorCode.UNSUPPORTED_VERSION)
      return { why: 'The brokers are too old to report this.' }
    throw error
  }
}

export function isKnown<T>(state: Known<T>): state is readonly T[] {
  return Array.isArray(state)
}
