import { ErrorCode, MillraceError } from '@millrace/base'
import { type Acl, type Admin, isAuthorizationError, KafkaError } from '@millrace/client'

const AUTHORIZER = 'authorizer.class.name'
const LIST_TIMEOUT_MS = 15_000
const TIMEOUT_MS = 5_000

/**
 * Lists ACLs, or returns null if the cluster has no authorizer and so allows everything. A SECURITY_DISABLED error is
 * not enough to return null: the settings of every responding broker must also show that there is no authorizer.
 * Otherwise the call rejects.
 */
export async function listAcls(
  admin: Admin,
  filter: Parameters<Admin['acls']['list']>[0] = {},
): Promise<readonly Acl[] | null> {
  try {
    return await admin.acls.list(filter, { timeoutMs: LIST_TIMEOUT_MS })
  } catch (error) {
    if (!(error instanceof KafkaError) || error.code !== ErrorCode.SECURITY_DISABLED) throw error
    await confirmNoAuthorizer(admin, error)
    return null
  }
}

async function confirmNoAuthorizer(admin: Admin, cause: KafkaError): Promise<void> {
  const limits = { timeoutMs: TIMEOUT_MS }
  const { brokers } = await admin.describeCluster(limits)
  const results = await Promise.allSettled(brokers.map(({ id }) => admin.brokerConfigs(id, limits)))
  const hasAuthorizer = results.some((result) =>
    result.status === 'fulfilled'
      ? result.value.some(({ name, value }) => name === AUTHORIZER && Boolean(value))
      : isAuthorizationError(result.reason),
  )
  if (!hasAuthorizer && results.some(({ status }) => status === 'fulfilled')) return
  const why = hasAuthorizer ? `a broker has ${AUTHORIZER} set` : 'no broker has reported its settings'
  throw new MillraceError('UNREACHABLE', `The ACLs are unknown: a broker does not list them, but ${why}.`, {
    cause,
    retriable: true,
    fix: `Check that all brokers are running with the same ${AUTHORIZER}.`,
  })
}
