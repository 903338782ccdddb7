// Checks this client's permissions on many topics or groups at once.
import { ErrorCode } from '@millrace/base'
import { FindCoordinatorApi, MetadataApi, type MetadataRequest } from '@millrace/protocol'
import { MANY_KEYS } from '../cluster/coordinators.ts'
import { listedTopics, type TopicMetadata } from '../cluster/metadata-cache.ts'
import { inTurns } from '../world.ts'
import { type Acl, decodeOperations } from './acls.ts'
import type { AdminCall } from './calls.ts'
import type { GroupListing } from './group-descriptions.ts'
import { metadataRequest, REPORTS_OPERATIONS, type TopicListOptions } from './topics.ts'

/** A topic in the result of `admin.listTopics`. */
export interface TopicListing extends TopicMetadata {
  /** The operations for which this client is authorized, if they were requested. Null before Kafka 2.3. */
  readonly authorizedOperations?: readonly Acl['operation'][] | null
}

const GROUPS_PER_REQUEST = 500
/** The FindCoordinator error codes that prove that the lookup was authorized. */
const AUTHORIZED: ReadonlySet<number> = new Set([
  ErrorCode.NONE,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
])

export async function listTopics(call: AdminCall, options: TopicListOptions): Promise<readonly TopicListing[]> {
  const { cluster, retryPolicy } = call
  const { authorizedOperations = false, broker } = options
  if (!authorizedOperations && broker === undefined) return cluster.allTopics(retryPolicy)
  const request = (version: number): MetadataRequest => ({
    ...metadataRequest([]),
    topics: null,
    includeTopicAuthorizedOperations: authorizedOperations && version >= REPORTS_OPERATIONS,
  })
  const { topics } = await call.retry('list of topics', () =>
    broker === undefined ? call.sendToAny(MetadataApi, request) : call.sendToBroker(broker, MetadataApi, request),
  )
  const operations = new Map(topics.map((topic) => [topic.name, decodeOperations(topic.topicAuthorizedOperations)]))
  const listed = await inTurns(cluster.world, listedTopics(topics, cluster.world.now()))
  if (!authorizedOperations) return listed
  return listed.map((topic) => ({ ...topic, authorizedOperations: operations.get(topic.name) ?? null }))
}

/**
 * Returns the groups that this client may describe. The permission is tested with a FindCoordinator request, which
 * requires Describe on the group. Any broker can answer that request, even while the group's coordinator is down.
 */
export async function describableGroups(call: AdminCall, groups: readonly GroupListing[]): Promise<GroupListing[]> {
  const allowed = new Set<string>()
  for (let at = 0; at < groups.length;) {
    const keys = groups.slice(at, at + GROUPS_PER_REQUEST).map(({ groupId }) => groupId)
    const [key = ''] = keys
    const response = await call.retry('coordinators of groups', () =>
      call.sendToAny(FindCoordinatorApi, (version) =>
        version < MANY_KEYS ? { key, keyType: 0, coordinatorKeys: [] } : { key: '', keyType: 0, coordinatorKeys: keys },
      ),
    )
    const results = response.coordinators.length === 0 ? [{ ...response, key }] : response.coordinators
    for (const result of results) if (AUTHORIZED.has(result.errorCode)) allowed.add(result.key)
    at += results.length
  }
  return groups.filter(({ groupId }) => allowed.has(groupId))
}
