import { partitionKey } from '@millrace/base'
import { AdminCalls } from '../admin/calls.ts'
import { ShareGroupAdmin } from '../admin/share-groups.ts'
import type { Connection } from '../cluster/connection.ts'
import { KafkaError } from '../errors.ts'
import type { SubscribedTopics } from '../group/membership/subscribed-topics.ts'
import { AuthorizationError } from '../security/authorization-error.ts'
import { type ConfigDeps, isRefusal, OFFSET_RESET, type ShareGroupConfig } from './group-config.ts'
import { sharePartitionKey, type SharePartition } from './job.ts'

/**
 * Enforces `from: 'earliest'`. At a share group's first fetch, the partition leader permanently sets the group's start
 * offset according to `share.auto.offset.reset`. A leader that has not yet received that config would skip the existing
 * records. A worker therefore fetches only if the leader has the config, or if the group already has a start offset in
 * the partition.
 */
export class EarliestStart {
  private readonly deps: ConfigDeps
  private readonly config: ShareGroupConfig
  /** The brokers that are known to have the group's `share.auto.offset.reset`. */
  private readonly confirmed = new Set<number>()
  /**
   * Set if the brokers refuse to read or set the config. `started` holds the `sharePartitionKey` of each partition that
   * already has a start offset and so does not need the config.
   */
  private refusal: { readonly error: KafkaError; readonly started: ReadonlySet<string> } | null = null

  constructor(deps: ConfigDeps, config: ShareGroupConfig) {
    this.deps = deps
    this.config = config
  }

  /** Called before the worker joins. Rejects if the group could skip records of these topics. */
  async prepare(topics: SubscribedTopics): Promise<void> {
    const { cluster, group } = this.deps
    try {
      return await this.config.setDefault(OFFSET_RESET, 'earliest')
    } catch (thrown) {
      if (!isRefusal(thrown)) throw thrown
      const error = this.explain(thrown)
      const started = await this.startedPartitions(await topics.names()).catch(() => null)
      if (started === null) throw error
      this.refusal = { error, started }
      const problem = `group ${group} has started in all its partitions, but this worker will stop at a new one: ${error.message}`
      cluster.world.warn('MILLRACE_QUEUE_CONFIG', problem)
    }
  }

  /**
   * Returns null if the partitions may be fetched from this leader now. Otherwise checks the leader's config, and
   * returns a promise that rejects if fetching is not safe yet.
   */
  beforeFetch(leader: number, connection: Connection, partitions: Iterable<SharePartition>): Promise<void> | null {
    const { refusal } = this
    if (this.confirmed.has(leader)) return null
    if (
      refusal !== null &&
      [...partitions].every((entry) => refusal.started.has(sharePartitionKey(entry.topicId, entry.partition)))
    )
      return null
    return this.config.confirm(connection, OFFSET_RESET, 'earliest').then(
      () => void this.confirmed.add(leader),
      (error: unknown) => Promise.reject(isRefusal(error) ? this.explain(error) : error),
    )
  }

  /**
   * Returns the `sharePartitionKey` of every partition of these topics, provided that the group has a start offset in
   * all of them. Returns null if a start offset is missing, or if there are no partitions.
   */
  private async startedPartitions(topics: readonly string[]): Promise<ReadonlySet<string> | null> {
    const { cluster, pool, group, signal } = this.deps
    const offsets = await new ShareGroupAdmin(new AdminCalls(cluster, pool)).offsets(group, { signal })
    const started = new Set(offsets.map(partitionKey))
    const keys = new Set<string>()
    for (const topic of topics) {
      const { topicId, partitions } = await cluster.topic(topic, signal)
      if (!partitions.every(({ partition }) => started.has(partitionKey({ topic, partition })))) return null
      for (const { partition } of partitions) keys.add(sharePartitionKey(topicId, partition))
    }
    return keys.size === 0 ? null : keys
  }

  private explain(error: KafkaError): KafkaError {
    const what = `group ${this.deps.group} would skip the waiting jobs, because from: 'earliest' cannot be applied`
    // Suggest `alter-configs`, which implies `describe-configs`, so that a single grant is enough.
    if (error instanceof AuthorizationError) return error.with({ what, operation: 'alter-configs' })
    const fix =
      "Set share.auto.offset.reset=earliest for the group by other means, and use from: 'latest', which leaves that config as it is."
    return Object.assign(new KafkaError(error.code, what, error.message), { fix })
  }
}
