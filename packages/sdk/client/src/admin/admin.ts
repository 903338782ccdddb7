import { type Cluster, requireCluster } from '../cluster/cluster.ts'
import { ConnectionPool } from '../cluster/connection-pool.ts'
import type { TopicMetadata } from '../cluster/metadata-cache.ts'
import { ConnectionError } from '../errors.ts'
import { check } from '../options.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import { type Acl, AclAdmin, decodeOperations } from './acls.ts'
import { ADMIN } from './arguments.ts'
import { listTopics, type TopicListing } from './authorized.ts'
import { BackupAdmin } from './backup-admin.ts'
import {
  type ClusterDescription,
  clusterOperations,
  describeCluster,
  type DescribeClusterOptions,
  unregisterBroker,
} from './brokers.ts'
import { AdminCalls, type CallOptions } from './calls.ts'
import { alterConfigs, ConfigAdmin, type ConfigEntry, describeConfigs } from './configs.ts'
import { FeatureAdmin } from './features.ts'
import { type FirstRecord, firstRecords } from './first-records.ts'
import { GroupAdmin } from './groups.ts'
import { LogDirAdmin } from './log-dirs.ts'
import { NodeAdmin } from './nodes.ts'
import { unwrapAll, unwrapOne } from './outcomes.ts'
import {
  findElectable,
  type Election,
  electLeaders,
  type PartitionMove,
  reassign,
  type Reassignment,
  reassignments,
} from './partitions.ts'
import { QuorumAdmin } from './quorum.ts'
import { prune, PRUNE_ARGUMENTS, type PruneKind, type PruneOptions, type PruneResult } from './prune.ts'
import { QuotaAdmin } from './quotas.ts'
import {
  deleteRecords,
  type OffsetSpec,
  offsets,
  offsetsAt,
  partitionOffsets,
  type PartitionProducer,
  producers,
  type RecordDeletion,
  topicOffsets,
  writeBatch,
} from './records.ts'
import { deleteWithoutBackup } from './restore.ts'
import { ScramAdmin } from './scram.ts'
import { ShareGroupAdmin } from './share-groups.ts'
import { type DeleteTopicOptions, deleteTopics } from './topic-deletion.ts'
import { FIRST_PAGE, type TopicCursor, type TopicPage, topicPage } from './topic-pages.ts'
import {
  type ChangeOptions,
  createPartitions,
  createTopics,
  describeTopics,
  type NewPartitionsOptions,
  type NewTopic,
  type TopicListOptions,
  topicOperations,
  type TopicRef,
} from './topics.ts'
import { TransactionAdmin } from './transactions.ts'
import { HealthAdmin } from './health.ts'
import { IntegrityAdmin } from './integrity.ts'
import {
  describeErasures,
  type DescribeErasuresOptions,
  erase,
  type EraseOptions,
  ERASURE,
  type ErasurePreview,
  type ErasureSelection,
  type ErasureStatus,
  previewErasure,
} from './erasure.ts'

/**
 * Describes and changes a cluster. The last argument of each method accepts `signal` and `timeoutMs`.
 *
 * Calls are retried within the client's `retryTimeoutMs`, for example when the controller changes. If a response was
 * lost and the retry finds that the change is already applied, the call succeeds.
 *
 * A call rejects with `KafkaError` if a broker returns an error, and with `TimeoutError` if no broker responds. A call
 * with several items rejects with `BatchError` if some items fail. That error also holds the results of the successful
 * items.
 */
export class Admin extends BackupAdmin {
  /** Lists, describes, changes and deletes consumer groups and share groups. */
  readonly groups: GroupAdmin
  /** Reads and changes the start offsets of share groups. */
  readonly shareGroups: ShareGroupAdmin
  /** Configuration of topics, brokers, groups and other resources. */
  readonly configs: ConfigAdmin
  /** Access control lists (ACLs). */
  readonly acls: AclAdmin
  /** Client quotas. */
  readonly quotas: QuotaAdmin
  /** SCRAM credentials of users. */
  readonly scram: ScramAdmin
  /** Versions of the cluster's features. */
  readonly features: FeatureAdmin
  /** Slow brokers and their demotion. */
  readonly health: HealthAdmin
  /** Damage on the brokers' disks, and its repair. */
  readonly integrity: IntegrityAdmin
  /** The controller quorum, which stores the metadata. */
  readonly quorum: QuorumAdmin
  /** The directories in which brokers store their logs. */
  readonly logDirs: LogDirAdmin
  /** The log levels, metrics and CPU profiles of Millrace's nodes. */
  readonly nodes: NodeAdmin
  /** Open transactions and their producers. */
  readonly transactions: TransactionAdmin
  private readonly calls: AdminCalls
  /** Without a controller, a broker holds requests about the quorum, which would block others on their connection. */
  private readonly quorumPool: ConnectionPool

