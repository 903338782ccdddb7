import { MetadataApi, type MetadataRequest } from '@millrace/protocol'
import { type Acl, decodeOperations } from '../admin/acls.ts'
import { AdminCall, AdminCalls } from '../admin/calls.ts'
import { metadataRequest } from '../admin/topics.ts'
import { UNKNOWN_TOPIC_TIMEOUT_MS } from '../cluster/cluster.ts'
import type { MetadataTopic } from '../cluster/metadata-cache.ts'
import { withDeadline } from '../retry.ts'
import { AuthorizationError, DENIAL_CODES } from '../security/authorization-error.ts'
import { principal } from '../security/principal.ts'
import type { ConfigDeps } from './group-config.ts'

/**
 * Checks before the first fetch that the worker may read these topics, and rejects if any leader would deny access.
 * Without this check, the worker would acquire jobs from the leaders that allow access, and then fail. Each restart
 * would use up one delivery of those jobs.
 *
 * Each leader is queried, because a broker with stale metadata can have different ACLs. Slow leaders are skipped.
 */
export async function checkReadAccess(deps: ConfigDeps, topics: readonly string[]): Promise<void> {
  const { cluster, pool, group, signal } = deps
  const { world } = cluster
  const call = new AdminCall(new AdminCalls(cluster, pool), cluster.retryPolicy(signal))
  const denied = new Set<string>()
  const queryLeaders = async (): Promise<void> => {
    const stale = topics.filter((topic) => cluster.isStale(topic))
    if (stale.length > 0) await cluster.update(stale)
    const led = topics.flatMap((topic) =>
      (cluster.cachedTopic(topic)?.partitions ?? []).map(({ leader }) => ({ topic, leader })),
    )
    const byLeader = Map.groupBy(led, ({ leader }) => leader)
    byLeader.delete(-1)
    await Promise.allSettled(
      Array.from(byLeader, async ([leader, own]) => {
        for (const topic of await findUnreadable(call, leader, new Set(own.map((entry) => entry.topic))))
          denied.add(topic)
      }),
    )
  }
  const limit = { world, signal, deadline: world.now() + UNKNOWN_TOPIC_TIMEOUT_MS, problem: 'a broker did not respond' }
  await withDeadline(queryLeaders(), limit).catch(() => undefined)
  if (denied.size === 0) return
  throw new AuthorizationError(`group ${group}`, {
    principal: principal(cluster.options),
    resourceType: 'topic',
    resourceNames: [...denied].toSorted(),
    operation: 'read',
  })
}

async function findUnreadable(call: AdminCall, broker: number, names: ReadonlySet<string>): Promise<readonly string[]> {
  const { topics } = await call.sendToBroker(broker, MetadataApi, operationsRequest([...names]))
  return topics.flatMap((topic) => (isDenied(topic, 'read') ? (topic.name ?? []) : []))
}

/** Builds a request for the operations that this client may perform on these topics. */
export function operationsRequest(names: readonly string[]): MetadataRequest {
  return { ...metadataRequest(names), includeTopicAuthorizedOperations: true }
}

/**
 * Some brokers do not report authorized operations, so a missing one counts as a denial only if `describe` is listed.
 * A broker that does report them always lists `describe`, because the request needs that permission.
 */
export function isDenied(topic: MetadataTopic | undefined, operation: Acl['operation']): boolean {
  const operations = decodeOperations(topic?.topicAuthorizedOperations ?? -1) ?? []
  return topic?.errorCode === DENIAL_CODES.topic || (operations.includes('describe') && !operations.includes(operation))
}
