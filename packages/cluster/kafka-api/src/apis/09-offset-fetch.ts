import { ErrorCode, ZERO_UUID } from '@millrace/base'
import type { Uuid } from '@millrace/base'
import type { OffsetFetch, OffsetFetchResponse as FetchResult } from '@millrace/groups'
import { type ClusterImage, isRecoverable, topicClosure } from '@millrace/metadata'
import type { OffsetFetchRequest, OffsetFetchResponse } from '@millrace/protocol'
import { Operation, ResourceType } from '@millrace/security'
import { type AccessRule, splitByAccess } from '../access/access.ts'
import type { Permissions } from '../access/permissions.ts'
import type { Exchange } from '../connections/exchange.ts'
import { callCoordinators, type CoordinatorRequest } from '../groups/coordinator-requests.ts'
import { entriesByTopic, findTopic, type TopicKey, unknownTopicError } from '../groups/requested-partitions.ts'
import type { HandlerDeps } from '../handler-deps.ts'

type GroupResponse = OffsetFetchResponse['groups'][number]
type TopicResponse = GroupResponse['topics'][number]
type RequestedGroup = OffsetFetchRequest['groups'][number]
type RequestedTopic = NonNullable<RequestedGroup['topics']>[number]

/** The first version with a group-level error code. Earlier versions repeat the error in each partition. */
const GROUP_ERROR_SINCE = 2
/** The first version in which consumers, unlike admin tools, ask for stable offsets (KIP-447). */
const STABLE_SINCE = 7
/** The first version that can name several groups (KIP-709). */
const BATCHED_SINCE = 8
/** The first version that names topics by id. */
const TOPIC_IDS_SINCE = 10

/**
 * Returns committed offsets, or -1 for a partition that has none. A coordinator that is still loading returns an error,
 * because -1 would make consumers reset their position. A missing group has no offsets and is not an error. A null
 * topic list requests all topics.
 *
 * The broker first refreshes its metadata, in case a topic was just recreated. With stale metadata, the client could
 * get the old topic's offset and skip the new topic's first records. No refresh is needed if the request uses topic ids
 * and the broker knows each of them.
 */
export function offsetFetch(
  exchange: Exchange<OffsetFetchResponse>,
  request: OffsetFetchRequest,
  deps: HandlerDeps,
): void {
  const { image } = deps.broker
  const key = exchange.version >= TOPIC_IDS_SINCE ? 'id' : 'name'
  const requested = { groups: requestedGroups(request, exchange.version), requireStable: request.requireStable }
  const topics = requested.groups.flatMap((group) => group.topics ?? [])
  if (topics.every((topic) => key === 'id' && findTopic(image, topic, key) !== null))
    return fetch(exchange, requested, deps)
  exchange.releaseRequest()
  deps.metadataRefresh.refresh(() => {
    if (!exchange.finished) exchange.connection.guard(() => fetch(exchange, requested, deps))
  })
}

function fetch(
  exchange: Exchange<OffsetFetchResponse>,
  { groups: requested, requireStable }: Pick<OffsetFetchRequest, 'groups' | 'requireStable'>,
  deps: HandlerDeps,
): void {
  const { version } = exchange
  const key = version >= TOPIC_IDS_SINCE ? 'id' : 'name'
  const { image } = deps.broker
  const mayBeConsumer = requireStable || version < STABLE_SINCE
  const requests = requested.map((group) => {
    const deleted = mayBeConsumer ? awaitedTopics(group, deps) : []
    return new GroupOffsetFetch(image, group, { key, requireStable, deleted })
  })
  const respond = (groups: readonly GroupResponse[]): OffsetFetchResponse =>
    version >= BATCHED_SINCE ? batchedResponse(groups) : singleGroupResponse(groups[0] as GroupResponse, version)
  callCoordinators(exchange, { requests, respond }, deps)
}

/**
 * Returns the deleted topics for whose offsets a consumer must wait. If it were told that it has no offset, it would
 * reset its position after an undelete, and commit over the restored offset.
 *
 * Clients retry the whole request, so waiting also holds up the other topics in it.
 */
function awaitedTopics(
  { groupId, topics }: RequestedGroup,
  { broker, settings, audit }: HandlerDeps,
): readonly string[] {
  const { image, world } = broker
  const sinceMs = world.clock.wallMs() - Number(settings.broker('backup.retention.ms'))
  const deleted = (topics ?? []).map(({ name }) => name).filter((name) => isRecoverable(image, name, sinceMs))
  if (deleted.length > 0) audit.awaitsUndelete({ group: groupId, topic: deleted[0] })
  return deleted
}

function requestedGroups({ groups, groupId, topics }: OffsetFetchRequest, version: number): readonly RequestedGroup[] {
  if (version >= BATCHED_SINCE) return deduplicate(groups)
  const withIds = topics?.map((topic) => ({ ...topic, topicId: ZERO_UUID })) ?? null
  return deduplicate([{ groupId, memberId: null, memberEpoch: -1, topics: withIds }])
}

