import { automaticFactor, isRecoverable, originalReplicas } from '@millrace/metadata'
import { autoCreatedSize, mirrorSource } from '@millrace/settings'
import {
  companionConfigs,
  ErrorCode,
  errorName,
  isInternalTopic,
  RateLimitedLog,
  scheduleTarget,
  scheduleTargetProblem,
} from '@millrace/base'
import {
  CreateTopicsApi,
  type CreateTopicsRequest,
  type CreateTopicsResponse,
  type MetadataRequest,
} from '@millrace/protocol'
import { decode, encodeToBytes } from '@millrace/codec'
import { principalText } from '@millrace/security'
import { type BrokerContext, SCHEDULER_BYTES, topicBytes } from '@millrace/broker'
import type { ChangeObserver } from '../changes/change-observer.ts'
import { createTopicsChanges } from '../changes/topic-changes.ts'
import { budgetedClient } from '../connections/budgeted-client.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { EffectiveSettings } from '../settings/effective-settings.ts'

const CREATE_TOPICS_VERSION = CreateTopicsApi.versions[1]
const TIMEOUT_MS = 10_000
/** The maximum number of topics being auto-created at once. It bounds the work that Metadata requests can trigger. */
const MAX_TOPICS = 1000
/** A budget does not count the topics that are being created, so they may take only this share of it. */
const IN_PROGRESS_SHARE = 1 / 16

/**
 * Creates missing topics that a client asks for in a Metadata request. The client retries until they exist. This covers
 * ordinary topics (`auto.create.topics.enable`) as well as schedule topics, which hold records for later delivery.
 */
export class TopicCreation {
  private readonly broker: BrokerContext
  private readonly settings: EffectiveSettings
  private readonly changes: ChangeObserver | null
  private readonly log: RateLimitedLog
  private readonly inProgress = new Set<string>()

  constructor(broker: BrokerContext, settings: EffectiveSettings, changes: ChangeObserver | null) {
    this.broker = broker
    this.changes = changes
    this.settings = settings
    this.log = new RateLimitedLog(broker.world.log, broker.world.clock)
  }

  /**
   * Whether a Metadata request for a missing topic should create the topic.
   *
   * A schedule topic is created if the topic that it delivers to exists and supports scheduling, regardless of
   * `allowAutoTopicCreation`. Clients leave that flag unset for schedule topics, because a broker without scheduling
   * would create an ordinary topic and never deliver its records.
   */
  applies(name: string, { allowAutoTopicCreation }: MetadataRequest): boolean {
    const target = scheduleTarget(name)
    if (target === null) return allowAutoTopicCreation && this.settings.broker('auto.create.topics.enable') === 'true'
    const { image } = this.broker
    // Create no schedule topic for a mirror topic, which gets its schedule from the source cluster.
    const isMirror = mirrorSource(image.configs({ kind: 'topic', name: target })) !== null
    return scheduleTargetProblem(target) === null && image.topicByName(target) !== null && !isMirror
  }

  /**
   * Returns the error for a missing topic, which is LEADER_NOT_AVAILABLE if the topic can be auto-created. The
   * replication factor check includes stopped brokers, because they create their replicas when they return. Internal
   * topics are not auto-created here, because their coordinators create them.
   */
  errorFor(name: string): ErrorCode {
    if (isInternalTopic(name)) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    if (scheduleTarget(name) !== null) return ErrorCode.LEADER_NOT_AVAILABLE
    if (this.awaitsUndelete(name)) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    return this.replicationFactor() > this.broker.image.brokers.size
      ? ErrorCode.INVALID_REPLICATION_FACTOR
      : ErrorCode.LEADER_NOT_AVAILABLE
  }

