import { ErrorCode, ZERO_UUID } from '@millrace/base'
import { OffsetFetchApi, type OffsetFetchRequest, type OffsetFetchResponse } from '@millrace/protocol'
import type { TopicPartition } from '@millrace/history-checker'
import type { SimClient } from '../client.ts'
import type { WireConnection } from '../wire.ts'

/** Identifies a member in requests. */
export interface Membership {
  readonly memberId: string
  readonly instanceId: string | null
  /** The generation id, or the member epoch. */
  readonly generation: number
  /** The lowest OffsetCommit and OffsetFetch version that this member may use. */
  readonly minVersion: number
}

/** The first OffsetFetch versions that support multiple groups and member IDs, respectively. */
const SEVERAL_SINCE = 8
const MEMBER_SINCE = 9

/** Which committed offsets to fetch. */
export interface OffsetQuery {
  readonly connection: WireConnection
  readonly group: string
  /** The client's group membership, or null if it is not a member. */
  readonly as: Membership | null
  readonly partitions: readonly TopicPartition[]
}

/** The committed offset of a partition; -1 if there is none. */
export interface Committed {
  readonly offset: number
  /** The leader epoch of the batch before the offset, or -1 if the OffsetFetch version has no epochs. */
  readonly leaderEpoch: number
}

/** Fetches committed offsets. Returns them in the order of the partitions, or null if there is no result. */
export function fetchCommitted(
  { nowUs }: SimClient,
  { connection, group, as, partitions }: OffsetQuery,
  done: (committed: readonly Committed[] | null, invokedUs: number) => void,
): void {
  const version = connection.version(OffsetFetchApi, as?.minVersion)
  const topics = [...new Set(partitions.map(({ topic }) => topic))].map((name) => ({
    name,
    topicId: ZERO_UUID,
    partitionIndexes: partitions.filter(({ topic }) => topic === name).map(({ partition }) => partition),
  }))
  const sendsMemberId = as !== null && as.minVersion >= MEMBER_SINCE
  const asked = {
    groupId: group,
    memberId: sendsMemberId ? as.memberId : null,
    memberEpoch: sendsMemberId ? as.generation : -1,
    topics,
  }
  const request: OffsetFetchRequest =
    version >= SEVERAL_SINCE
      ? { groupId: '', topics: [], groups: [asked], requireStable: false }
      : { groupId: group, topics, groups: [], requireStable: false }
  connection.request(OffsetFetchApi, version, request, (response) =>
    done(response === null ? null : parseCommitted(response, partitions), nowUs),
  )
}

function parseCommitted(
  response: OffsetFetchResponse,
  partitions: readonly TopicPartition[],
): readonly Committed[] | null {
  const { errorCode, topics } = response.groups[0] ?? response
  if (errorCode !== ErrorCode.NONE) return null
  const found = partitions.map(({ topic, partition }) =>
    topics.find(({ name }) => name === topic)?.partitions.find(({ partitionIndex }) => partitionIndex === partition),
  )
  if (found.some((entry) => entry === undefined || entry.errorCode !== ErrorCode.NONE)) return null
  return found.map((entry) => ({
    offset: entry?.committedOffset ?? -1,
    leaderEpoch: entry?.committedLeaderEpoch ?? -1,
  }))
}
