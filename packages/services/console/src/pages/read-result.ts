import { ErrorCode } from '@millrace/base'
import { AuthorizationError, findAuthorizationError, KafkaError } from '@millrace/client'
import { grantCommand } from '@millrace/client/internal'

/** What could be read, or why not. */
export type ReadResult<T> = readonly T[] | { readonly why: string }

/** `reading` resolves with null if the cluster has no authorizer. An unexpected error is rethrown. */
export async function tryRead<T>(reading: Promise<readonly T[] | null>, what = 'this'): Promise<ReadResult<T>> {
  try {
    return (await reading) ?? { why: 'This cluster has no authorizer: every client has full access.' }
  } catch (error) {
    const denial = findAuthorizationError(error)
    if (denial instanceof AuthorizationError) return { why: denied(denial, what) }
    if (error instanceof KafkaError && error.code === ErrorCode.UNSUPPORTED_VERSION)
      return { why: 'The brokers are too old to report this.' }
    throw error
  }
}

/** The pages that show configs of the cluster also require `describe` on it, so the command grants both. */
function denied({ principal, missing }: AuthorizationError, what: string): string {
  const describe = grantCommand(principal, {
    resourceType: 'cluster',
    resourceName: 'kafka-cluster',
    operation: 'describe',
  })
  const needsConfigs = missing.some(({ operation }) => operation === 'describe-configs')
  return `You are not authorized to view ${what}. An administrator can grant access: ${describe}${needsConfigs ? ',describe-configs' : ''}`
}

export function isKnown<T>(state: ReadResult<T>): state is readonly T[] {
  return Array.isArray(state)
}