  /**
   * Starts creating the topics, skipping any that are already being created. It does not wait: clients see the result
   * in the metadata.
   */
  create(names: readonly string[], exchange: Exchange): void {
    const { clientId, connection } = exchange
    const created = names.filter((name) => this.begin(name, exchange))
    if (created.length === 0) return
    const request = {
      apiKey: CreateTopicsApi.key,
      apiVersion: CREATE_TOPICS_VERSION,
      clientId: clientId ?? '',
      principal: principalText(connection.caller.principal),
      body: encodeToBytes(CreateTopicsApi.request, CREATE_TOPICS_VERSION, {
        topics: created.map((name) => this.newTopic(name)),
        timeoutMs: TIMEOUT_MS,
        validateOnly: false,
      }),
      timeoutMs: TIMEOUT_MS,
    }
    this.broker.controller.forward(request, (_error, body) => {
      for (const name of created) this.inProgress.delete(name)
      if (body === null) return
      const response = decode(CreateTopicsApi.response, CREATE_TOPICS_VERSION, body)
      this.logRefusals(response, clientId)
      this.changes?.report(exchange, createTopicsChanges({ topics: [] }, this.broker)(response))
    })
  }

  /** Whether the name belongs to a deleted topic that can still be undeleted, which a new topic would prevent. */
  private awaitsUndelete(topic: string): boolean {
    const { image, world } = this.broker
    const sinceMs = world.clock.wallMs() - Number(this.settings.broker('backup.retention.ms'))
    if (!isRecoverable(image, topic, sinceMs)) return false
    this.log.warn(
      'awaits undelete',
      { topic },
      'a client waits for a deleted topic, which is not created automatically while it can be undeleted; run "millrace topic undelete" or "millrace topic create"',
    )
    return true
  }

  private replicationFactor(): number {
    const { replicationFactor } = autoCreatedSize(this.broker.config.properties)
    return replicationFactor === -1 ? automaticFactor(this.broker.image) : replicationFactor
  }

  /** Marks a topic as being created, unless it has to wait for other topics or for room in a memory budget. */
  private begin(name: string, exchange: Exchange): boolean {
    const { inProgress } = this
    if (inProgress.has(name) || inProgress.size >= MAX_TOPICS) return false
    const { ledgers, image } = this.broker
    const partitions = Number(this.settings.broker('num.partitions'))
    const replicas = Math.ceil((partitions * this.replicationFactor()) / Math.max(1, image.brokers.size))
    const kind = scheduleTarget(name) === null ? 'topics' : 'schedules'
    const bytes = kind === 'topics' ? topicBytes({ topics: 1, partitions, replicas }) : SCHEDULER_BYTES
    if (inProgress.size * bytes > ledgers.budgetBytes(kind) * IN_PROGRESS_SHARE) return false
    const owner = budgetedClient(exchange)
    if (owner !== null && !ledgers.admit(kind, { owner, name, bytes })) return false
    inProgress.add(name)
    return true
  }

  /**
   * Builds a topic's CreateTopics entry. A schedule topic gets the same durability settings as the topic that it
   * delivers to.
   */
  private newTopic(name: string): CreateTopicsRequest['topics'][number] {
    const target = scheduleTarget(name)
    const { image, config } = this.broker
    if (target === null) return { name, ...autoCreatedSize(config.properties), assignments: [], configs: [] }
    const first = image.topicByName(target)?.partitions[0]
    const minInSync = image.configs({ kind: 'topic', name: target }).get('min.insync.replicas')
    const { maxMessageBytes } = this.settings.topic(target).config
    const configs = companionConfigs(name, { maxMessageBytes, minInSync })
    return {
      name,
      numPartitions: 1,
      replicationFactor: first === undefined ? -1 : originalReplicas(first).length,
      assignments: [],
      configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
    }
  }

  /** Logs why topics were not created. The client never sees the reason, only LEADER_NOT_AVAILABLE, and retries. */
  private logRefusals({ topics }: CreateTopicsResponse, clientId: string | null): void {
    for (const { name, errorCode, errorMessage } of topics) {
      if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) continue
      const fields = { topic: name, clientId, error: errorName(errorCode), reason: errorMessage }
      this.log.warn(fields.error, fields, 'cannot auto-create a topic that a client requested')
    }
  }
}