  constructor(cluster: Cluster) {
    requireCluster(cluster, 'client.admin')
    const calls = new AdminCalls(cluster, new ConnectionPool(cluster.options))
    super(calls)
    this.calls = calls
    this.groups = new GroupAdmin(this.calls)
    this.shareGroups = new ShareGroupAdmin(this.calls)
    this.configs = new ConfigAdmin(this.calls)
    this.acls = new AclAdmin(this.calls)
    this.quotas = new QuotaAdmin(this.calls)
    this.scram = new ScramAdmin(this.calls)
    this.features = new FeatureAdmin(this.calls)
    this.health = new HealthAdmin(this.calls)
    this.integrity = new IntegrityAdmin(this.calls)
    this.quorumPool = new ConnectionPool(cluster.options)
    this.quorum = new QuorumAdmin(new AdminCalls(cluster, this.quorumPool))
    this.logDirs = new LogDirAdmin(this.calls)
    this.nodes = new NodeAdmin(this.calls)
    this.transactions = new TransactionAdmin(this.calls)
  }

  /**
   * Deletes the idle groups or transactional IDs that match a pattern, even if their coordinator has no memory to load
   * them. The call needs Millrace and the ALTER permission on the cluster.
   */
  async prune(kind: PruneKind, options: PruneOptions): Promise<PruneResult> {
    check('admin.prune', PRUNE_ARGUMENTS, { kind, options })
    return this.calls.run(options, (call) => prune(call, kind, options))
  }

  /**
   * Creates a topic, and waits up to 5 s until all brokers know about it. Rejects with `KafkaError` if the topic
   * already exists.
   */
  async createTopic(topic: NewTopic, options: ChangeOptions = {}): Promise<void> {
    check('admin.createTopic', ADMIN.createTopic, { topic, options })
    unwrapOne(await this.calls.run(options, (call) => createTopics(call, [topic], options.validateOnly)))
  }

  /** Creates several topics as `createTopic` does. Rejects with `BatchError` if any of them fails. */
  async createTopics(topics: readonly NewTopic[], options: ChangeOptions = {}): Promise<void> {
    check('admin.createTopics', ADMIN.createTopics, { topics, options })
    unwrapAll('topics', await this.calls.run(options, (call) => createTopics(call, topics, options.validateOnly)))
  }

  /** Deletes a topic with its records. A cluster that backs up the topic first takes a final restore point. */
  async deleteTopic(topic: TopicRef, options: DeleteTopicOptions = {}): Promise<void> {
    check('admin.deleteTopic', ADMIN.deleteTopic, { topic, options })
    if (options.skipBackup === true && (await this.calls.run(options, (call) => deleteWithoutBackup(call, topic))))
      return
    unwrapOne(await this.calls.run(options, (call) => deleteTopics(call, [topic])))
  }

  /** Deletes topics, by name or id. */
  async deleteTopics(topics: readonly TopicRef[], options: CallOptions = {}): Promise<void> {
    check('admin.deleteTopics', ADMIN.deleteTopics, { topics, options })
    unwrapAll('topics', await this.calls.run(options, (call) => deleteTopics(call, topics)))
  }

  /** Increases the number of partitions to `total`. Afterwards a key may map to a different partition. */
  async createPartitions(name: string, total: number, options: NewPartitionsOptions = {}): Promise<void> {
    check('admin.createPartitions', ADMIN.createPartitions, { name, total, options })
    unwrapOne(await this.calls.run(options, (call) => createPartitions(call, name, { ...options, total })))
  }

