import { ErrorCode, isInternalTopic, topicNameProblem, type Uuid, ZERO_UUID } from '@millrace/base'
import type { ClusterImage, PartitionImage, TopicImage } from '@millrace/metadata'
import { OPERATIONS_NOT_ASKED } from '@millrace/protocol'
import type { MetadataRequest, MetadataResponse } from '@millrace/protocol'
import { clientController, endpointOf, offlineReplicas } from '../cluster/endpoints.ts'
import type { ClientEndpoint } from '../cluster/endpoints.ts'
import type { LeaderLookup } from '../cluster/leader-responses.ts'
import { Operation, ResourceType } from '@millrace/security'
import { type Access, split } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { Services } from '../services.ts'
import { CLUSTER_OPERATIONS, TOPIC_OPERATIONS } from '../access/permissions.ts'

type TopicResponse = MetadataResponse['topics'][number]
type PartitionResponse = TopicResponse['partitions'][number]
type RequestedTopic = NonNullable<MetadataRequest['topics']>[number]

/** The first version that supports LISTENER_NOT_FOUND. */
const LISTENER_NOT_FOUND_SINCE = 6
/** The first version whose requests have a field for topic ids, and the first in which they can be used. */
const TOPIC_ID_FIELD_SINCE = 10
const TOPIC_IDS_SINCE = 12

/**
 * Describes the cluster to the clients of one listener, without fenced brokers and brokers that do not have this
 * listener. All partitions are included, also those without a leader, because clients choose the partition of a key by
 * their number. Asking for a topic that does not exist may create it; the client then retries. All topics are requested
 * by null, and in version 0 by an empty list.
 */
export function metadata(exchange: Exchange<MetadataResponse>, request: MetadataRequest, services: Services): void {
  const { version } = exchange
  if (version >= TOPIC_ID_FIELD_SINCE && version < TOPIC_IDS_SINCE && request.topics?.some(isById))
    exchange.respond(rejectTopicIds(request.topics))
  else
    services.leaderResponses.respond(exchange, (leaders) =>
      new MetadataBuilder(services, leaders, { exchange, request }).build(),
    )
}

/** An id takes precedence over a name, as in Kafka: Java's consumers send an empty name with the id. */
function isById({ name, topicId }: RequestedTopic): boolean {
  return name === null || topicId !== ZERO_UUID
}

/** Kafka's response to topic ids in versions 10 and 11. */
function rejectTopicIds(topics: readonly RequestedTopic[]): MetadataResponse {
  return {
    throttleTimeMs: 0,
    brokers: [],
    clusterId: null,
    controllerId: -1,
    topics: topics.map(({ name, topicId }) => failedTopic(ErrorCode.INVALID_REQUEST, name ?? '', topicId)),
    clusterAuthorizedOperations: OPERATIONS_NOT_ASKED,
    errorCode: ErrorCode.NONE,
  }
}

function failedTopic(errorCode: ErrorCode, name: string | null, topicId = ZERO_UUID): TopicResponse {
  return {
    errorCode,
    name,
    topicId,
    isInternal: name !== null && isInternalTopic(name),
    partitions: [],
    topicAuthorizedOperations: OPERATIONS_NOT_ASKED,
  }
}

interface MetadataExchange {
  readonly exchange: Exchange<MetadataResponse>
  readonly request: MetadataRequest
}

class MetadataBuilder {
  private readonly services: Services
  private readonly image: ClusterImage
  private readonly exchange: Exchange<MetadataResponse>
  private readonly request: MetadataRequest
  private readonly leaders: LeaderLookup
  private readonly topicsToCreate: string[] = []

  constructor(services: Services, leaders: LeaderLookup, { exchange, request }: MetadataExchange) {
    this.services = services
    this.image = services.broker.image
    this.exchange = exchange
    this.request = request
    this.leaders = leaders
  }

  build(): MetadataResponse {
    const { broker, topicCreation } = this.services
    const topics = this.topics()
    if (this.topicsToCreate.length > 0) topicCreation.create(this.topicsToCreate, this.exchange)
    return {
      throttleTimeMs: 0,
      brokers: this.brokers(),
      clusterId: this.image.clusterId,
      controllerId: clientController(this.leaders.live, broker.controller.controllerId, broker.config.nodeId),
      topics,
      clusterAuthorizedOperations: this.request.includeClusterAuthorizedOperations
        ? CLUSTER_OPERATIONS
        : OPERATIONS_NOT_ASKED,
      errorCode: ErrorCode.NONE,
    }
  }

  /**
   * Includes brokers that were fenced a moment ago. librdkafka forgets a broker as soon as it is not listed, and then
   * ignores for a second that the same response moves the partitions of this broker to other leaders.
   */
  private brokers(): ClientEndpoint[] {
    const { broker, listener } = this.services
    const brokers = [...this.leaders.live.values()]
    for (const id of broker.failures.recentlyFenced()) {
      const image = this.image.brokers.get(id)
      const endpoint = image === undefined ? null : endpointOf(image, listener.name)
      if (endpoint !== null) brokers.push(endpoint)
    }
    return brokers
  }

  private topics(): TopicResponse[] {
    const requested = this.request.topics
    if (requested === null || (this.exchange.version === 0 && requested.length === 0))
      return Array.from(this.image.topics.values(), (topic) => this.topic(topic))
    const responses = new Map<string, TopicResponse>()
    for (const one of requested) {
      const key = isById(one) ? `/${one.topicId}` : (one.name ?? '')
      if (!responses.has(key)) responses.set(key, this.requestedTopic(one))
    }
    return [...responses.values()]
  }

