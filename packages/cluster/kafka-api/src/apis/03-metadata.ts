import {
  ErrorCode,
  isListedAsInternal,
  isUnlisted,
  LIMITS,
  scheduleTarget,
  topicNameProblem,
  type Uuid,
  ZERO_UUID,
} from '@millrace/base'
import type { ClusterImage, PartitionImage, TopicImage } from '@millrace/metadata'
import { encodedList } from '@millrace/codec'
import { type MetadataRequest, MetadataResponse, AUTHORIZED_OPERATIONS_OMITTED } from '@millrace/protocol'
import { clientController, findEndpoint, offlineReplicas } from '../cluster/endpoints.ts'
import type { ClientEndpoint } from '../cluster/endpoints.ts'
import type { LeaderLookup } from '../cluster/leader-responses.ts'
import { Operation, ResourceType } from '@millrace/security'
import { type AccessRule, splitByAccess } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import { CLUSTER_OPERATIONS, type Permissions, TOPIC_OPERATIONS } from '../access/permissions.ts'

type TopicResponse = MetadataResponse['topics'][number]
type PartitionResponse = TopicResponse['partitions'][number]
type RequestedTopic = NonNullable<MetadataRequest['topics']>[number]

/** The first version that supports LISTENER_NOT_FOUND. */
const LISTENER_NOT_FOUND_SINCE = 6
/** Requests have a topic id field from version 10, but may use it only from version 12. */
const TOPIC_ID_FIELD_SINCE = 10
const TOPIC_IDS_SINCE = 12
/** The fixed cost of describing a topic, where describing one partition costs 1. */
const TOPIC_WORK = 2

/**
 * Hides the topics that the client is not authorized to see. The filter takes one topic at a time, because a long
 * response is encoded while it is still being built.
 */
interface Visibility {
  /** The topic as the client sees it; null if it is left out. */
  shown(topic: TopicResponse): TopicResponse | null
  /** The error responses for the requested topics that failed authorization. */
  readonly denied: readonly TopicResponse[]
}

interface AuthorizedRequest extends MetadataRequest {
  readonly visibility?: Visibility
}

const EVERYTHING: Visibility = { shown: (topic) => topic, denied: [] }

/**
 * Describes the cluster to the clients of one listener, omitting fenced brokers and brokers that lack this listener.
 * Leaderless partitions are included, because clients need the partition count to map keys to partitions. Requesting a
 * missing topic may create it, and the client then retries. A null topic list, or an empty list in version 0, requests
 * all topics.
 *
 * A long response is built over many event loop turns, so its partitions may reflect different moments, all after the
 * request arrived. The broker list still includes every broker that the response names as a leader.
 */
export function metadata(exchange: Exchange<MetadataResponse>, request: AuthorizedRequest, deps: HandlerDeps): void {
  const { version } = exchange
  const { leaderResponses, broker } = deps
  const builder = (leaders: LeaderLookup): MetadataBuilder => new MetadataBuilder(deps, leaders, { exchange, request })
  function* steps(): Generator<void, MetadataResponse> {
    return yield* builder(leaderResponses.lookUp()).buildInSteps()
  }
  const work = estimateWork(broker.image, namedTopics(request, version))
  if (version >= TOPIC_ID_FIELD_SINCE && version < TOPIC_IDS_SINCE && request.topics?.some(isById))
    exchange.respond(rejectTopicIds(request.topics, request.visibility ?? EVERYTHING))
  else if (work > LIMITS.describedPartitionsPerTurn) leaderResponses.respondInSteps(exchange, steps(), work)
  else leaderResponses.respond(exchange, (leaders) => builder(leaders).build())
}

/** Returns the requested topics, or null if the request is for all topics. */
function namedTopics({ topics }: MetadataRequest, version: number): readonly RequestedTopic[] | null {
  return version === 0 && topics?.length === 0 ? null : topics
}

/**
 * Estimates the work of building the response, measured in partitions. For an all-topics request, returns Infinity as
 * soon as the count exceeds what one event loop turn may process.
 */
function estimateWork(image: ClusterImage, named: readonly RequestedTopic[] | null): number {
  let work = 0
  for (const topic of named ?? image.topics.values()) {
    work += TOPIC_WORK + (('partitions' in topic ? topic : findTopic(image, topic))?.partitions.length ?? 0)
    if (named === null && work > LIMITS.describedPartitionsPerTurn) return Infinity
  }
  return work
}

