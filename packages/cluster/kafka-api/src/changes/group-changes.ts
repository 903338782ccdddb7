import { getOrInsert, isMirroredEpoch } from '@millrace/base'
import type { BrokerContext } from '@millrace/broker'
import type { CommittedOffset } from '@millrace/groups'
import type {
  AlterShareGroupOffsetsRequest,
  AlterShareGroupOffsetsResponse,
  DeleteGroupsRequest,
  DeleteGroupsResponse,
  DeleteShareGroupOffsetsRequest,
  DeleteShareGroupOffsetsResponse,
  OffsetCommitRequest,
  OffsetCommitResponse,
  OffsetDeleteRequest,
  OffsetDeleteResponse,
  WriteTxnMarkersRequest,
  WriteTxnMarkersResponse,
} from '@millrace/protocol'
import { filterSuccessful } from './topic-changes.ts'
import { type Change, type Describe, NO_CHANGES, type PartitionChange } from './types.ts'

export const deleteGroupsChanges: Describe<DeleteGroupsRequest, DeleteGroupsResponse> =
  () =>
  ({ results }) =>
    filterSuccessful(results).map(({ groupId: name }) => ({ type: 'group', name, action: 'delete' }))

export const offsetDeleteChanges: Describe<OffsetDeleteRequest, OffsetDeleteResponse> = (
  { groupId, topics: requested },
  broker,
) => {
  const before = committedOffsets(broker, groupId, requested)
  return ({ topics }) => {
    const partitions = topics.flatMap(({ name: topic, partitions: deleted }) =>
      filterSuccessful(deleted).flatMap(({ partitionIndex: partition }): PartitionChange[] => {
        const from = before.get(topic)?.get(partition)?.offset
        return from === undefined ? [] : [{ topic, partition, from, to: null }]
      }),
    )
    return partitions.length === 0 ? [] : [{ type: 'group', name: groupId, action: 'delete-offsets', partitions }]
  }
}

type Offsets = ReadonlyMap<string, ReadonlyMap<number, CommittedOffset>>

interface RequestedTopic {
  readonly name: string
  readonly partitions: readonly { readonly partitionIndex: number }[]
}

/** What the group has committed for these partitions. */
function committedOffsets({ groups }: BrokerContext, groupId: string, topics: readonly RequestedTopic[]): Offsets {
  const view = groups.view(groupId)
  const offsets = new Map<string, Map<number, CommittedOffset>>()
  if (typeof view === 'number') return offsets
  for (const { name, partitions } of topics) {
    const known = getOrInsert(offsets, name, () => new Map<number, CommittedOffset>())
    for (const { partitionIndex } of partitions) {
      const offset = view.offset(name, partitionIndex)
      if (offset !== null) known.set(partitionIndex, offset)
    }
  }
  return offsets
}

/**
 * Reports offset resets. A tool resets offsets by sending OffsetCommit without joining the group. Standalone consumers
 * commit in the same way, but their groups have no members and their offsets only advance. So a non-member's commit
 * counts as a reset only if the group has ever had members, or an offset moves backwards.
 */
export const offsetCommitChanges: Describe<OffsetCommitRequest, OffsetCommitResponse> = (request, broker) => {
  const { groupId: name, memberId, generationIdOrMemberEpoch: generation } = request
  if (memberId !== '' || generation >= 0 || isMirrored(request)) return NO_CHANGES
  const view = broker.groups.view(name)
  if (typeof view === 'number') return NO_CHANGES
  const requested = request.topics.map((topic) => ({ name: resolveName(topic, broker), partitions: topic.partitions }))
  const hadMembers = view.protocolType !== ''
  const rewinds = requested.some(({ name: topic, partitions }) =>
    partitions.some((entry) => entry.committedOffset < (view.offset(topic, entry.partitionIndex)?.offset ?? 0)),
  )
  if (!hadMembers && !rewinds) return NO_CHANGES
  const before = committedOffsets(broker, name, requested)
  const committed = requestedOffsets(request, broker)
  return ({ topics }) => {
    const partitions = topics.flatMap((topicResult): PartitionChange[] => {
      const topic = resolveName(topicResult, broker)
      return filterSuccessful(topicResult.partitions).flatMap(({ partitionIndex: partition }) => {
        const from = before.get(topic)?.get(partition)?.offset ?? null
        const to = committed.get(topic)?.get(partition) ?? null
        const isReset = from !== to && (hadMembers || (to ?? 0) < (from ?? 0))
        return isReset ? [{ topic, partition, from, to }] : []
      })
    })
    return partitions.length === 0 ? [] : [{ type: 'group', name, action: 'reset-offsets', partitions }]
  }
}

