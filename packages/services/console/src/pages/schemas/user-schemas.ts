import { SubjectCheck } from '@millrace/query'
import type { SchemaRegistry } from '@millrace/registry'
import type { ClusterAuthorizer } from '@millrace/registry-server'
import type { ConsoleCluster } from '../../cluster.ts'
import type { PageRequest } from '../page.ts'

type Request = Pick<PageRequest, 'visitor' | 'cluster' | 'log'>

/** How long a page that is not about schemas waits for the registry. */
export const REGISTRY_WAIT_MS = 3_000

const authorizers = new WeakMap<ConsoleCluster, ClusterAuthorizer>()

/**
 * Returns the registry client for this user, or null if the console has none. Pages must not use any other registry
 * client.
 */
export function userRegistry({ visitor, cluster }: Omit<Request, 'log'>): SchemaRegistry | null {
  return visitor.schemas?.registry ?? cluster.schemas ?? null
}

/** How long the pages of a user share what they have learned about the subjects of topics. */
const SUBJECTS_MS = 10_000
const subjectChecks = new WeakMap<Request['visitor'], { readonly check: SubjectCheck; readonly untilMs: number }>()

/** Returns the options of a decoder that marks the records which do not fit the subject of their topic. */
export function markingOptions(request: Omit<Request, 'log'>): {
  readonly registry: SchemaRegistry | null
  readonly subjects: SubjectCheck | null
} {
  const { visitor } = request
  const registry = userRegistry(request)
  if (registry === null) return { registry, subjects: null }
  const known = subjectChecks.get(visitor)
  if (known !== undefined && performance.now() < known.untilMs) return { registry, subjects: known.check }
  const check = new SubjectCheck(visitor.client.admin, registry)
  subjectChecks.set(visitor, { check, untilMs: performance.now() + SUBJECTS_MS })
  return { registry, subjects: check }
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
