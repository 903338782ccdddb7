import { argument, MIRRORED_OFFSET_EPOCH, ErrorCode, ZERO_UUID } from '@millrace/base'
import { OffsetCommitApi, type OffsetCommitRequest, OffsetFetchApi, type OffsetFetchResponse } from '@millrace/protocol'
import { byTopic, type TopicPartition } from '../records/topic-partition.ts'
import { withMaxVersion } from './api-versions.ts'
import { checkResponse, type ErrorFields } from './check-response.ts'
import type { Connection } from './connection.ts'

const { listOf, objectOf, optional, text, whole, integerAtLeast } = argument

/** A committed offset of a group. */
export interface CommittedOffset extends TopicPartition {
  readonly offset: number
  /** The committed leader epoch, or -1 if the consumer committed none. */
  readonly leaderEpoch: number
  readonly metadata: string
}

/** A committed offset, with the details needed to mirror offsets between clusters. */
export interface MarkedOffset extends CommittedOffset {
  /**
   * How many times this partition's offset has been mirrored from another cluster. It is 0 if a client of this cluster
   * committed the offset, and also while members of the group are reading the topic.
   */
  readonly copies: number
  /** Whether an open transaction may still change the offset. If so, `offset` is -1. */
  readonly isPending: boolean
}

/** A partition whose topic is identified by id as well as by name. */
export interface IdentifiedPartition extends TopicPartition {
  /** The topic ID, or `ZERO_UUID` if the topic has none. */
  readonly topicId: string
}

/** An offset to commit for a group. */
export interface NewOffset extends TopicPartition {
  readonly offset: number
  /** Text of your own that the group stores with the offset. Default: none. */
  readonly metadata?: string
}

/** A group member's position in a partition, ready to be committed. */
export interface ReadOffset extends NewOffset {
  /** The leader epoch of the preceding batch, so that the next member detects a truncation of the log. */
  readonly batchEpoch?: number
}

/** An offset that is mirrored from another cluster. */
export interface OffsetCopy extends NewOffset {
  /**
   * The sequence number of this mirrored offset. Set it to the `copies` value of the offset being replaced, plus one.
   * Default 1.
   */
  readonly copies?: number
}

export const NEW_OFFSETS = listOf(
  objectOf<NewOffset>(
    'an offset, { topic, partition, offset }',
    { topic: text, partition: whole, offset: integerAtLeast(0), metadata: optional(text) },
    { open: true },
  ),
  'a list of { topic, partition, offset }',
)

/** The committing member. A client that is not a member has epoch -1 and no id. */
export interface ConsumerGroupMetadata {
  readonly memberId: string
  /** The generation of a classic group, or the member epoch. */
  readonly epoch: number
  readonly instanceId: string | null
}

/**
 * OffsetFetch limited to version 9, the last version that identifies topics by name. Later versions use topic IDs,
 * which keep a deleted topic's offsets from being applied to a new topic of the same name.
 */
const OffsetFetchByNameApi = withMaxVersion(9, OffsetFetchApi)
export const OffsetCommitByNameApi = withMaxVersion(9, OffsetCommitApi)

/** The first OffsetFetch version that can require stable offsets. */
const STABLE_OFFSETS = 7
/** The first OffsetFetch version that takes several groups, in a separate field. */
const MANY_GROUPS = 8

type FetchedOffset = CommittedOffset & { readonly result: ErrorFields }

export interface WantedOffsets {
  /** The partitions to fetch, or null for all that have a committed offset. */
  readonly partitions: readonly (TopicPartition | IdentifiedPartition)[] | null
  /**
   * If true, the request fails with the retriable UNSTABLE_OFFSET_COMMIT while a transaction may still commit an
   * offset.
   */
  readonly requireStable: boolean
}

/**
 * Fetches offsets from the group coordinator. A partition without a committed offset has -1. Rejects with `KafkaError`
 * if a partition has an error.
 */
export async function fetchCommittedOffsets(
  connection: Connection,
  groupId: string,
  wanted: WantedOffsets,
): Promise<readonly CommittedOffset[]> {
  return (await sendOffsetFetch(connection, groupId, wanted)).map(toCommittedOffset)
}

/** Like `fetchCommittedOffsets`, but returns each partition's error instead of rejecting. */
export async function sendOffsetFetch(
  connection: Connection,
  groupId: string,
  { partitions, requireStable }: WantedOffsets,
): Promise<readonly FetchedOffset[]> {
  const topics =
    partitions === null
      ? null
      : byTopic(partitions).map(([name, ofTopic]) => ({
          name,
          topicId: findTopicId(ofTopic[0]),
          partitionIndexes: ofTopic.map(({ partition }) => partition),
        }))
  const hasIds = topics !== null && topics.every(({ topicId }) => topicId !== ZERO_UUID)
  const response = await connection.send(hasIds ? OffsetFetchApi : OffsetFetchByNameApi, (version) =>
    version < MANY_GROUPS
      ? { groupId, topics, groups: [], requireStable: requireStable && version >= STABLE_OFFSETS }
      : { groupId: '', topics: [], groups: [{ groupId, memberId: null, memberEpoch: -1, topics }], requireStable },
  )
  const names = new Map(topics?.map(({ name, topicId }) => [topicId, name]))
  const group = response.groups.length > 0 ? response.groups.find((entry) => entry.groupId === groupId) : response
  checkResponse(group, `offsets of group ${groupId}`)
  return (group?.topics ?? []).flatMap((topic) =>
    topic.partitions.map(({ partitionIndex, committedOffset, committedLeaderEpoch, metadata, ...result }) => ({
      topic: topic.name === '' && 'topicId' in topic ? (names.get(topic.topicId as string) ?? '') : topic.name,
      partition: partitionIndex,
      offset: committedOffset,
      leaderEpoch: committedLeaderEpoch,
      metadata: metadata ?? '',
      result,
    })),
  )
}

