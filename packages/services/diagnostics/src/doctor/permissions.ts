import { type Admin, AuthorizationError, findAuthorizationError, isAuthorizationError } from '@millrace/client'
import type { Finding } from '../finding.ts'
import type { CheckResult } from './check-result.ts'

/**
 * The resource name used to probe permissions. Only a wildcard ACL covers this name. The resource need not exist,
 * because brokers check authorization before existence.
 */
const PROBE = '__millrace-permission-probe'
const LIMITS = { timeoutMs: 5_000 }

type Probe = readonly [effect: string, ask: () => Promise<unknown>]

/**
 * Returns an error for each ACL that the user lacks for a complete view of the cluster. Each permission is probed with
 * a request, because listings silently omit unauthorized topics. Failures other than authorization errors are ignored
 * here, and left to the other checks to report.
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

/**
 * Probes the permission to describe groups. The probe is skipped if the cluster is known to have no groups, because it
 * would create the offsets topic. An empty group list is not proof by itself: without Describe on the cluster, the list
 * may omit groups.
 */
async function describeGroup(admin: Admin): Promise<void> {
  const mayHaveGroups =
    (await admin.groups.list(LIMITS)).length > 0 || (await describeAcls(admin).then(() => false, isAuthorizationError))
  if (mayHaveGroups) await admin.groups.describe([PROBE], LIMITS)
}

/** Warns about missing ACLs that limit the other checks. Returns no result if none is missing. */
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

/**
 * Splits an authorization error's message into the explanation and the suggested grant command, so that the command can
 * be shown on a separate line.
 */
export function messageAndCommand({ message }: Error): { readonly message: string; readonly fix: string | null } {
  const at = message.indexOf(' Grant it with: ')
  return at === -1 ? { message, fix: null } : { message: message.slice(0, at), fix: message.slice(at + 1) }
}
