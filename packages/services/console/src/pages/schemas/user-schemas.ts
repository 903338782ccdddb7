import type { SchemaRegistry } from '@millrace/registry'
import type { ClusterAuthorizer } from '@millrace/registry-server'
import type { ConsoleCluster } from '../../cluster.ts'
import type { PageRequest } from '../page.ts'

type Request = Pick<PageRequest, 'visitor' | 'cluster' | 'log'>

const authorizers = new WeakMap<ConsoleCluster, ClusterAuthorizer>()

/**
 * Returns the registry client for this user, or null if the console has none. Pages must not use any other registry
 * client.
 */
export function userRegistry({ visitor, cluster }: Omit<Request, 'log'>): SchemaRegistry | null {
  return visitor.schemas?.registry ?? cluster.schemas ?? null
}

/**
 * Returns a predicate for the subjects that the user may see. If the registry already enforces the user's permissions,
 * every subject passes. Otherwise the predicate evaluates the cluster's ACLs, using the authorizer from
 * `@millrace/registry-server`.
 */
export async function subjectFilter({ visitor, cluster, log }: Request): Promise<(subject: string) => boolean> {
  if (visitor.name === null || visitor.schemas?.authorizesUser === true) return () => true
  // Loaded lazily, because most consoles never need this package.
  const { authorizerSettings, ClusterAuthorizer, hasPermission } = await import('@millrace/registry-server')
  const settings = authorizerSettings(cluster.authorizerProperties ?? new Map())
  const authorizer = authorizers.get(cluster) ?? new ClusterAuthorizer({ client: cluster.client, log, settings })
  authorizers.set(cluster, authorizer)
  const user = await authorizer.user(visitor.name, visitor.host)
  return (subject) => hasPermission(user, 'DESCRIBE', subject)
}