/**
 * Removes duplicate groups and partitions from the request. With duplicates, a small request could produce a huge
 * response, because an offset's metadata can be a thousand times larger than a partition number.
 */
function deduplicate(groups: readonly RequestedGroup[]): readonly RequestedGroup[] {
  return Array.from(Map.groupBy(groups, ({ groupId }) => groupId).values(), (entries) => {
    const requestsAll = entries.some(({ topics }) => topics === null)
    const topics = requestsAll ? null : uniquePartitions(entries.flatMap((entry) => entry.topics ?? []))
    return { ...(entries[0] as RequestedGroup), topics }
  })
}

function uniquePartitions(topics: readonly RequestedTopic[]): readonly RequestedTopic[] {
  return entriesByTopic(topics).map((entries) => ({
    ...(entries[0] as RequestedTopic),
    partitionIndexes: [...new Set(entries.flatMap(({ partitionIndexes }) => partitionIndexes))],
  }))
}

/** The request for the offsets of one group. */
class GroupOffsetFetch implements CoordinatorRequest<FetchResult, GroupResponse> {
  readonly groupId: string
  private readonly image: ClusterImage
  private readonly key: TopicKey
  private readonly requireStable: boolean
  /** The requested topics whose offsets an undelete may yet restore. */
  private readonly undeleting: readonly string[]
  private readonly member: { readonly memberId: string | null; readonly memberEpoch: number }
  /** The requested topics, or null for all topics. `foundName` is null for a topic that does not exist. */
  private readonly topics: readonly (RequestedTopic & { readonly foundName: string | null })[] | null

  constructor(
    image: ClusterImage,
    { groupId, memberId, memberEpoch, topics }: RequestedGroup,
    {
      key,
      requireStable,
      deleted,
    }: { readonly key: TopicKey; readonly requireStable: boolean; readonly deleted: readonly string[] },
  ) {
    this.groupId = groupId
    this.requireStable = requireStable
    this.image = image
    this.key = key
    this.member = { memberId, memberEpoch }
    const resolveName = (topic: RequestedTopic): string | null =>
      key === 'name' ? topic.name : (findTopic(image, topic, key)?.name ?? null)
    this.topics = topics?.map((topic) => ({ ...topic, foundName: resolveName(topic) })) ?? null
    this.undeleting = (this.topics ?? [])
      .flatMap(({ foundName }) =>
        foundName !== null && topicClosure(image, foundName) === 'undeleting' ? [foundName] : [],
      )
      .concat(deleted)
  }

  request(reply: OffsetFetch['reply']): OffsetFetch {
    const { groupId, member } = this
    const topics =
      this.topics?.flatMap(({ foundName, partitionIndexes }) =>
        foundName === null ? [] : [{ name: foundName, partitions: partitionIndexes }],
      ) ?? null
    return { kind: 'offsetFetch', groupId, ...member, topics, requireStable: this.requireStable, reply }
  }

