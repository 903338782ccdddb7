import { ErrorCode, ZERO_UUID } from '@millrace/base'
import type { SharePartitionKey } from '@millrace/broker'
import type { NamedPartitions } from '@millrace/groups'
import type { DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse } from '@millrace/protocol'
import { Operation, ResourceType } from '@millrace/security'
import { type AccessRule, GROUP_DENIED, splitByAccess } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import { collectResults, type CoordinatorRequest } from '../groups/coordinator-requests.ts'
import type { HandlerDeps } from '../handler-deps.ts'

type RequestedGroup = DescribeShareGroupOffsetsRequest['groups'][number]
type GroupResponse = DescribeShareGroupOffsetsResponse['groups'][number]
type TopicResponse = GroupResponse['topics'][number]
type PartitionResponse = TopicResponse['partitions'][number]

/**
 * The result of looking up a share group. `group` is its response, still without offsets. `withState` lists the
 * partitions that have delivery state.
 */
interface Found {
  readonly group: GroupResponse
  readonly withState: readonly NamedPartitions[]
}

/**
 * Returns the start offsets of share groups and, from version 1, their lag. As in OffsetFetch, a missing group, topic
 * or partition is not an error, and has the offset -1.
 */
export function describeShareGroupOffsets(
  exchange: Exchange<DescribeShareGroupOffsetsResponse>,
  { groups }: DescribeShareGroupOffsetsRequest,
  deps: HandlerDeps,
): void {
  const requests = [...Map.groupBy(groups, ({ groupId }) => groupId)].map(([groupId, entries]) => {
    const topics = entries.some((entry) => entry.topics === null)
      ? null
      : entries.flatMap((entry) => entry.topics ?? [])
    return findPartitions({ groupId, topics }, exchange, deps)
  })
  const done = (found: readonly Found[]): void => {
    const wanted = found.flatMap(partitionsToDescribe)
    deps.broker.shareOffsets.describe(wanted, (offsets) =>
      exchange.connection.guard(() => {
        for (const [at, { error, ...offset }] of offsets.entries())
          Object.assign(wanted[at]?.response as PartitionResponse, { ...offset, errorCode: error })
        exchange.respond({ throttleTimeMs: 0, groups: found.map(({ group }) => group) })
      }),
    )
  }
  collectResults(exchange, { requests, done }, deps)
}

function findPartitions(
  { groupId, topics: requested }: RequestedGroup,
  { topicError }: Pick<Exchange, 'topicError'>,
  { broker }: HandlerDeps,
): CoordinatorRequest<readonly NamedPartitions[], Found> {
  const topicFor = (topicName: string, partitions: readonly number[], errorCode: ErrorCode): TopicResponse => ({
    topicName,
    topicId: (errorCode === ErrorCode.NONE ? broker.image.topicByName(topicName)?.id : null) ?? ZERO_UUID,
    partitions: partitions.map((partitionIndex) => ({ partitionIndex, ...NO_OFFSET, errorCode })),
  })
  const topicsFor = (withState: readonly NamedPartitions[]): TopicResponse[] =>
    requested === null
      ? withState.map(({ topic, partitions }) => topicFor(topic, partitions, ErrorCode.NONE))
      : Array.from(
          Map.groupBy(requested, ({ topicName }) => topicName),
          ([name, entries]) =>
            topicFor(
              name,
              [...new Set(entries.flatMap((entry) => entry.partitions))],
              topicError?.(name) ?? ErrorCode.NONE,
            ),
        )
  return {
    groupId,
    request: (reply) => ({ kind: 'listShareTopics', groupId, reply }),
    toResponse: (withState) => ({
      group: { ...failed(groupId, ErrorCode.NONE), topics: topicsFor(withState) },
      withState,
    }),
    failed: (errorCode) => ({ group: failed(groupId, errorCode), withState: [] }),
  }
}

const NO_OFFSET = { startOffset: -1, leaderEpoch: -1, lag: -1, errorMessage: null }

function failed(groupId: string, errorCode: ErrorCode): GroupResponse {
  return { groupId, topics: [], errorCode, errorMessage: null }
}

function partitionsToDescribe({
  group,
  withState,
}: Found): (SharePartitionKey & { readonly response: PartitionResponse })[] {
  const known = new Map(withState.map(({ topicId, partitions }) => [topicId, new Set(partitions)]))
  return group.topics.flatMap(({ topicId, partitions }) =>
    partitions
      .filter(({ partitionIndex }) => known.get(topicId)?.has(partitionIndex) === true)
      .map((response) => ({ groupId: group.groupId, topicId, partition: response.partitionIndex, response })),
  )
}

/**
 * Authorizes the request. A topic that the principal may not describe gets an error if it was requested by name, and is
 * omitted otherwise.
 */
export const describeShareGroupOffsetsAccess: AccessRule<
  DescribeShareGroupOffsetsRequest,
  DescribeShareGroupOffsetsResponse
> = ({ request, permissions }) => {
  const groups = splitByAccess(request.groups, ({ groupId }) => permissions.mayGroup(Operation.DESCRIBE, groupId))
  const denied = [...new Set(groups?.denied.map(({ groupId }) => groupId))]
  const isVisible = ({ topicName, topicId }: TopicResponse): boolean =>
    topicId === ZERO_UUID || permissions.canDescribe(ResourceType.TOPIC, topicName)
  return {
    request: groups === null ? request : { groups: groups.allowed },
    topicError: (name) =>
      permissions.mayTopic(Operation.DESCRIBE, name) ? ErrorCode.NONE : ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    complete: (response) => ({
      ...response,
      groups: [
        ...response.groups.map((group) => ({ ...group, topics: group.topics.filter(isVisible) })),
        ...denied.map((groupId) => ({ groupId, topics: [], ...GROUP_DENIED })),
      ],
    }),
  }
}
