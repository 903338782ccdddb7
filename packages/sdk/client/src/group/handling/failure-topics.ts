// Creates the topics to which a group moves its failed records. Each holds the only copy that the group will read, so
// it is at least as durable as the topics that the records come from.
import { ErrorCode, isRetryTopic } from '@millrace/base'
import { Admin } from '../../admin/admin.ts'
import type { ConfigEntry } from '../../admin/configs.ts'
import { inheritedReplicationFactor } from '../../admin/original-replicas.ts'
import type { NewTopic } from '../../admin/topics.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { KafkaError } from '../../errors.ts'
import { withRetries } from '../../retry.ts'
import { rethrowNeeding } from '../../security/authorization-error.ts'
import { SubscribedTopics } from '../membership/subscribed-topics.ts'

export interface FailureTopicDeps {
  readonly cluster: Cluster
  /** The subscription from which the failed records come. */
  readonly topics: readonly (string | RegExp)[]
  /** Aborts the creation. */
  readonly signal: AbortSignal
}

type Specification = Required<Pick<NewTopic, 'name' | 'configs'>>

/** The maximum number of subscribed topics whose settings are read. */
const MAX_ORIGINS = 100
const MIN_IN_SYNC = 'min.insync.replicas'
const RETENTION = 'retention.ms'
/** Kafka's default. A shorter retention is not inherited, because it would only put the retries at risk. */
const DEFAULT_RETENTION_MS = 7 * 86_400_000

/** Creates the topic unless it exists. Rejects with `KafkaError` if the cluster refuses. */
export async function ensureFailureTopic(
  deps: FailureTopicDeps,
  topic: Specification,
  { validateOnly = false } = {},
): Promise<void> {
  const { cluster, signal } = deps
  const refresh = (): Promise<void> => cluster.refresh([topic.name])
  await withRetries(`topic ${topic.name}`, cluster.retryPolicy(signal), refresh).catch(rethrowNeeding('write'))
  if (cluster.cachedTopic(topic.name) !== null) return
  const admin = new Admin(cluster)
  try {
    await admin.createTopic(await withDurability(deps, admin, topic), { signal, validateOnly })
  } catch (error) {
    if (!(error instanceof KafkaError && error.code === ErrorCode.TOPIC_ALREADY_EXISTS)) throw error
  } finally {
    admin.close()
  }
}

/**
 * Adds the highest replication factor of the subscribed topics. If this client may read their settings, also adds
 * their `min.insync.replicas`, and for a retry topic their retention.
 */
async function withDurability(deps: FailureTopicDeps, admin: Admin, topic: Specification): Promise<NewTopic> {
  const { cluster, topics, signal } = deps
  const names = (await new SubscribedTopics(cluster, topics).names()).slice(0, MAX_ORIGINS)
  await withRetries('subscription', cluster.retryPolicy(signal), () => cluster.update(names))
  const origins = names.flatMap((name) => cluster.cachedTopic(name) ?? [])
  const factors = await Promise.all(origins.map((origin) => inheritedReplicationFactor(admin, origin)))
  const replicationFactor = Math.max(1, ...factors)
  const settings = await Promise.all(origins.map(({ name }) => admin.topicConfigs(name, { signal }).catch(() => [])))
  const inherited = (isRetryTopic(topic.name) ? [MIN_IN_SYNC, RETENTION] : [MIN_IN_SYNC]).flatMap((name) => {
    const highest = settings
      .flat()
      .filter((entry) => entry.name === name)
      .toSorted((a, b) => size(b) - size(a))[0]
    if (highest?.source !== 'topic' || highest.value === null) return []
    return name === RETENTION && size(highest) < DEFAULT_RETENTION_MS ? [] : [[name, highest.value] as const]
  })
  // With a single replica of each origin, the broker's default can only be safer.
  const replicas = replicationFactor > 1 ? { replicationFactor } : {}
  return { name: topic.name, ...replicas, configs: { ...Object.fromEntries(inherited), ...topic.configs } }
}

/** The numeric value of a setting, where a negative value means unlimited. */
function size({ value }: ConfigEntry): number {
  return Number(value) < 0 ? Number.MAX_VALUE : Number(value)
}
