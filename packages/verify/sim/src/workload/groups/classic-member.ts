import { ErrorCode } from '@millrace/base'
import {
  HeartbeatApi,
  JoinGroupApi,
  type JoinGroupResponse,
  LeaveGroupApi,
  SyncGroupApi,
  type SyncGroupResponse,
} from '@millrace/protocol'
import type { TopicPartition } from '@millrace/history-checker'
import type { SimClient } from '../client.ts'
import type { WireConnection } from '../wire.ts'
import type { Membership } from './committed.ts'
import { Member, type MemberSpec } from './member.ts'
import { assign, decodeAssignment, decodeSubscription, encodeAssignment, encodeSubscription } from './subscription.ts'

const PROTOCOL_TYPE = 'consumer'
const HEARTBEAT_US = 500_000
const RETRY_US = 100_000
/** The lowest API versions that static members use. JoinGroup v9 adds `skipAssignment`. */
const STATIC_JOIN = 9
const STATIC_COMMIT = 7
const STATIC_OTHERS = 3
/** The first version of OffsetCommit with leader epochs. OffsetFetch has them from the same version on. */
const EPOCHS_SINCE = 6
/** The first version of LeaveGroup with several members. */
const SEVERAL_LEAVE = 3

/** A member of a group with the classic protocol. It revokes all its partitions in every rebalance. */
export class ClassicMember extends Member {
  private memberId = ''
  private generation = -1
  private phase: 'out' | 'joined' | 'in' = 'out'
  /** The assignment that the group leader sends with SyncGroup; empty in other members. */
  private assignments: { memberId: string; assignment: Uint8Array }[] = []
  private protocol = ''
  /** The members' subscribed topics and their partition count. Only the group leader tracks these. */
  private led: readonly string[] = []
  private divided = 0
  private heartbeatDueUs = 0
  private readonly sessionMs: number
  private readonly rebalanceMs: number
  private readonly protocols: readonly string[]

  constructor(client: SimClient, shape: MemberSpec) {
    super(client, shape)
    this.sessionMs = client.draw.pick([2_000, 4_000])
    this.rebalanceMs = client.draw.pick([2_000, 5_000])
    // Give all members the same preferred assignor. As in Kafka, a restarted coordinator remembers only the assignor
    // that the group chose, and not each member's full list.
    const common = shape.group.endsWith('1') ? 'range' : 'roundrobin'
    this.protocols = client.draw.pick([[common], [common, common === 'range' ? 'roundrobin' : 'range']])
  }

  protected get membership(): Membership {
    const { memberId, generation, shape } = this
    const { instanceId } = shape
    return { memberId, instanceId, generation, minVersion: instanceId === null ? EPOCHS_SINCE : STATIC_COMMIT }
  }

  protected step(connection: WireConnection): void {
    const { nowUs } = this.client
    if (this.phase === 'out') return this.join(connection)
    if (this.phase === 'joined') return this.sync(connection)
    if (this.wasPaused()) return this.commit(connection, () => {})
    if (this.leaves()) return this.leave(connection)
    if (this.changes() || this.hasMore()) return this.rejoin(connection)
    if (nowUs >= this.heartbeatDueUs) return this.heartbeat(connection)
    if (nowUs >= this.commitDueUs) this.commit(connection, () => {})
  }

  private join(connection: WireConnection): void {
    const { shape, memberId, sessionMs, rebalanceMs } = this
    const request = {
      groupId: shape.group,
      sessionTimeoutMs: sessionMs,
      rebalanceTimeoutMs: rebalanceMs,
      memberId,
      groupInstanceId: shape.instanceId,
      protocolType: PROTOCOL_TYPE,
      protocols: this.protocols.map((name) => ({ name, metadata: encodeSubscription(this.subscription) })),
      reason: null,
    }
    const min = shape.instanceId === null ? 0 : STATIC_JOIN
    this.request(
      connection,
      JoinGroupApi,
      min,
      request,
      (response) => this.onJoinResponse(response),
      (rebalanceMs + 3_000) * 1000,
    )
  }

  private onJoinResponse(response: JoinGroupResponse): void {
    const { errorCode, memberId, generationId, leader, members, protocolName } = response
    if (errorCode === ErrorCode.MEMBER_ID_REQUIRED) this.memberId = memberId
    else if (errorCode !== ErrorCode.NONE) this.handleError(errorCode)
    else {
      this.memberId = memberId
      this.generation = generationId
      this.protocol = protocolName ?? ''
      this.phase = 'joined'
      this.led = []
      this.assignments = leader === memberId ? this.computeAssignments(members) : []
      if (!response.skipAssignment) return
      // The coordinator keeps the assignment from before this member restarted, so send no new one. The partition count
      // of that assignment is unknown (-1).
      this.assignments = []
      this.divided = -1
    }
  }