  private requestedTopic(requested: RequestedTopic): TopicResponse {
    if (isById(requested)) {
      const topic = this.image.topics.get(requested.topicId)
      return topic === undefined ? failedTopic(ErrorCode.UNKNOWN_TOPIC_ID, null, requested.topicId) : this.topic(topic)
    }
    const name = requested.name ?? ''
    const topic = this.image.topicByName(name)
    return topic === null ? failedTopic(this.unknownTopic(name), name) : this.topic(topic)
  }

  /** The error for a topic that does not exist, which is created if the client and the settings allow it. */
  private unknownTopic(name: string): ErrorCode {
    if (topicNameProblem(name) !== null) return ErrorCode.INVALID_TOPIC_EXCEPTION
    const { topicCreation } = this.services
    if (!this.request.allowAutoTopicCreation || !topicCreation.enabled) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    const denied = this.exchange.topicError?.(name) ?? ErrorCode.NONE
    if (denied !== ErrorCode.NONE) return denied
    const error = topicCreation.errorFor(name)
    if (error === ErrorCode.LEADER_NOT_AVAILABLE) this.topicsToCreate.push(name)
    return error
  }

  private topic(topic: TopicImage): TopicResponse {
    const { version } = this.exchange
    return {
      errorCode: ErrorCode.NONE,
      name: topic.name,
      topicId: topic.id,
      isInternal: isInternalTopic(topic.name),
      partitions: topic.partitions.map((partition) =>
        version === 0 ? this.partitionVersion0(partition) : this.partition(partition),
      ),
      topicAuthorizedOperations: this.request.includeTopicAuthorizedOperations
        ? TOPIC_OPERATIONS
        : OPERATIONS_NOT_ASKED,
    }
  }

  private partition(partition: PartitionImage): PartitionResponse {
    const leader = this.leaders.leaderOf(partition)
    return {
      errorCode: this.knownError(leader.error),
      partitionIndex: partition.partition,
      leaderId: leader.leaderId,
      leaderEpoch: partition.leaderEpoch,
      replicaNodes: partition.replicas,
      isrNodes: partition.isr,
      offlineReplicas: offlineReplicas(partition, { live: this.leaders.live, brokers: this.image.brokers }),
    }
  }

  /** Clients treat an error that is unknown to their version as fatal. */
  private knownError(error: ErrorCode): ErrorCode {
    return error === ErrorCode.LISTENER_NOT_FOUND && this.exchange.version < LISTENER_NOT_FOUND_SINCE
      ? ErrorCode.LEADER_NOT_AVAILABLE
      : error
  }

  /** Version 0 has no field for offline replicas: it lists only the live ones, with an error when some are offline. */
  private partitionVersion0(partition: PartitionImage): PartitionResponse {
    const response = this.partition(partition)
    const isLive = (id: number): boolean => this.leaders.live.has(id)
    const hasOfflineReplicas = response.errorCode === ErrorCode.NONE && response.offlineReplicas.length > 0
    return {
      ...response,
      errorCode: hasOfflineReplicas ? ErrorCode.REPLICA_NOT_AVAILABLE : response.errorCode,
      replicaNodes: partition.replicas.filter(isLive),
      isrNodes: partition.isr.filter(isLive),
    }
  }
}

/**
 * A topic that the client may not describe looks the same whether it exists or not. It is left out where all topics are requested, and has no
 * name where it was requested by id. Automatic topic creation requires an additional permission.
 */
export const metadataAccess: Access<MetadataRequest, MetadataResponse> = ({ request, version, permissions }) => {
  const isAll = request.topics === null || (version === 0 && request.topics.length === 0)
  const named = split(
    request.topics ?? [],
    (one) => isById(one) || permissions.mayTopic(Operation.DESCRIBE, one.name ?? ''),
  )
  const denied = (named?.denied ?? []).map(({ name }) => deniedTopic(name, ZERO_UUID))
  // In version 0 an empty list would be all topics.
  const hidesRest = !isAll && version === 0 && named?.allowed.length === 0
  const visible = (topic: TopicResponse): TopicResponse[] => {
    if (topic.name === null || permissions.sees(ResourceType.TOPIC, topic.name)) return [topic]
    return isAll || hidesRest ? [] : [deniedTopic(null, topic.topicId)]
  }
  const withOperations = (topic: TopicResponse): TopicResponse =>
    request.includeTopicAuthorizedOperations && topic.name !== null
      ? { ...topic, topicAuthorizedOperations: permissions.topicOperations(topic.name) }
      : topic
  return {
    request: named === null ? request : { ...request, topics: named.allowed },
    complete: (response) => ({
      ...response,
      clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
        ? permissions.clusterOperations()
        : OPERATIONS_NOT_ASKED,
      topics: [...(hidesRest ? [] : response.topics.flatMap(visible).map(withOperations)), ...denied],
    }),
    topicError: (name) =>
      permissions.canCluster(Operation.CREATE) || permissions.mayTopic(Operation.CREATE, name)
        ? ErrorCode.NONE
        : ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  }
}

function deniedTopic(name: string | null, topicId: Uuid): TopicResponse {
  return { ...failedTopic(ErrorCode.TOPIC_AUTHORIZATION_FAILED, name, topicId), isInternal: false }
}