/**
 * Whether a commit holds only mirrored offsets. These are not reported, because they arrive every few seconds and never
 * replace a locally committed offset.
 */
function isMirrored({ topics }: OffsetCommitRequest): boolean {
  return topics.every(({ partitions }) => partitions.every((entry) => isMirroredEpoch(entry.committedLeaderEpoch)))
}

type CommittedTopic = OffsetCommitRequest['topics'][number]

/** Returns the name of a topic that a request identifies by name or by id. */
function resolveName({ name, topicId }: Pick<CommittedTopic, 'name' | 'topicId'>, { image }: BrokerContext): string {
  return name === '' ? (image.topics.get(topicId)?.name ?? '') : name
}

/** The offsets in a request. The last entry for a partition wins. */
function requestedOffsets(
  { topics }: OffsetCommitRequest,
  broker: BrokerContext,
): ReadonlyMap<string, ReadonlyMap<number, number>> {
  const byName = Map.groupBy(topics, (topic) => resolveName(topic, broker))
  const readOffsets = (all: readonly CommittedTopic[]): ReadonlyMap<number, number> =>
    new Map(all.flatMap(({ partitions }) => partitions.map((entry) => [entry.partitionIndex, entry.committedOffset])))
  return new Map(Array.from(byName, ([name, all]) => [name, readOffsets(all)]))
}

/**
 * Reports share group offset resets. They have no `from`, because the group coordinator does not know the previous
 * start offsets.
 */
export const alterShareOffsetsChanges: Describe<AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse> = ({
  groupId: name,
  topics,
}) => {
  const requested = new Map(
    topics.flatMap(({ topicName, partitions }) =>
      partitions.map((entry) => [`${topicName}:${entry.partitionIndex}`, entry.startOffset]),
    ),
  )
  return ({ responses }) => {
    const partitions = responses.flatMap(({ topicName: topic, partitions: reset }) =>
      filterSuccessful(reset).map(({ partitionIndex: partition }) => ({
        topic,
        partition,
        to: requested.get(`${topic}:${partition}`) ?? null,
      })),
    )
    return partitions.length === 0 ? [] : [{ type: 'group', name, action: 'reset-offsets', partitions }]
  }
}

export const deleteShareOffsetsChanges: Describe<DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse> =
  ({ groupId: name }, { image }) =>
  ({ responses }) => {
    const partitions = filterSuccessful(responses).flatMap(({ topicName: topic, topicId }) =>
      (image.topics.get(topicId)?.partitions ?? []).map(({ partition }) => ({ topic, partition, to: null })),
    )
    return partitions.length === 0 ? [] : [{ type: 'group', name, action: 'delete-offsets', partitions }]
  }

/**
 * Reports transactions that an operator aborts or commits with WriteTxnMarkers. Regular transactions are not reported,
 * because brokers send those markers over inter-broker connections.
 */
export const markerChanges: Describe<WriteTxnMarkersRequest, WriteTxnMarkersResponse> =
  ({ markers }) =>
  (response) =>
    response.markers.flatMap(({ producerId, topics }): Change[] => {
      const partitions = topics.flatMap(({ name: topic, partitions: written }) =>
        filterSuccessful(written).map(({ partitionIndex: partition }) => ({ topic, partition })),
      )
      const isCommit = markers.find((marker) => marker.producerId === producerId)?.transactionResult === true
      const action = isCommit ? 'commit' : 'abort'
      return partitions.length === 0
        ? []
        : [{ type: 'transaction', name: `producer ${producerId}`, action, partitions }]
    })