function findTopic(image: ClusterImage, requested: RequestedTopic): TopicImage | null {
  return isById(requested) ? (image.topics.get(requested.topicId) ?? null) : image.topicByName(requested.name ?? '')
}

function filterVisible(topics: readonly TopicResponse[], visibility: Visibility): readonly TopicResponse[] {
  if (visibility === EVERYTHING) return topics
  return [...topics.flatMap((topic) => visibility.shown(topic) ?? []), ...visibility.denied]
}

/**
 * Whether the topic is requested by ID. As in Kafka, an ID takes precedence, because Java consumers send an empty name
 * along with it.
 */
function isById({ name, topicId }: RequestedTopic): boolean {
  return name === null || topicId !== ZERO_UUID
}

/** Rejects a version 10 or 11 request that uses topic IDs, as Kafka does. */
function rejectTopicIds(topics: readonly RequestedTopic[], visibility: Visibility): MetadataResponse {
  const failed = topics.map(({ name, topicId }) => failedTopic(ErrorCode.INVALID_REQUEST, name ?? '', topicId))
  return {
    throttleTimeMs: 0,
    brokers: [],
    clusterId: null,
    controllerId: -1,
    topics: filterVisible(failed, visibility),
    clusterAuthorizedOperations: AUTHORIZED_OPERATIONS_OMITTED,
    errorCode: ErrorCode.NONE,
  }
}

function failedTopic(errorCode: ErrorCode, name: string | null, topicId = ZERO_UUID): TopicResponse {
  return {
    errorCode,
    name,
    topicId,
    isInternal: name !== null && isListedAsInternal(name),
    partitions: [],
    topicAuthorizedOperations: AUTHORIZED_OPERATIONS_OMITTED,
  }
}

interface MetadataExchange {
  readonly exchange: Exchange<MetadataResponse>
  readonly request: AuthorizedRequest
}

class MetadataBuilder {
  private readonly deps: HandlerDeps
  private readonly image: ClusterImage
  private readonly exchange: Exchange<MetadataResponse>
  private readonly request: AuthorizedRequest
  private leaders: LeaderLookup
  private readonly topicsToCreate: string[] = []

  constructor(deps: HandlerDeps, leaders: LeaderLookup, { exchange, request }: MetadataExchange) {
    this.deps = deps
    this.image = deps.broker.image
    this.exchange = exchange
    this.request = request
    this.leaders = leaders
  }

  build(): MetadataResponse {
    const topics = Array.from(this.topics(), (topic) =>
      'errorCode' in topic
        ? topic
        : this.topic(
            topic,
            topic.partitions.map((partition) => this.describe(partition)),
          ),
    )
    return this.response(filterVisible(topics, this.visibility), this.leaders.live)
  }

  *buildInSteps(): Generator<void, MetadataResponse> {
    const { version } = this.exchange
    const topics = encodedList<TopicResponse>(MetadataResponse, version, ['topics'])
    const brokers = new Map(this.leaders.live)
    let work = 0
    for (const topic of this.topics()) {
      const shown = this.visibility.shown('errorCode' in topic ? topic : this.topic(topic, []))
      if (shown?.errorCode === ErrorCode.NONE && !('errorCode' in topic)) {
        const partitions = encodedList<PartitionResponse>(MetadataResponse, version, ['topics', 'partitions'])
        for (let at = 0, count = topic.partitions.length; at < count; at++) {
          // Fall back to the earlier partition state if the topic was deleted while the response was being built.
          partitions.add(this.describe(this.image.partition(topic.id, at) ?? (topic.partitions[at] as PartitionImage)))
          if (++work >= LIMITS.describedPartitionsPerTurn) work = yield* this.pause(brokers)
        }
        topics.add({ ...shown, partitions: partitions.asField() })
      } else if (shown !== null) topics.add(shown)
      work += TOPIC_WORK
      if (work >= LIMITS.describedPartitionsPerTurn) work = yield* this.pause(brokers)
    }
    for (const topic of this.visibility.denied) topics.add(topic)
    return this.response(topics.asField(), brokers)
  }