  /** All topics, including internal ones, sorted by name. */
  async listTopics(options: TopicListOptions = {}): Promise<readonly TopicListing[]> {
    check('admin.listTopics', ADMIN.listTopics, { options })
    const topics = await this.calls.run(options, (call) => listTopics(call, options))
    return topics.toSorted((a, b) => (a.name < b.name ? -1 : 1))
  }

  /**
   * Like `listTopics`, but in pages of about 2,000 partitions, so that a large cluster does not block the event loop.
   * Brokers before Kafka 3.8 return a single page. The options apply to each page.
   */
  async *topicPages(options: CallOptions = {}): AsyncGenerator<readonly TopicMetadata[], void, undefined> {
    check('admin.topicPages', ADMIN.topicPages, { options })
    let cursor: TopicCursor | null = FIRST_PAGE
    while (cursor !== null) {
      const from: TopicCursor = cursor
      const page: TopicPage = await this.calls.run(options, (call) => topicPage(call, from))
      if (page.topics.length > 0) yield page.topics
      cursor = page.next
    }
  }

  /**
   * The current metadata of a topic. Rejects immediately with `KafkaError` UNKNOWN_TOPIC_OR_PARTITION if it does not
   * exist.
   */
  async describeTopic(topic: TopicRef, options: CallOptions = {}): Promise<TopicMetadata> {
    check('admin.describeTopic', ADMIN.describeTopic, { topic, options })
    return unwrapOne(await this.calls.run(options, (call) => describeTopics(call, [topic])))
  }

  /**
   * Returns the operations that this client may perform on an existing topic, or null if the broker is too old to
   * report them.
   */
  async authorizedTopicOperations(
    topic: string,
    options: CallOptions = {},
  ): Promise<readonly Acl['operation'][] | null> {
    check('admin.authorizedTopicOperations', ADMIN.topicConfigs, { name: topic, options })
    return decodeOperations(unwrapOne(await this.calls.run(options, (call) => topicOperations(call, topic))))
  }

  /** `describeTopic` for several topics, in input order. */
  async describeTopics(topics: readonly TopicRef[], options: CallOptions = {}): Promise<readonly TopicMetadata[]> {
    check('admin.describeTopics', ADMIN.describeTopics, { topics, options })
    return unwrapAll('topics', await this.calls.run(options, (call) => describeTopics(call, topics)))
  }

  /**
   * Reassigns partitions to other brokers, or cancels reassignments (KIP-455). Resolves when the controller has
   * accepted them, not when the data is copied: use `reassignments` to track that. Rejects with the error of the first
   * failed partition; other partitions' reassignments may have started.
   */
  async reassign(topic: string, moves: readonly PartitionMove[], options: CallOptions = {}): Promise<void> {
    check('admin.reassign', ADMIN.reassign, { topic, moves, options })
    const named = moves.map(({ partition, replicas }) => ({ topic, partition, replicas }))
    const outcomes = await this.calls.run(options, (call) => reassign(call, named))
    unwrapOne(outcomes.filter((outcome) => outcome instanceof Error))
  }

  /** `reassign` for partitions of several topics. Rejects with `BatchError` if any partition fails. */
  async reassignAll(moves: readonly (PartitionMove & TopicPartition)[], options: CallOptions = {}): Promise<void> {
    check('admin.reassignAll', ADMIN.reassignAll, { moves, options })
    unwrapAll('partitions', await this.calls.run(options, (call) => reassign(call, moves)))
  }

  /** The reassignments in progress, of one topic or of all, sorted by topic and partition. */
  async reassignments(topic?: string, options: CallOptions = {}): Promise<readonly Reassignment[]> {
    check('admin.reassignments', ADMIN.reassignments, { topic, options })
    return this.calls.run(options, (call) => reassignments(call, topic))
  }

  /**
   * Elects leaders for these partitions, or for all that need it. Returns the partitions that have a new leader.
   * Rejects with `BatchError` if a partition has no replica that can become its leader.
   */
  async electLeaders(
    election: Election,
    partitions?: readonly TopicPartition[],
    options: CallOptions = {},
  ): Promise<readonly TopicPartition[]> {
    check('admin.electLeaders', ADMIN.electLeaders, { election, partitions, options })
    return this.calls.run(options, async (call) => {
      const requested = partitions ?? (await findElectable(call, election))
      const elected = unwrapAll('elections', await electLeaders(call, election, requested))
      return requested.filter((_, at) => elected[at])
    })
  }

