import { ErrorCode } from '@millrace/base'
import type { Outcome } from '@millrace/metadata'
import { SECURITY_RECORDS_SINCE, SHARE_GROUPS_SINCE } from '@millrace/rpc'
import type { AdminDeps } from './handler.ts'

/** Controllers and brokers, connected or registered, that run an older version of the inter-node protocol than this. */
export function outdatedNodes(
  { quorum, image }: Pick<AdminDeps, 'quorum' | 'image'>,
  since: number,
): readonly number[] {
  const brokers = [...image.brokers.values()].filter(({ protocolVersion }) => protocolVersion < since)
  return [...new Set([...quorum.controllersOlderThan(since), ...brokers.map(({ id }) => id)])]
}

/**
 * Why no ACL, credential or quota can be stored yet; null if it can. During a rolling upgrade the nodes of the older release could not read
 * the metadata log any more.
 */
export function upgradeProblem(deps: AdminDeps): Outcome | null {
  const outdated = outdatedNodes(deps, SECURITY_RECORDS_SINCE)
  if (outdated.length === 0) return null
  const message = `ACLs, credentials and quotas can only be stored when all nodes run a release that supports them: upgrade ${outdated.join(', ')}, or unregister brokers that are gone`
  return { error: ErrorCode.UNSUPPORTED_VERSION, message }
}

/** Why share groups cannot be used yet; null if they can. A broker of an older release would not serve the partitions of their state topic. */
export function shareUpgradeProblem(deps: AdminDeps): Outcome | null {
  const outdated = outdatedNodes(deps, SHARE_GROUPS_SINCE)
  if (outdated.length === 0) return null
  const message = `share groups can only be used when all nodes run a release that supports them: upgrade ${outdated.join(', ')}, or unregister brokers that are gone`
  return { error: ErrorCode.UNSUPPORTED_VERSION, message }
}
