import { ErrorCode, type World } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import { CreateTopicsApi } from '@millrace/protocol'
import { decode, encodeToBytes } from '@millrace/codec'
import type { BrokerConfig, ControllerLink } from '../../types.ts'

const VERSION = CreateTopicsApi.versions[1]
const TIMEOUT_MS = 10_000
/**
 * How long to wait for as many brokers as there are controllers. In a new cluster, some brokers may still be starting,
 * and waiting for them saves a reassignment.
 */
const MAX_WAIT_US = 10_000_000

/** The settings for creating an internal topic. */
export interface InternalTopicSettings {
  readonly name: string
  readonly partitions: number
  /** The replication factor. If there are too few brokers, the controller adds the missing replicas later. */
  readonly replicas: number
  readonly segmentBytes: number
  /** Defaults to the cluster's `min.insync.replicas`. */
  readonly minInSyncReplicas?: number
  /** The retention time. If omitted, the topic is compacted instead. */
  readonly retentionMs?: number
}

export interface InternalTopicBroker {
  readonly world: World
  readonly config: BrokerConfig
  readonly image: ClusterImage
  readonly controller: ControllerLink
}

/** Creates an internal topic when it is first needed. */
export class InternalTopic {
  private readonly broker: InternalTopicBroker
  private readonly settings: InternalTopicSettings
  private isRequested = false
  private firstNeededUs = -1

  constructor(broker: InternalTopicBroker, settings: InternalTopicSettings) {
    this.broker = broker
    this.settings = settings
  }

  /** Asks the controller to create the topic, which then appears in the metadata. Clients retry in the meantime. */
  create(): void {
    if (this.isRequested || this.awaitsBrokers()) return
    this.isRequested = true
    const request = {
      apiKey: CreateTopicsApi.key,
      apiVersion: VERSION,
      clientId: `broker-${this.broker.config.nodeId}`,
      body: this.request(),
      timeoutMs: TIMEOUT_MS,
    }
    this.broker.controller.forward(request, (error, body) => {
      this.isRequested = false
      const outcome = body === null ? { errorCode: error, errorMessage: null } : decodeResult(body)
      if (outcome.errorCode === ErrorCode.NONE || outcome.errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) return
      const { name, replicas } = this.settings
      this.broker.world.log.warn(
        { topic: name, replicas, ...outcome },
        `cannot create ${name}; retrying when a client needs it`,
      )
    })
  }

  private awaitsBrokers(): boolean {
    const { image, config, world } = this.broker
    const now = world.clock.monotonicUs()
    if (this.firstNeededUs < 0) this.firstNeededUs = now
    const expected = Math.min(this.settings.replicas, config.controllers.length)
    return image.brokers.size < expected && now - this.firstNeededUs < MAX_WAIT_US
  }

  private request(): Uint8Array {
    const { name, partitions, replicas, segmentBytes, minInSyncReplicas, retentionMs } = this.settings
    const configs = [
      { name: 'cleanup.policy', value: retentionMs === undefined ? 'compact' : 'delete' },
      { name: 'compression.type', value: 'producer' },
      { name: 'segment.bytes', value: String(segmentBytes) },
    ]
    if (retentionMs !== undefined) configs.push({ name: 'retention.ms', value: String(retentionMs) })
    // Cap `min.insync.replicas` at the replication factor, or the topic could never be written.
    if (minInSyncReplicas !== undefined)
      configs.push({ name: 'min.insync.replicas', value: String(Math.min(minInSyncReplicas, replicas)) })
    const topic = { name, numPartitions: partitions, replicationFactor: replicas, assignments: [], configs }
    return encodeToBytes(CreateTopicsApi.request, VERSION, {
      topics: [topic],
      timeoutMs: TIMEOUT_MS,
      validateOnly: false,
    })
  }
}

function decodeResult(body: Uint8Array): { readonly errorCode: ErrorCode; readonly errorMessage: string | null } {
  const [topic] = decode(CreateTopicsApi.response, VERSION, body).topics
  if (topic === undefined) return { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage: null }
  return { errorCode: topic.errorCode as ErrorCode, errorMessage: topic.errorMessage }
}
