import { ErrorCode, isListedAsInternal, topicNameProblem, ZERO_UUID } from '@millrace/base'
import type { ClusterImage, PartitionImage, TopicImage } from '@millrace/metadata'
import { AUTHORIZED_OPERATIONS_OMITTED } from '@millrace/protocol'
import type { DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse } from '@millrace/protocol'
import { offlineReplicas } from '../cluster/endpoints.ts'
import type { LeaderLookup } from '../cluster/leader-responses.ts'
import type { SortedTopics } from '../cluster/sorted-topics.ts'
import { Operation, ResourceType } from '@millrace/security'
import { type AccessRule, splitByAccess } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import { type Permissions, TOPIC_OPERATIONS } from '../access/permissions.ts'

type TopicResponse = DescribeTopicPartitionsResponse['topics'][number]
type PartitionResponse = TopicResponse['partitions'][number]

/** The maximum number of partitions in one response, whatever the client requests. */
const MAX_PARTITIONS = 2000

/**
 * Describes partitions with their eligible leader replicas (KIP-966). The result is paginated and ordered by topic
 * name, and the cursor names the first partition of the next page. An empty topic list requests all topics.
 *
 * Every requested topic must appear either on this page or on a later one, because the Java client retries topics that
 * are missing from the result.
 */
export function describeTopicPartitions(
  exchange: Exchange<DescribeTopicPartitionsResponse>,
  request: DescribeTopicPartitionsRequest,
  deps: HandlerDeps,
): void {
  deps.leaderResponses.respond(exchange, (leaders) => new Page(deps, leaders).build(request))
}

class Page {
  private readonly image: ClusterImage
  private readonly sorted: SortedTopics
  private readonly leaders: LeaderLookup
  private readonly topics: TopicResponse[] = []

  constructor({ broker, sortedTopics }: HandlerDeps, leaders: LeaderLookup) {
    this.image = broker.image
    this.sorted = sortedTopics
    this.leaders = leaders
  }

  build(request: DescribeTopicPartitionsRequest): DescribeTopicPartitionsResponse {
    const { cursor } = request
    let remaining = Math.min(MAX_PARTITIONS, Math.max(1, request.responsePartitionLimit))
    for (const name of this.sortedNames(request)) {
      if (cursor !== null && name < cursor.topicName) continue
      const from = cursor !== null && name === cursor.topicName ? Math.max(0, cursor.partitionIndex) : 0
      if (remaining === 0) return this.response({ topicName: name, partitionIndex: from })
      const topic = this.image.topicByName(name)
      if (topic === null) {
        this.topics.push(unknownTopic(name))
        continue
      }
      const until = Math.min(topic.partitions.length, from + remaining)
      this.topics.push(this.topicResponse(topic, topic.partitions.slice(from, until)))
      remaining -= Math.max(0, until - from)
      if (until < topic.partitions.length) return this.response({ topicName: name, partitionIndex: until })
    }
    return this.response(null)
  }

  private response(nextCursor: DescribeTopicPartitionsResponse['nextCursor']): DescribeTopicPartitionsResponse {
    return { throttleTimeMs: 0, topics: this.topics, nextCursor }
  }

  private sortedNames({ topics, cursor }: DescribeTopicPartitionsRequest): Iterable<string> {
    if (topics.length === 0) return this.sorted.from(cursor?.topicName ?? '')
    return [...new Set(topics.map(({ name }) => name))].sort()
  }

  private topicResponse(topic: TopicImage, partitions: readonly PartitionImage[]): TopicResponse {
    return {
      errorCode: ErrorCode.NONE,
      name: topic.name,
      topicId: topic.id,
      isInternal: isListedAsInternal(topic.name),
      partitions: partitions.map((partition) => this.partitionResponse(partition)),
      topicAuthorizedOperations: TOPIC_OPERATIONS,
    }
  }

  private partitionResponse(partition: PartitionImage): PartitionResponse {
    const leader = this.leaders.leaderOf(partition)
    return {
      errorCode: leader.error,
      partitionIndex: partition.partition,
      leaderId: leader.leaderId,
      leaderEpoch: partition.leaderEpoch,
      replicaNodes: partition.replicas,
      isrNodes: partition.isr,
      eligibleLeaderReplicas: partition.elr,
      lastKnownElr: partition.lastKnownElr,
      offlineReplicas: offlineReplicas(partition, { live: this.leaders.live, brokers: this.image.brokers }),
    }
  }
}

function unknownTopic(name: string): TopicResponse {
  const isValidName = topicNameProblem(name) === null
  return {
    errorCode: isValidName ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION : ErrorCode.INVALID_TOPIC_EXCEPTION,
    name,
    topicId: ZERO_UUID,
    isInternal: isListedAsInternal(name),
    partitions: [],
    topicAuthorizedOperations: TOPIC_OPERATIONS,
  }
}

/**
 * Authorizes DescribeTopicPartitions. As in Metadata, a client that may not describe a topic cannot tell from the
 * response whether the topic exists.
 */
export const describeTopicPartitionsAccess: AccessRule<
  DescribeTopicPartitionsRequest,
  DescribeTopicPartitionsResponse
> = ({ request, permissions, deps }) => {
  const topics = request.topics.length === 0 ? visibleTopics(deps, permissions, request) : request.topics
  const named = splitByAccess(topics, ({ name }) => permissions.mayTopic(Operation.DESCRIBE, name))
  const allowed = named?.allowed ?? topics
  const denied = (named?.denied ?? []).filter(({ name }) => name >= (request.cursor?.topicName ?? '')).map(deniedTopic)
  if (allowed.length === 0) return { response: { throttleTimeMs: 0, topics: denied, nextCursor: null } }
  const withOperations = (topic: TopicResponse): TopicResponse => ({
    ...topic,
    topicAuthorizedOperations: permissions.topicOperations(topic.name ?? ''),
  })
  return {
    request: { ...request, topics: allowed },
    complete: (response) => ({ ...response, topics: [...response.topics.map(withOperations), ...denied] }),
  }
}

/**
 * Lists the topics that the client may describe, starting at the cursor. Filtering before pagination keeps denied
 * topics from filling a page or appearing in a cursor.
 *
 * Returns at most `MAX_PARTITIONS` + 2 topics: enough for a full page, plus the topics named in the request's cursor
 * and the response's cursor.
 */
function visibleTopics(
  { sortedTopics }: HandlerDeps,
  permissions: Permissions,
  { cursor }: DescribeTopicPartitionsRequest,
): { name: string }[] {
  const visible: { name: string }[] = []
  for (const name of sortedTopics.from(cursor?.topicName ?? ''))
    if (permissions.canDescribe(ResourceType.TOPIC, name) && visible.push({ name }) === MAX_PARTITIONS + 2) break
  return visible
}

function deniedTopic({ name }: { readonly name: string }): TopicResponse {
  return {
    ...unknownTopic(name),
    errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    isInternal: false,
    topicAuthorizedOperations: AUTHORIZED_OPERATIONS_OMITTED,
  }
}
