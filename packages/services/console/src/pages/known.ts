import { ErrorCode } from '@millrace/base'
import { KafkaError } from '@millrace/client'

/** What could be read, or why not. */
export type Known<T> = readonly T[] | { readonly why: string }

const REASONS = new Map<ErrorCode, string>([
  [ErrorCode.SECURITY_DISABLED, 'This cluster has no authorizer: every client has full access.'],
  [
    ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
    'You are not authorized to view this. An administrator can grant access: millrace acl add --cluster --user NAME --allow describe,describe-configs',
  ],
  [ErrorCode.UNSUPPORTED_VERSION, 'The brokers are too old to report this.'],
])

/** An unexpected error is rethrown. */
export async function known<T>(reading: Promise<readonly T[]>): Promise<Known<T>> {
  try {
    return await reading
  } catch (error) {
    const why = error instanceof KafkaError ? REASONS.get(error.code) : undefined
    if (why === undefined) throw error
    return { why }
  }
}

export function isKnown<T>(state: Known<T>): state is readonly T[] {
  return Array.isArray(state)
}
