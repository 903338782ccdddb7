import { ErrorCode, MillraceError, namedCommand, RESTORE_COUNT_SETTING, restoreCount } from '@millrace/base'
import { type Admin, BatchError, type CallOptions, KafkaError, type TopicMetadata } from '@millrace/client'
import { isMillrace, topicOrigin, type TopicOrigin } from '@millrace/client/internal'

/** The end of the log, and the ID of its topic. */
export interface LogEnd {
  readonly topicId: string
  /** The offset after the last record whose transaction has completed. */
  readonly offset: number
}

export interface OpenedTopic {
  readonly topicId: string
  readonly restores: number
  /** The topic's ID if it is or was a mirror topic. */
  readonly mirrorId: string | null
  readonly deleteRetentionMs: number
}

interface Settings {
  readonly policy: string
  readonly deleteRetentionMs: number
  readonly origin: TopicOrigin | null
}

interface Deps {
  readonly admin: Admin
  readonly transactionalId: string
}

const DEFAULT_DELETE_RETENTION_MS = 86_400_000

/**
 * Creates the schemas topic if it is missing, and validates its settings. Wrong settings would lose or reorder records.
 */
export class SchemasTopic {
  readonly name: string
  private readonly admin: Admin
  private readonly transactionalId: string
  /** Whether the topic was an unpromoted mirror when it was opened. An existing topic cannot become one. */
  private wasMirrored = false

  constructor(name: string, { admin, transactionalId }: Deps) {
    this.name = name
    this.admin = admin
    this.transactionalId = transactionalId
  }

  /** Returns an ID that changes when the topic is recreated, or its cluster is restored to an earlier point. */
  async id(limits: CallOptions): Promise<string> {
    return logId(await this.describe(limits))
  }

  /** Describes and validates the topic. Rejects with `MillraceError` CONFIG_INVALID if it is unusable. */
  async open(limits: CallOptions): Promise<OpenedTopic> {
    const topic = await this.describe(limits)
    const { partitions } = topic
    if (partitions.length !== 1) throw this.unusable(`has ${partitions.length} partitions instead of one`, OTHER_TOPIC)
    const { policy, deleteRetentionMs, origin } = await this.settings(limits)
    this.wasMirrored = origin?.isPromoted === false
    const mirrorId = origin && topic.topicId
    const restores = Math.max(restoreCount(topic), await this.clusterRestores(limits))
    if (policy === 'compact') return { topicId: logId(topic), restores, mirrorId, deleteRetentionMs }
    const fix = `Set it to compact: ${namedCommand('topic alter', this.name, '--config cleanup.policy=compact')}.`
    throw this.unusable(`has cleanup.policy=${policy}, which deletes schemas after some time`, fix)
  }

  /** Whether the topic is a mirror that has not been promoted. */
  async isMirrored(limits: CallOptions): Promise<boolean> {
    return this.wasMirrored && (await this.settings(limits)).origin?.isPromoted !== true
  }

  /** Creates the topic unless it exists. */
  async create(limits: CallOptions): Promise<void> {
    const known = await this.admin.describeTopic(this.name, limits).catch(nullFor(UNKNOWN))
    if (known !== null) return
    const replicationFactor = await this.replicas(limits)
    const topic = { name: this.name, partitions: 1, configs: { 'cleanup.policy': 'compact' } }
    await this.admin
      .createTopic(replicationFactor === null ? topic : { ...topic, replicationFactor }, limits)
      // Another instance may have just created the topic.
      .catch(nullFor(new Set([ErrorCode.TOPIC_ALREADY_EXISTS])))
  }

  async end(limits: CallOptions): Promise<LogEnd> {
    const topicPartition = { topic: this.name, partition: 0 }
    const [offsets, topicId] = await Promise.all([
      this.admin.partitionOffsets([topicPartition], 'last-stable', limits),
      this.id(limits),
    ])
    const [offset = null] = offsets
    if (offset === null) throw new KafkaError(ErrorCode.LEADER_NOT_AVAILABLE, `topic ${this.name} partition 0`)
    return { topicId, offset }
  }

