import { type Admin, AuthorizationError, findAuthorizationError, isAuthorizationError } from '@millrace/client'
import type { Finding } from '../finding.ts'
import type { CheckResult } from './check-result.ts'

/** Brokers authorize a name before they look it up, and only an ACL for all names covers this one. */
const PROBE = '__millrace-permission-probe'
const LIMITS = { timeoutMs: 5_000 }

type Probe = readonly [effect: string, ask: () => Promise<unknown>]

/**
 * An error for each ACL that is missing for a complete view of the cluster. Brokers leave topics out of a listing without an error, so each permission is tried. A request
 * that fails for another reason is ignored, because the work that depends on it reports that.
 */
export async function missingAcls(admin: Admin, { groups = false } = {}): Promise<readonly AuthorizationError[]> {
  const { brokers } = await admin.describeCluster(LIMITS)
  const probes: readonly Probe[] = [
    ['Controllers, disks and metrics are unknown', () => describeAcls(admin)],
    ['The settings of the brokers are unknown', () => admin.brokerConfigs(brokers[0]?.id ?? 0, LIMITS)],
    ['Topics may be left out', () => admin.describeTopic(PROBE, LIMITS)],
    ['The settings of topics may be unknown', () => admin.topicConfigs(PROBE, LIMITS)],
    ...(groups ? [['The members and the lag of groups may be unknown', () => describeGroup(admin)] as const] : []),
  ]
  const found = await Promise.all(
    probes.map(async ([effect, request]): Promise<readonly AuthorizationError[]> => {
      const error = await request().then(() => null, findAuthorizationError)
      if (!(error instanceof AuthorizationError)) return []
      const isCluster = error.missing[0]?.resourceType === 'cluster'
      const { resourceType = 'topic', operation = 'describe' } = error.missing[0] ?? {}
      const resourceNames = [isCluster ? 'kafka-cluster' : '*']
      const denial = { principal: error.principal, resourceType, resourceNames, operation }
      return [new AuthorizationError(effect, denial)]
    }),
  )
  return found.flat()
}

function describeAcls({ acls }: Admin): Promise<unknown> {
  return acls.list({ resourceType: 'cluster' }, LIMITS)
}

/** Not in a cluster without groups, where the request would create the offsets topic. Only a user who may describe the cluster can tell that from the list. */
async function describeGroup(admin: Admin): Promise<void> {
  const mayHaveGroups =
    (await admin.groups.list(LIMITS)).length > 0 || (await describeAcls(admin).then(() => false, isAuthorizationError))
  if (mayHaveGroups) await admin.groups.describe([PROBE], LIMITS)
}

/** Warns about what the other checks cannot see. It has no result if nothing is missing. */
export async function checkPermissions(admin: Admin): Promise<readonly CheckResult[]> {
  const missing = await missingAcls(admin)
  return missing.map((error) => ({ check: 'permissions', severity: 'warning', ...messageAndCommand(error) }))
}

/** The finding about an ACL that the console's own user does not have. */
export function aclMissing(error: Error): Finding {
  const times = { sinceMs: null, dueMs: null }
  return {
    kind: 'acl-missing',
    severity: 'warning',
    brief: 'ACL missing',
    subject: null,
    ...times,
    ...messageAndCommand(error),
  }
}

/** Splits the message of an authorization error, so that its command can be shown on a line of its own. */
export function messageAndCommand({ message }: Error): { readonly message: string; readonly fix: string | null } {
  const at = message.indexOf(' Grant it with: ')
  return at === -1 ? { message, fix: null } : { message: message.slice(0, at), fix: message.slice(at + 1) }
}