/** All committed offsets of each group, or its error. */
export async function offsetsOfGroups(
  connection: Connection,
  groupIds: readonly string[],
): Promise<ReadonlyMap<string, readonly CommittedOffset[] | Error>> {
  return fetchGroupOffsets(connection, groupIds, { requireStable: false, memberEpoch: -1, convert: toCommittedOffset })
}

/** Like `offsetsOfGroups`, but also reports which offsets are mirrored or pending. */
export async function markedOffsetsOfGroups(
  connection: Connection,
  groupIds: readonly string[],
): Promise<ReadonlyMap<string, readonly MarkedOffset[] | Error>> {
  return fetchGroupOffsets(connection, groupIds, {
    requireStable: true,
    memberEpoch: MIRRORED_OFFSET_EPOCH,
    convert: toMarkedOffset,
  })
}

/**
 * Returns the leader epoch to commit with a mirrored offset. It is not a real epoch, but a negative number that encodes
 * `copies`.
 */
export function epochOfCopy({ copies = 1 }: OffsetCopy): number {
  return MIRRORED_OFFSET_EPOCH + 1 - copies
}

function toMarkedOffset(response: FetchedOffset): MarkedOffset {
  const isPending = response.result.errorCode === ErrorCode.UNSTABLE_OFFSET_COMMIT
  const offset = toCommittedOffset(isPending ? { ...response, result: { errorCode: ErrorCode.NONE } } : response)
  const copies = Math.max(0, MIRRORED_OFFSET_EPOCH + 1 - offset.leaderEpoch)
  return { ...offset, leaderEpoch: Math.max(-1, offset.leaderEpoch), copies, isPending }
}

function toCommittedOffset({ result, ...offset }: FetchedOffset): CommittedOffset {
  checkResponse(result, `offset of topic ${offset.topic} partition ${offset.partition}`)
  return offset
}

interface GroupsQuery<T> {
  readonly requireStable: boolean
  readonly memberEpoch: number
  /**
   * Converts a fetched offset. If this function throws, the error becomes the outcome of the group that the offset
   * belongs to.
   */
  readonly convert: (response: FetchedOffset) => T
}

/** Fetches the offsets of several groups, in a single request if the broker supports that. */
async function fetchGroupOffsets<T>(
  connection: Connection,
  groupIds: readonly string[],
  { requireStable, memberEpoch, convert }: GroupsQuery<T>,
): Promise<ReadonlyMap<string, readonly T[] | Error>> {
  const version = connection.version(OffsetFetchByNameApi)
  if (version < MANY_GROUPS) {
    const each = groupIds.map((id) =>
      sendOffsetFetch(connection, id, {
        partitions: null,
        requireStable: requireStable && version >= STABLE_OFFSETS,
      })
        .then((responses) => responses.map(convert))
        .catch((error: Error) => error),
    )
    const found = await Promise.all(each)
    return new Map(groupIds.map((id, at) => [id, found[at] as readonly T[] | Error]))
  }
  const groups = groupIds.map((groupId) => ({ groupId, memberId: null, memberEpoch, topics: null }))
  const response = await connection.send(OffsetFetchByNameApi, { groupId: '', topics: [], groups, requireStable })
  const responses = new Map(response.groups.map((group) => [group.groupId, group]))
  return new Map(groupIds.map((id) => [id, readOffsets(id, responses.get(id), convert)]))
}

type GroupResponse = OffsetFetchResponse['groups'][number]

function readOffsets<T>(
  groupId: string,
  group: GroupResponse | undefined,
  convert: GroupsQuery<T>['convert'],
): readonly T[] | Error {
  try {
    checkResponse(group, `offsets of group ${groupId}`)
    return (group as GroupResponse).topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, committedOffset, committedLeaderEpoch, metadata, ...result }) => {
        const entry = { topic: name, partition: partitionIndex, offset: committedOffset }
        return convert({ ...entry, leaderEpoch: committedLeaderEpoch, metadata: metadata ?? '', result })
      }),
    )
  } catch (error) {
    return error as Error
  }
}

function findTopicId(entry: TopicPartition | IdentifiedPartition | undefined): string {
  return entry !== undefined && 'topicId' in entry ? entry.topicId : ZERO_UUID
}

export function commitRequest(
  groupId: string,
  { memberId, epoch, instanceId }: ConsumerGroupMetadata,
  offsets: readonly (NewOffset | (NewOffset & IdentifiedPartition))[],
): OffsetCommitRequest {
  return {
    groupId,
    generationIdOrMemberEpoch: epoch,
    memberId,
    groupInstanceId: instanceId,
    retentionTimeMs: -1,
    topics: [...Map.groupBy(offsets, findTopicId)].flatMap(([topicId, withId]) =>
      offsetsByTopic(withId).map((topic) => ({ ...topic, topicId })),
    ),
  }
}

interface OffsetsOfTopic {
  readonly name: string
  readonly partitions: readonly {
    readonly partitionIndex: number
    readonly committedOffset: number
    readonly committedLeaderEpoch: number
    readonly committedMetadata: string
  }[]
}

/** Groups the offsets by topic, as a commit request requires. */
export function offsetsByTopic(offsets: readonly ReadOffset[]): readonly OffsetsOfTopic[] {
  return byTopic(offsets).map(([name, ofTopic]) => ({
    name,
    partitions: ofTopic.map(({ partition, offset, metadata = '', batchEpoch = -1 }) => ({
      partitionIndex: partition,
      committedOffset: offset,
      committedLeaderEpoch: batchEpoch,
      committedMetadata: metadata,
    })),
  }))
}
