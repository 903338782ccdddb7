import { ErrorCode, ZERO_UUID } from '@millrace/base'
import { OffsetFetchApi, type OffsetFetchRequest, type OffsetFetchResponse } from '@millrace/protocol'
import type { Place } from '@millrace/history-checker'
import type { SimClient } from '../client.ts'
import type { WireConnection } from '../wire.ts'
import type { Membership } from './holdings.ts'

/** The first versions with several groups, and with member ids. */
const SEVERAL_SINCE = 8
const MEMBER_SINCE = 9

/** Which committed offsets to fetch. */
export interface CommittedQuestion {
  readonly connection: WireConnection
  readonly group: string
  /** Null if the client is not a member. */
  readonly as: Membership | null
  readonly places: readonly Place[]
}

/** The committed offset of a partition; -1 if there is none. */
export interface Committed {
  readonly offset: number
  /** The leader epoch of the batch before the offset; -1 if the version does not have it. */
  readonly leaderEpoch: number
}

/** Fetches committed offsets. Returns them in the order of the partitions, or null if there is no result. */
export function askCommitted(
  { nowUs }: SimClient,
  { connection, group, as, places }: CommittedQuestion,
  done: (committed: readonly Committed[] | null, invokedUs: number) => void,
): void {
  const version = connection.version(OffsetFetchApi, as?.minVersion)
  const topics = [...new Set(places.map(({ topic }) => topic))].map((name) => ({
    name,
    topicId: ZERO_UUID,
    partitionIndexes: places.filter(({ topic }) => topic === name).map(({ partition }) => partition),
  }))
  const proven = as !== null && as.minVersion >= MEMBER_SINCE
  const asked = {
    groupId: group,
    memberId: proven ? as.memberId : null,
    memberEpoch: proven ? as.generation : -1,
    topics,
  }
  const request: OffsetFetchRequest =
    version >= SEVERAL_SINCE
      ? { groupId: '', topics: [], groups: [asked], requireStable: false }
      : { groupId: group, topics, groups: [], requireStable: false }
  connection.ask(OffsetFetchApi, version, request, (response) =>
    done(response === null ? null : committedOf(response, places), nowUs),
  )
}

function committedOf(response: OffsetFetchResponse, places: readonly Place[]): readonly Committed[] | null {
  const { errorCode, topics } = response.groups[0] ?? response
  if (errorCode !== ErrorCode.NONE) return null
  const found = places.map(({ topic, partition }) =>
    topics.find(({ name }) => name === topic)?.partitions.find(({ partitionIndex }) => partitionIndex === partition),
  )
  if (found.some((one) => one === undefined || one.errorCode !== ErrorCode.NONE)) return null
  return found.map((one) => ({ offset: one?.committedOffset ?? -1, leaderEpoch: one?.committedLeaderEpoch ?? -1 }))
}