  /**
   * Yields to other work, and then adds the brokers that are now live, since later partitions may name them as leaders.
   * Returns 0 to reset the caller's work counter.
   */
  private *pause(brokers: Map<number, ClientEndpoint>): Generator<void, 0> {
    yield
    this.leaders = this.deps.leaderResponses.lookUp()
    for (const [id, endpoint] of this.leaders.live) brokers.set(id, endpoint)
    return 0
  }

  private get visibility(): Visibility {
    return this.request.visibility ?? EVERYTHING
  }

  private response(topics: readonly TopicResponse[], live: ReadonlyMap<number, ClientEndpoint>): MetadataResponse {
    const { broker, topicCreation } = this.deps
    if (this.topicsToCreate.length > 0) topicCreation.create(this.topicsToCreate, this.exchange)
    return {
      throttleTimeMs: 0,
      brokers: this.brokers(live),
      clusterId: this.image.clusterId,
      controllerId: clientController(this.leaders.live, broker.controller.controllerId, broker.config.nodeId),
      topics,
      clusterAuthorizedOperations: this.request.includeClusterAuthorizedOperations
        ? CLUSTER_OPERATIONS
        : AUTHORIZED_OPERATIONS_OMITTED,
      errorCode: ErrorCode.NONE,
    }
  }

  /**
   * Returns the broker list. Recently fenced brokers stay in the list for the sake of librdkafka: when a broker
   * disappears from the list, librdkafka ignores the new leaders of that broker's partitions for a second.
   */
  private brokers(live: ReadonlyMap<number, ClientEndpoint>): ClientEndpoint[] {
    const { broker, listener } = this.deps
    const brokers = [...live.values()]
    for (const id of broker.failures.recentlyFenced()) {
      const image = this.image.brokers.get(id)
      const endpoint = image === undefined || live.has(id) ? null : findEndpoint(image, listener.name)
      if (endpoint !== null) brokers.push(endpoint)
    }
    return brokers
  }

  /** Yields each requested topic once, or an error response if the topic does not exist. */
  private *topics(): Generator<TopicImage | TopicResponse> {
    const named = namedTopics(this.request, this.exchange.version)
    if (named === null) yield* this.listedTopics()
    const seen = new Set<string>()
    for (const requested of named ?? []) {
      const key = isById(requested) ? `/${requested.topicId}` : (requested.name ?? '')
      if (seen.has(key)) continue
      seen.add(key)
      yield findTopic(this.image, requested) ?? this.missingTopic(requested)
    }
  }

  /**
   * Returns the topics for an all-topics request. The list is a snapshot, so a topic cannot appear twice if it is
   * recreated while the response is being built.
   *
   * Topics that hold scheduled records or retries are hidden from third-party clients, whose subscription patterns
   * would otherwise match them. Millrace's own tools see every topic, because they need the full list to run a
   * migration or drain a broker.
   */
  private listedTopics(): readonly TopicImage[] {
    const all = Array.from(this.image.topics.values())
    return this.exchange.connection.software === 'millrace' ? all : all.filter(({ name }) => !isUnlisted(name))
  }

  private missingTopic(requested: RequestedTopic): TopicResponse {
    if (isById(requested)) return failedTopic(ErrorCode.UNKNOWN_TOPIC_ID, null, requested.topicId)
    const name = requested.name ?? ''
    const error = this.unknownTopic(name)
    const isAwaited = error !== ErrorCode.LEADER_NOT_AVAILABLE && error !== ErrorCode.INVALID_TOPIC_EXCEPTION
    // A schedule topic holds records for later delivery to a target topic. If the schedule topic is missing, the real
    // cause is a missing target, so count the failed lookup under the target's name.
    if (isAwaited) this.deps.traffic.missed(this.exchange, scheduleTarget(name) ?? name)
    return failedTopic(error, name)
  }

  /**
   * Returns the error for a missing topic. Also queues the topic for automatic creation if both the request and the
   * broker settings allow that.
   */
  private unknownTopic(name: string): ErrorCode {
    if (topicNameProblem(name) !== null) return ErrorCode.INVALID_TOPIC_EXCEPTION
    const { topicCreation } = this.deps
    if (!topicCreation.applies(name, this.request)) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    const denied = this.exchange.topicError?.(name) ?? ErrorCode.NONE
    if (denied !== ErrorCode.NONE) return denied
    const error = topicCreation.errorFor(name)
    if (error === ErrorCode.LEADER_NOT_AVAILABLE) this.topicsToCreate.push(name)
    return error
  }