  private computeAssignments(members: JoinGroupResponse['members']): { memberId: string; assignment: Uint8Array }[] {
    const subscribers = members.map(({ memberId, metadata }) => ({ memberId, topics: decodeSubscription(metadata) }))
    this.led = [...new Set(subscribers.flatMap(({ topics }) => topics))]
    this.divided = this.partitionsOf(this.led).length
    const partitions = this.partitionsOf(this.led).toSorted((a, b) =>
      a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1,
    )
    const assigned = assign(this.protocol, subscribers, partitions)
    return [...assigned].map(([memberId, own]) => ({ memberId, assignment: encodeAssignment(own) }))
  }

  private partitionsOf(topics: readonly string[]): readonly TopicPartition[] {
    return this.client.view.partitions.filter(({ topic }) => topics.includes(topic))
  }

  /** Whether a topic has gained partitions since the last assignment, so that the leader must start a rebalance. */
  private hasMore(): boolean {
    return this.led.length > 0 && this.partitionsOf(this.led).length !== this.divided
  }

  private sync(connection: WireConnection): void {
    const { shape, memberId, generation, assignments, protocol } = this
    const request = {
      groupId: shape.group,
      generationId: generation,
      memberId,
      groupInstanceId: shape.instanceId,
      protocolType: PROTOCOL_TYPE,
      protocolName: protocol,
      assignments,
    }
    const sentUs = this.client.nowUs
    const done = (response: SyncGroupResponse): void => this.onSyncResponse(response, { connection, askedUs: sentUs })
    this.request(connection, SyncGroupApi, this.minVersion, request, done, this.rebalanceMs * 1000)
  }

  private get minVersion(): number {
    return this.shape.instanceId === null ? 0 : STATIC_OTHERS
  }

  private onSyncResponse(
    { errorCode, assignment }: SyncGroupResponse,
    over: { connection: WireConnection; askedUs: number },
  ): void {
    if (errorCode !== ErrorCode.NONE) return this.handleError(errorCode)
    const partitions = decodeAssignment(assignment)
    const { view } = this.client
    // If an assigned partition is not in the client's metadata yet, refresh the metadata and fetch the assignment
    // again.
    if (partitions.some(({ topic, partition }) => view.find(topic, partition) === null)) {
      view.invalidate()
      return this.rest(RETRY_US)
    }
    this.phase = 'in'
    this.heartbeatDueUs = this.client.nowUs + HEARTBEAT_US
    this.commitDueUs = this.client.nowUs + this.intervals.commitUs
    this.begin()
    this.ownedPartitions.take(partitions, over, this.membership, (taken) => {
      this.end()
      if (!taken) this.lose()
    })
  }

  private heartbeat(connection: WireConnection): void {
    const { shape, memberId, generation } = this
    this.heartbeatDueUs = this.client.nowUs + HEARTBEAT_US
    const request = { groupId: shape.group, generationId: generation, memberId, groupInstanceId: shape.instanceId }
    const sentUs = this.client.nowUs
    this.request(connection, HeartbeatApi, this.minVersion, request, ({ errorCode }) => {
      this.checkSession(connection, errorCode)
      // As in Kafka, a coordinator that is still loading accepts every heartbeat. An accepted heartbeat therefore
      // confirms the session only if the coordinator is known to have finished loading.
      const isServed = this.ownedPartitions.servedBy === connection
      if (errorCode === ErrorCode.NONE && isServed) this.onHeartbeatAccepted(connection, sentUs)
      if (errorCode === ErrorCode.REBALANCE_IN_PROGRESS) this.rejoin(connection)
      else if (errorCode !== ErrorCode.NONE) this.handleError(errorCode)
    })
  }

  /** Commits, revokes all partitions, and joins again. */
  private rejoin(connection: WireConnection): void {
    this.commit(connection, () => this.lose())
  }

  private leave(connection: WireConnection): void {
    const { shape, memberId } = this
    this.commit(connection, () => {
      this.lose()
      this.rest(this.client.draw.between(100_000, 3_000_000))
      // A static member does not send LeaveGroup.
      if (shape.instanceId !== null || memberId === '') return
      const version = connection.version(LeaveGroupApi)
      const request =
        version >= SEVERAL_LEAVE
          ? {
              groupId: shape.group,
              memberId: '',
              members: [{ memberId, groupInstanceId: null, reason: 'the plan makes the member leave' }],
            }
          : { groupId: shape.group, memberId, members: [] }
      this.memberId = ''
      this.request(connection, LeaveGroupApi, 0, request, () => {})
    })
  }

  protected handleError(error: number): void {
    switch (error) {
      case ErrorCode.UNKNOWN_MEMBER_ID:
      case ErrorCode.FENCED_INSTANCE_ID:
        this.memberId = ''
        return this.lose()
      case ErrorCode.ILLEGAL_GENERATION:
      case ErrorCode.REBALANCE_IN_PROGRESS:
        return this.lose()
      case ErrorCode.NOT_COORDINATOR:
      case ErrorCode.COORDINATOR_NOT_AVAILABLE:
        this.coordinator.invalidate()
        return this.rest(RETRY_US)
      default:
        return this.rest(RETRY_US)
    }
  }

  private lose(): void {
    this.ownedPartitions.drop(() => true)
    this.phase = 'out'
  }
}