  /** Returns all settings of a topic, with the source of each value. For several topics, use `admin.configs`. */
  async topicConfigs(name: string, options: CallOptions = {}): Promise<readonly ConfigEntry[]> {
    check('admin.topicConfigs', ADMIN.topicConfigs, { name, options })
    return unwrapOne(await this.calls.run(options, (call) => describeConfigs(call, [{ type: 'topic', name }])))
  }

  /** All settings of a broker. */
  async brokerConfigs(id: number, options: CallOptions = {}): Promise<readonly ConfigEntry[]> {
    check('admin.brokerConfigs', ADMIN.brokerConfigs, { id, options })
    return unwrapOne(
      await this.calls.run(options, (call) => describeConfigs(call, [{ type: 'broker', name: String(id) }])),
    )
  }

  /** Changes settings of a topic; null restores the default. Either all changes are applied or none. */
  async alterTopicConfigs(
    name: string,
    changes: Readonly<Record<string, string | null>>,
    options: ChangeOptions = {},
  ): Promise<void> {
    check('admin.alterTopicConfigs', ADMIN.alterTopicConfigs, { name, changes, options })
    const resources = [{ type: 'topic', name, changes }] as const
    unwrapOne(await this.calls.run(options, (call) => alterConfigs(call, resources, options.validateOnly)))
  }

  /** @internal Whether `groups.list` is complete. Without `describe` on the cluster, brokers may hide groups. */
  async seesAllGroups(options: CallOptions = {}): Promise<boolean> {
    const bits = await this.calls.retry(options, 'cluster', clusterOperations)
    return decodeOperations(bits)?.includes('describe') === true
  }

  /** Describes the cluster and its active brokers. With `includeFenced`, fenced brokers are listed too. */
  async describeCluster(options: DescribeClusterOptions = {}): Promise<ClusterDescription> {
    check('admin.describeCluster', ADMIN.describeCluster, { options })
    return this.calls.retry(options, 'description of the cluster', (call) =>
      describeCluster(call, options.includeFenced),
    )
  }

  /** Unregisters a broker that was shut down permanently. Reassign its partitions first. */
  async unregisterBroker(id: number, options: CallOptions = {}): Promise<void> {
    check('admin.unregisterBroker', ADMIN.unregisterBroker, { id, options })
    await this.calls.run(options, (call) => unregisterBroker(call, id))
  }

  /** Resolves when at least `count` brokers are running. Rejects with `TimeoutError` after the retry timeout. */
  async waitForBrokers(count = 1, options: CallOptions = {}): Promise<void> {
    check('admin.waitForBrokers', ADMIN.waitForBrokers, { count, options })
    await this.calls.retry(options, `${count} brokers`, async (call) => {
      const { brokers } = await describeCluster(call)
      if (brokers.length < count) throw new ConnectionError(`${brokers.length} of ${count} brokers are running`)
    })
  }

  /** The log start offset and the offset after the last committed record. */
  async offsets(
    topic: string,
    partition: number,
    options: CallOptions = {},
  ): Promise<{ readonly earliest: number; readonly latest: number }> {
    check('admin.offsets', ADMIN.offsets, { topic, partition, options })
    return this.calls.run(options, (call) => offsets(call, { topic, partition }))
  }

  /**
   * Looks up an offset in each partition, in input order. An entry is null if the partition does not exist, has no
   * leader, or has no matching record.
   */
  async partitionOffsets(
    partitions: readonly TopicPartition[],
    at: OffsetSpec,
    options: CallOptions = {},
  ): Promise<readonly (number | null)[]> {
    check('admin.partitionOffsets', ADMIN.partitionOffsets, { partitions, at, options })
    return this.calls.run(options, (call) => partitionOffsets(call, partitions, at))
  }

  /**
   * Like `partitionOffsets` for a whole topic, indexed by partition. It waits for leaders, and rejects if the topic
   * does not exist.
   */
  async topicOffsets(topic: string, at: OffsetSpec, options: CallOptions = {}): Promise<readonly (number | null)[]> {
    check('admin.topicOffsets', ADMIN.topicOffsets, { topic, at, options })
    return this.calls.run(options, (call) => topicOffsets(call, topic, at))
  }

