import type { SchemaRegistry } from '@millrace/registry'
import type { ClusterAuthorizer } from '@millrace/registry-server'
import type { ConsoleCluster } from '../../cluster.ts'
import type { PageRequest } from '../page.ts'

type Request = Pick<PageRequest, 'visitor' | 'cluster' | 'log'>

const authorizers = new WeakMap<ConsoleCluster, ClusterAuthorizer>()

/** The registry as the user of a request reaches it; null if the console has none. Pages use no other. */
export function userRegistry({ visitor, cluster }: Omit<Request, 'log'>): SchemaRegistry | null {
  return visitor.schemas?.registry ?? cluster.schemas ?? null
}

/**
 * Which of the subjects that `userRegistry` returns the user may see. A registry that knows the cluster's users has already decided. For one that is open,
 * or has users of its own, the console makes the decision with the registry's code.
 */
export async function subjectFilter({ visitor, cluster, log }: Request): Promise<(subject: string) => boolean> {
  if (visitor.name === null || visitor.schemas?.authorizesUser === true) return () => true
  // Most consoles never need this package.
  const { authorizerSettings, ClusterAuthorizer, hasPermission } = await import('@millrace/registry-server')
  const settings = authorizerSettings(cluster.authorizerProperties ?? new Map())
  const authorizer = authorizers.get(cluster) ?? new ClusterAuthorizer({ client: cluster.client, log, settings })
  authorizers.set(cluster, authorizer)
  const user = await authorizer.user(visitor.name, visitor.host)
  return (subject) => hasPermission(user, 'DESCRIBE', subject)
}