  toResponse({ error, topics }: FetchResult): GroupResponse {
    if (error !== ErrorCode.NONE) return this.failed(error)
    if (
      topics.some(
        ({ name, partitions }) => this.undeleting.includes(name) && partitions.some(({ offset }) => offset < 0),
      )
    )
      return this.failed(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    const { groupId } = this
    return { groupId, errorCode: error, topics: this.topics === null ? this.allTopics(topics) : this.inOrder(topics) }
  }

  /**
   * Builds an error response. COORDINATOR_NOT_AVAILABLE is fatal to Java consumers before 3.9, so NOT_COORDINATOR is
   * sent instead. That error makes clients rediscover the coordinator.
   */
  failed(error: ErrorCode): GroupResponse {
    const errorCode = error === ErrorCode.COORDINATOR_NOT_AVAILABLE ? ErrorCode.NOT_COORDINATOR : error
    const topics = (this.topics ?? []).map((topic) => failedTopic(topic, errorCode))
    return { groupId: this.groupId, errorCode, topics }
  }

  /** Leaves out deleted topics when the response names topics by id. */
  private allTopics(fetched: FetchResult['topics']): TopicResponse[] {
    return fetched.flatMap((topic) => {
      const topicId = this.image.topicByName(topic.name)?.id
      return this.key === 'id' && topicId === undefined ? [] : [topicResponse(topic, topicId ?? ZERO_UUID)]
    })
  }

  /**
   * Pairs each requested topic with its result. The coordinator returns only existing topics, in request order. As in
   * Kafka, unknown topics come last.
   */
  private inOrder(fetched: FetchResult['topics']): TopicResponse[] {
    const { known = [], unknown = [] } = Object.groupBy(this.topics ?? [], ({ foundName }) =>
      foundName === null ? 'unknown' : 'known',
    )
    return [...known, ...unknown].map((topic, at) => {
      const found = fetched[at]
      return found === undefined ? failedTopic(topic, unknownTopicError(this.key)) : topicResponse(found, topic.topicId)
    })
  }
}

function topicResponse({ name, partitions }: FetchResult['topics'][number], topicId: Uuid): TopicResponse {
  return {
    name,
    topicId,
    partitions: partitions.map(({ partition, offset, leaderEpoch, metadata, error }) => ({
      partitionIndex: partition,
      committedOffset: offset,
      committedLeaderEpoch: leaderEpoch,
      metadata,
      errorCode: error,
    })),
  }
}

function failedTopic({ name, topicId, partitionIndexes }: RequestedTopic, errorCode: ErrorCode): TopicResponse {
  const unknown = { committedOffset: -1, committedLeaderEpoch: -1, metadata: '', errorCode }
  return { name, topicId, partitions: partitionIndexes.map((partitionIndex) => ({ partitionIndex, ...unknown })) }
}

/** Builds a multi-group response, omitting the topics of groups that have an error. */
function batchedResponse(responses: readonly GroupResponse[]): OffsetFetchResponse {
  const groups = responses.map((group) => (group.errorCode === ErrorCode.NONE ? group : { ...group, topics: [] }))
  return { throttleTimeMs: 0, topics: [], errorCode: ErrorCode.NONE, groups }
}

function singleGroupResponse({ errorCode, topics }: GroupResponse, version: number): OffsetFetchResponse {
  const hasGroupError = errorCode !== ErrorCode.NONE && version >= GROUP_ERROR_SINCE
  return { throttleTimeMs: 0, topics: hasGroupError ? [] : topics, errorCode, groups: [] }
}

/** Authorizes each group and topic separately, so that a denial fails only that entry. */
export const offsetFetchAccess: AccessRule<OffsetFetchRequest, OffsetFetchResponse> = ({
  request,
  version,
  permissions,
  deps,
}) => {
  const checks = requestedGroups(request, version).map(
    (group) => new GroupAuthorization(group, permissions, deps.broker.image),
  )
  const allowed = checks.filter(({ isDenied }) => !isDenied)
  if (version >= BATCHED_SINCE) {
    const denied = checks.filter(({ isDenied }) => isDenied).map((check) => check.deniedResponse())
    return {
      request: { ...request, groups: allowed.map(({ group }) => group) },
      complete: (response) => {
        const groups = response.groups.map((group, at) => allowed[at]?.complete(group) ?? group)
        return batchedResponse([...groups, ...denied])
      },
    }
  }
  const [check] = allowed
  if (check === undefined)
    return { response: singleGroupResponse((checks[0] as GroupAuthorization).deniedResponse(), version) }
  return {
    request: { ...request, topics: check.group.topics },
    complete: ({ errorCode, topics }) => {
      const withIds = topics.map((topic) => ({ ...topic, topicId: ZERO_UUID }))
      return singleGroupResponse(check.complete({ groupId: request.groupId, errorCode, topics: withIds }), version)
    },
  }
}

/** What the client may see of one group. */
class GroupAuthorization {
  readonly isDenied: boolean
  /** The request without the denied topics. */
  readonly group: RequestedGroup
  private readonly requested: RequestedGroup
  private readonly denied: readonly RequestedTopic[]
  private readonly permissions: Permissions

  constructor(requested: RequestedGroup, permissions: Permissions, image: ClusterImage) {
    const { groupId, topics } = requested
    this.isDenied = !permissions.mayGroup(Operation.DESCRIBE, groupId)
    this.requested = requested
    this.permissions = permissions
    const checked = this.isDenied
      ? null
      : splitByAccess(topics ?? [], (topic) => mayDescribe(topic, permissions, image))
    this.denied = checked?.denied ?? []
    this.group = checked === null ? requested : { ...requested, topics: checked.allowed }
  }

  deniedResponse(): GroupResponse {
    const { groupId, topics } = this.requested
    const errorCode = ErrorCode.GROUP_AUTHORIZATION_FAILED
    return { groupId, errorCode, topics: (topics ?? []).map((topic) => failedTopic(topic, errorCode)) }
  }

  /** Applies the authorization to a response. An all-topics response omits topics that the client may not describe. */
  complete(response: GroupResponse): GroupResponse {
    if (response.errorCode !== ErrorCode.NONE) return response
    const topics =
      this.requested.topics === null
        ? response.topics.filter(({ name }) => this.permissions.canDescribe(ResourceType.TOPIC, name))
        : response.topics
    const denied = this.denied.map((topic) => failedTopic(topic, ErrorCode.TOPIC_AUTHORIZATION_FAILED))
    return { ...response, topics: [...topics, ...denied] }
  }
}

/** Whether the client may describe the topic. An unknown topic id passes, and fails later with its own error. */
function mayDescribe({ name, topicId }: RequestedTopic, permissions: Permissions, image: ClusterImage): boolean {
  const known = name === '' ? (image.topics.get(topicId)?.name ?? '') : name
  return known === '' || permissions.mayTopic(Operation.DESCRIBE, known)
}
