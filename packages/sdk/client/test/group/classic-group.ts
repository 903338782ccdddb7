import { ErrorCode } from '@millrace/base'
import {
  HeartbeatApi,
  JoinGroupApi,
  LeaveGroupApi,
  OffsetCommitApi,
  OffsetFetchApi,
  SyncGroupApi,
} from '@millrace/protocol'
import type { FakeCluster } from '../fake-cluster.ts'
import { answerOffsets } from './scripted-group.ts'

const MEMBER = 'only'

/**
 * A coordinator for a classic group, on the first broker of a fake cluster. The group has one real member, which is the
 * group leader.
 */
export class ClassicGroup {
  readonly committed = new Map<number, number>()
  /** Fake members that are reported to the leader, with their subscriptions. */
  readonly others = new Map<string, Uint8Array>()
  /** The assignment of each member in the present generation. */
  readonly assigned = new Map<string, Uint8Array>()
  generation = 0
  /** If set, the next heartbeat response tells the member to rejoin. */
  isRebalancing = false
  /** JoinGroup responses are delayed until this promise resolves. */
  joined: Promise<void> = Promise.resolve()

  static on(cluster: FakeCluster): ClassicGroup {
    return new ClassicGroup(cluster)
  }

  private constructor(cluster: FakeCluster) {
    const always = Number.POSITIVE_INFINITY
    cluster.coordinateGroups()
    cluster.script(
      JoinGroupApi,
      async ({ request: { protocols, protocolType } }) => {
        const [{ name: protocolName, metadata } = { name: '', metadata: new Uint8Array() }] = protocols
        const members = [...this.others, [MEMBER, metadata] as const].map(([memberId, subscription]) => {
          return { memberId, groupInstanceId: null, metadata: subscription }
        })
        const generationId = ++this.generation
        this.isRebalancing = false
        await this.joined
        const leader = { leader: MEMBER, memberId: MEMBER, skipAssignment: false, members }
        return { throttleTimeMs: 0, errorCode: 0, generationId, protocolType, protocolName, ...leader }
      },
      always,
    )
    cluster.script(
      SyncGroupApi,
      ({ request: { assignments, protocolType, protocolName } }) => {
        this.assigned.clear()
        for (const { memberId, assignment } of assignments) this.assigned.set(memberId, assignment)
        const assignment = this.assigned.get(MEMBER) ?? new Uint8Array()
        return { throttleTimeMs: 0, errorCode: 0, protocolType, protocolName, assignment }
      },
      always,
    )
    const beat = (generationId: number): number => {
      if (generationId !== this.generation) return ErrorCode.ILLEGAL_GENERATION
      return this.isRebalancing ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE
    }
    cluster.script(
      HeartbeatApi,
      ({ request }) => ({ throttleTimeMs: 0, errorCode: beat(request.generationId) }),
      always,
    )
    cluster.script(LeaveGroupApi, () => ({ throttleTimeMs: 0, errorCode: 0, members: [] }), always)
    cluster.script(
      OffsetFetchApi,
      ({ request }) =>
        answerOffsets(request, (_, partition) => {
          return { committedOffset: this.committed.get(partition) ?? -1, errorCode: ErrorCode.NONE }
        }),
      always,
    )
    cluster.script(
      OffsetCommitApi,
      ({ request: { generationIdOrMemberEpoch, topics } }) => {
        const errorCode = generationIdOrMemberEpoch === this.generation ? ErrorCode.NONE : ErrorCode.ILLEGAL_GENERATION
        const commit = (partitionIndex: number, offset: number): { partitionIndex: number; errorCode: ErrorCode } => {
          if (errorCode === ErrorCode.NONE) this.committed.set(partitionIndex, offset)
          return { partitionIndex, errorCode }
        }
        return {
          throttleTimeMs: 0,
          topics: topics.map(({ partitions, ...topic }) => ({
            ...topic,
            partitions: partitions.map(({ partitionIndex, committedOffset }) =>
              commit(partitionIndex, committedOffset),
            ),
          })),
        }
      },
      always,
    )
  }
}
