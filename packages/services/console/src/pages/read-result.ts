import { ErrorCode } from '@millrace/base'
import { AuthorizationError, findAuthorizationError, KafkaError } from '@millrace/client'
import { grantCommand } from '@millrace/client/internal'

/** The items that were read, or the reason why the read failed. */
export type ReadResult<T> = readonly T[] | { readonly why: string }

/**
 * Converts expected failures to a `ReadResult`, and rethrows others. A null from `reading` means that the cluster has
 * no authorizer.
 */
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

/**
 * Explains an authorization error, with a command that grants access. The command always grants `describe` on the
 * cluster, because `describe-configs` alone is not enough to open the pages that show cluster settings.
 */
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