  private topic(topic: TopicImage, partitions: readonly PartitionResponse[]): TopicResponse {
    return {
      errorCode: ErrorCode.NONE,
      name: topic.name,
      topicId: topic.id,
      isInternal: isListedAsInternal(topic.name),
      partitions,
      topicAuthorizedOperations: this.request.includeTopicAuthorizedOperations
        ? TOPIC_OPERATIONS
        : AUTHORIZED_OPERATIONS_OMITTED,
    }
  }

  private describe(partition: PartitionImage): PartitionResponse {
    return this.exchange.version === 0 ? this.partitionVersion0(partition) : this.partition(partition)
  }

  private partition(partition: PartitionImage): PartitionResponse {
    const leader = this.leaders.leaderOf(partition)
    return {
      errorCode: this.errorForVersion(leader.error),
      partitionIndex: partition.partition,
      leaderId: leader.leaderId,
      leaderEpoch: partition.leaderEpoch,
      replicaNodes: partition.replicas,
      isrNodes: partition.isr,
      offlineReplicas: offlineReplicas(partition, { live: this.leaders.live, brokers: this.image.brokers }),
    }
  }

  /** Replaces an error that the request's version does not define, because clients treat such errors as fatal. */
  private errorForVersion(error: ErrorCode): ErrorCode {
    return error === ErrorCode.LISTENER_NOT_FOUND && this.exchange.version < LISTENER_NOT_FOUND_SINCE
      ? ErrorCode.LEADER_NOT_AVAILABLE
      : error
  }

  /**
   * Describes a partition for version 0, which has no field for offline replicas. It lists only live replicas, and sets
   * an error if any are offline.
   */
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
 * Authorizes Metadata. A client that may not describe a topic must not learn whether the topic exists. Such a topic is
 * omitted from an all-topics response, and has no name if it was requested by ID. Automatic topic creation requires an
 * additional permission.
 */
export const metadataAccess: AccessRule<AuthorizedRequest, MetadataResponse> = ({ request, version, permissions }) => {
  const isAll = namedTopics(request, version) === null
  const named = splitByAccess(
    request.topics ?? [],
    (topic) => isById(topic) || permissions.mayTopic(Operation.DESCRIBE, topic.name ?? ''),
  )
  const denied = (named?.denied ?? []).map(({ name }) => deniedTopic(name, ZERO_UUID))
  // If every requested topic was denied, the handler receives an empty topic list. In version 0 an empty list means all
  // topics, so drop the topics that the handler returns.
  const hidesRest = !isAll && version === 0 && named?.allowed.length === 0
  const withOperations = (topic: TopicResponse): TopicResponse =>
    request.includeTopicAuthorizedOperations && topic.name !== null
      ? { ...topic, topicAuthorizedOperations: permissions.topicOperations(topic.name) }
      : topic
  const shown = (topic: TopicResponse): TopicResponse | null => {
    if (hidesRest) return null
    if (topic.name === null || permissions.canDescribe(ResourceType.TOPIC, topic.name)) return withOperations(topic)
    return isAll ? null : deniedTopic(null, topic.topicId)
  }
  return {
    request: { ...request, topics: named?.allowed ?? request.topics, visibility: { shown, denied } },
    complete: (response) => ({
      ...response,
      clusterAuthorizedOperations: request.includeClusterAuthorizedOperations
        ? permissions.clusterOperations()
        : AUTHORIZED_OPERATIONS_OMITTED,
    }),
    topicError: (name) => (mayCreate(permissions, name) ? ErrorCode.NONE : ErrorCode.TOPIC_AUTHORIZATION_FAILED),
  }
}

function mayCreate(permissions: Permissions, name: string): boolean {
  if (scheduleTarget(name) !== null) return permissions.mayTopic(Operation.WRITE, name)
  return permissions.canCluster(Operation.CREATE) || permissions.mayTopic(Operation.CREATE, name)
}

function deniedTopic(name: string | null, topicId: Uuid): TopicResponse {
  return { ...failedTopic(ErrorCode.TOPIC_AUTHORIZATION_FAILED, name, topicId), isInternal: false }
}