  /**
   * Describes the topic. A missing topic causes a retriable error, because a broker that has just started may not know
   * the topic yet.
   */
  private async describe(limits: CallOptions): Promise<TopicMetadata> {
    const found = await this.admin.describeTopic(this.name, limits).catch(nullFor(UNKNOWN))
    if (found !== null) return found
    throw new MillraceError('UNREACHABLE', `topic ${this.name} does not exist`, { retriable: true })
  }

  /**
   * Returns the replication factor for the schemas topic. The factor is copied from `__transaction_state`, because
   * every registry write depends on that topic too. The cluster creates `__transaction_state` with its configured
   * factor, waiting for brokers that are still starting if necessary. Returns null (the cluster default) if access is
   * denied.
   */
  private async replicas(limits: CallOptions): Promise<number | null> {
    // Looking up the transaction coordinator creates `__transaction_state`.
    await this.admin.transactions.describe([this.transactionalId], limits).catch(() => undefined)
    const state = await this.admin.describeTopic('__transaction_state', limits).catch(nullFor(UNSEEN))
    const replicas = state?.partitions[0]?.replicas.length
    if (replicas === undefined) return null
    // Cap the factor, because brokers may have been removed since that topic was created.
    const { brokers } = await this.admin.describeCluster({ ...limits, includeFenced: true })
    return Math.min(replicas, brokers.length)
  }

  /**
   * Reads the topic's settings, which tell whether it is a mirror. Fails with a retriable error if access is denied.
   */
  private async settings(limits: CallOptions): Promise<Settings> {
    const configs = await this.admin.topicConfigs(this.name, limits).catch(nullFor(UNSEEN))
    if (configs === null) throw awaitingAcl(`topic ${this.name}`, `--topic ${this.name}`)
    const values = new Map(configs.map(({ name, value }) => [name, value]))
    return {
      origin: topicOrigin(values),
      policy: values.get('cleanup.policy') ?? 'compact',
      deleteRetentionMs: Number(values.get('delete.retention.ms') ?? DEFAULT_DELETE_RETENTION_MS),
    }
  }

  /**
   * Returns how often the cluster was restored, which a topic that was created afterward does not show. Returns 0 if
   * other brokers than Millrace's refuse the request, as managed Kafka services may, because they have no such count.
   */
  private async clusterRestores(limits: CallOptions): Promise<number> {
    try {
      const [configs] = await this.admin.configs.describe([{ type: 'broker' }], limits)
      return Number(configs?.find(({ name }) => name === RESTORE_COUNT_SETTING)?.value ?? 0)
    } catch (error) {
      const cause: unknown = error instanceof BatchError ? error.outcomes[0] : error
      if (!(cause instanceof KafkaError) || cause.retriable) throw cause
      if (await isMillrace(this.admin)) throw awaitingAcl('the cluster', '--cluster')
      return 0
    }
  }

  private unusable(problem: string, fix: string): MillraceError {
    return new MillraceError('CONFIG_INVALID', `The topic ${this.name} of the schema registry ${problem}.`, { fix })
  }
}

const OTHER_TOPIC =
  'Name another topic for the registry, which creates it if it does not exist. To keep the schemas, copy the records into a topic with one partition.'
const UNKNOWN: ReadonlySet<ErrorCode> = new Set([ErrorCode.UNKNOWN_TOPIC_OR_PARTITION])
const UNSEEN: ReadonlySet<ErrorCode> = new Set([
  ...UNKNOWN,
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
])

/** The error with which the registry waits for settings. Without them, it could hand out a schema ID a second time. */
function awaitingAcl(resource: string, option: string): MillraceError {
  return new MillraceError('REQUEST_REFUSED', `the registry is waiting until it can read the settings of ${resource}`, {
    retriable: true,
    fix: `Grant it describe-configs: millrace acl add --user USER ${option} --allow describe-configs`,
  })
}

function logId(topic: TopicMetadata): string {
  return `${topic.topicId}/${restoreCount(topic)}`
}

function nullFor(codes: ReadonlySet<ErrorCode>): (error: unknown) => null {
  return (error) => {
    if (error instanceof KafkaError && codes.has(error.code)) return null
    throw error
  }
}