  /**
   * Finds the first record that a `read_committed` consumer would receive from each offset, skipping transaction
   * markers and aborted, compacted or deleted records. Results are in input order. The call reads at most a few
   * megabytes, and requires read permission on the topics.
   */
  async firstRecords(
    partitions: readonly (TopicPartition & { readonly offset: number })[],
    options: CallOptions = {},
  ): Promise<readonly FirstRecord[]> {
    check('admin.firstRecords', ADMIN.firstRecords, { partitions, options })
    return this.calls.run(options, (call) => firstRecords(call, partitions))
  }

  /**
   * The first record at or after a timestamp (milliseconds since the Unix epoch) in each partition of a topic; null if
   * there is none.
   */
  async offsetsAt(
    topic: string,
    timestamp: number,
    options: CallOptions = {},
  ): Promise<readonly ({ readonly offset: number; readonly timestamp: number } | null)[]> {
    check('admin.offsetsAt', ADMIN.offsetsAt, { topic, timestamp, options })
    return this.calls.run(options, (call) => offsetsAt(call, topic, timestamp))
  }

  /** Deletes the records before an offset; -1 means all committed records. Resolves with the new log start offset. */
  async deleteRecords(topic: string, partition: number, before: number, options: CallOptions = {}): Promise<number> {
    check('admin.deleteRecords', ADMIN.deleteRecords, { topic, partition, before, options })
    return unwrapOne(await this.calls.run(options, (call) => deleteRecords(call, [{ topic, partition, before }])))
  }

  /** `deleteRecords` for several partitions, in input order. */
  async deleteRecordsOf(deletions: readonly RecordDeletion[], options: CallOptions = {}): Promise<readonly number[]> {
    check('admin.deleteRecordsOf', ADMIN.deleteRecordsOf, { deletions, options })
    return unwrapAll('partitions', await this.calls.run(options, (call) => deleteRecords(call, deletions)))
  }

  /** Counts the records that `erase` would remove. It reads the whole topic, so it needs the READ permission. */
  async previewErasure(selection: ErasureSelection, options: CallOptions = {}): Promise<ErasurePreview> {
    check('admin.previewErasure', ERASURE.preview, { selection, options })
    return this.calls.run(options, (call) => previewErasure(call, selection))
  }

  /**
   * Removes the records with some keys from a topic, as far as they were written before the call. Resolves once the
   * erasure is recorded; `describeErasures` tells when it is done. The call needs Millrace and the DELETE permission.
   * A compacted topic keeps its tombstones and gets new ones, which needs READ and WRITE.
   */
  async erase(selection: ErasureSelection, options: EraseOptions = {}): Promise<{ readonly id: string }> {
    check('admin.erase', ERASURE.erase, { selection, options })
    return { id: await this.calls.run(options, (call) => erase(call, selection, options)) }
  }

  /** The progress and receipts of erasures, the oldest first. Unknown IDs and hidden topics are left out. */
  async describeErasures(options: DescribeErasuresOptions = {}): Promise<readonly ErasureStatus[]> {
    check('admin.describeErasures', ERASURE.describe, { options })
    return this.calls.run(options, (call) => describeErasures(call, options.ids ?? null))
  }

  /**
   * Writes an encoded batch unchanged, for tools that mirror topics. Resolves with the batch's base offset once all
   * in-sync replicas have the batch. If the response is lost, the request is retried, which can write the batch twice
   * unless it has a producer ID and a sequence number.
   */
  async writeBatch(topicPartition: TopicPartition, batch: Uint8Array, options: CallOptions = {}): Promise<number> {
    check('admin.writeBatch', ADMIN.writeBatch, { topicPartition, batch, options })
    return unwrapOne(await this.calls.run(options, (call) => writeBatch(call, topicPartition, batch)))
  }

  /** The idempotent and transactional producers that wrote to a partition recently. */
  async producers(topic: string, partition: number, options: CallOptions = {}): Promise<readonly PartitionProducer[]> {
    check('admin.producers', ADMIN.producers, { topic, partition, options })
    return unwrapOne(await this.calls.run(options, (call) => producers(call, [{ topic, partition }])))
  }

  /** Closes the connections. Later calls fail. */
  close(): void {
    this.calls.pool.close()
    this.quorumPool.close()
  }
}
