import { type Address, ErrorCode, OFFSETS_TOPIC, ZERO_UUID } from '@millrace/base'
import { type Api, OffsetCommitApi } from '@millrace/protocol'
import type { TopicPartition } from '@millrace/history-checker'
import type { Role, SimClient } from '../client.ts'
import type { WireConnection } from '../wire.ts'
import { Coordinator } from './coordinator.ts'
import { OwnedPartitions } from './owned-partitions.ts'
import type { Membership } from './committed.ts'

const STEP_US = 100_000
const S = 1_000_000
/** A member that was paused for this long commits its offsets before it sends a heartbeat. */
const LATE_US = 1 * S
/** A lower bound on all session and rebalance timeouts in these runs, allowing for a slightly fast clock. */
const SHORTEST_SESSION_US = 1_600_000

/** The versions of OffsetCommit with topic names, and without a retention time. */
const NAMED_COMMIT = [5, 9] as const

/** The intervals between a member's actions, in either group protocol. */
export interface MemberIntervals {
  readonly commitUs: number
  /** The interval between subscription changes. */
  readonly changeUs: number
  /** The time until the member leaves the group. */
  readonly leaveUs: number
}

export interface MemberSpec {
  readonly group: string
  /** The group instance id of a static member; null for others. */
  readonly instanceId: string | null
}

/**
 * The base class for members of both group protocols. A member reads its partitions, and has at most one coordinator
 * request in flight.
 *
 * A member waits until its metadata lists all brokers. Its first request creates the offsets topic, which would get too
 * few replicas if some brokers were still missing.
 */
export abstract class Member implements Role {
  protected readonly client: SimClient
  protected readonly shape: MemberSpec
  protected readonly coordinator: Coordinator
  protected readonly ownedPartitions: OwnedPartitions
  protected readonly intervals: MemberIntervals
  protected topics: readonly string[] = []
  private inFlight = false
  private isGroupPersisted = false
  private dueUs = 0
  protected commitDueUs = 0
  private changeDueUs: number
  private leaveDueUs: number
  private tickedUs = 0
  private late = false
  /**
   * Whether the member has ever left the group. If so, the old leave request may arrive late and remove the member
   * after it has rejoined.
   */
  private hasLeft = false
  /** The last heartbeat that the coordinator accepted. */
  private accepted: { readonly to: Address; readonly askedUs: number } | null = null

  constructor(client: SimClient, shape: MemberSpec) {
    const { draw } = client
    this.client = client
    this.shape = shape
    this.coordinator = new Coordinator(client, shape.group)
    this.ownedPartitions = new OwnedPartitions(client, shape.group)
    this.intervals = {
      commitUs: draw.pick([200_000, 1 * S]),
      changeUs: draw.pick([0, 0, 10]) * S,
      leaveUs: draw.pick([0, 0, 15]) * S,
    }
    this.changeDueUs = this.nextAfter(this.intervals.changeUs)
    this.leaveDueUs = this.nextAfter(this.intervals.leaveUs)
    client.after(0, () => this.tick())
  }

  get busy(): boolean {
    return this.inFlight || this.ownedPartitions.consumer.busy
  }

  /** The partitions that the group must read as long as this member belongs to it. */
  get wants(): readonly TopicPartition[] {
    return this.client.view.partitions.filter(({ topic }) => this.topics.includes(topic))
  }

  /**
   * The subscribed topics, including the topics that are repeatedly deleted and recreated. The member never reads the
   * recreated topics. It subscribes to them only to test that the group survives the changes.
   */
  protected get subscription(): readonly string[] {
    return [...this.topics, ...(this.client.context.recurring?.names ?? [])]
  }

  get group(): string {
    return this.shape.group
  }

  wake(): void {
    this.ownedPartitions.consumer.wake()
  }

  private tick(): void {
    const { client } = this
    client.after(STEP_US, () => this.tick())
    const { nowUs, view, context } = client
    if (nowUs - this.tickedUs > LATE_US) this.late = true
    this.tickedUs = nowUs
    if (context.quiet || this.inFlight || nowUs < this.dueUs || view.brokersSeen < context.bootstrap.length) return
    if (this.topics.length === 0) this.subscribe()
    const connection = this.topics.length === 0 ? null : this.coordinator.connection()
    if (connection === null) return
    if (this.isGroupPersisted) this.step(connection)
    else this.persistGroup(connection)
  }

  /**
   * Commits a dummy offset before joining, so that the group is not deleted when it becomes empty. Deletion would reset
   * the generation IDs, which the checks use to order a partition's owners.
   *
   * The commit is rejected if the group already has members. That is harmless, because the first member made the same
   * commit before it joined.
   */
  private persistGroup(connection: WireConnection): void {
    const partitions = [{ partitionIndex: 0, committedOffset: 0, committedLeaderEpoch: -1, committedMetadata: '' }]
    const request = {
      groupId: this.group,
      generationIdOrMemberEpoch: -1,
      memberId: '',
      groupInstanceId: null,
      retentionTimeMs: -1,
      topics: [{ name: OFFSETS_TOPIC, topicId: ZERO_UUID, partitions }],
    }
    this.begin()
    connection.request(OffsetCommitApi, connection.version(OffsetCommitApi, ...NAMED_COMMIT), request, (response) => {
      this.end()
      const error = response?.topics[0]?.partitions[0]?.errorCode
      this.isGroupPersisted = error === ErrorCode.NONE || error === ErrorCode.UNKNOWN_MEMBER_ID
      if (!this.isGroupPersisted) this.coordinator.invalidate()
    })
  }

  /** Takes the next step, which sends at most one request. */
  protected abstract step(connection: WireConnection): void

  protected abstract get membership(): Membership

  protected abstract handleError(error: number): void

  /** Commits the new positions, and calls `then` whether or not the commit succeeds. */
  protected commit(connection: WireConnection, then: () => void): void {
    this.commitDueUs = this.client.nowUs + this.intervals.commitUs
    this.begin()
    this.ownedPartitions.commit(connection, this.membership, (error) => {
      this.end()
      if (error !== null) this.checkSession(connection, error)
      if (error === null) this.coordinator.invalidate()
      else if (error !== ErrorCode.NONE) this.handleError(error)
      then()
    })
  }

  /** Records that the coordinator accepted the heartbeat sent at `sentUs`. */
  protected onHeartbeatAccepted({ address: to }: WireConnection, sentUs: number): void {
    this.accepted = { to, askedUs: sentUs }
  }

  /** Adds an entry to the history if the coordinator removed the member before its session could have expired. */
  protected checkSession({ address }: WireConnection, error: number): void {
    const { client, accepted, group } = this
    this.accepted = error === ErrorCode.NONE ? accepted : null
    if (error !== ErrorCode.UNKNOWN_MEMBER_ID || accepted === null || accepted.to.host !== address.host) return
    const times = { invokedUs: accepted.askedUs, endedUs: client.nowUs }
    if (this.hasLeft || times.endedUs - times.invokedUs >= SHORTEST_SESSION_US) return
    client.context.ended({
      ...times,
      client: client.name,
      kind: 'expelled',
      outcome: 'ok',
      topic: '',
      partition: -1,
      values: [],
      group,
    })
  }

  /** Whether the member was paused since the last call. */
  protected wasPaused(): boolean {
    const { late } = this
    this.late = false
    return late
  }

  /** Chooses a new subscription, which is empty if no topic exists yet. */
  private subscribe(): void {
    const { draw, view, context } = this.client
    const known = context.topics.map(({ name }) => name).filter((name) => view.partitionsOf(name).length > 0)
    const some = draw.chance(60) ? known : draw.subset(known, 60)
    this.topics = some.length > 0 || known.length === 0 ? some : [draw.pick(known)]
  }

  /** Draws a new subscription if a change is due. Returns whether the subscribed topics have changed. */
  protected changes(): boolean {
    if (this.client.nowUs < this.changeDueUs) return false
    this.changeDueUs = this.nextAfter(this.intervals.changeUs)
    const before = this.topics.join()
    this.subscribe()
    return this.topics.join() !== before
  }

  /** Whether it is time to leave. */
  protected leaves(): boolean {
    if (this.client.nowUs < this.leaveDueUs) return false
    this.leaveDueUs = this.nextAfter(this.intervals.leaveUs)
    this.hasLeft = true
    return true
  }

  protected rest(forUs: number): void {
    this.dueUs = this.client.nowUs + forUs
  }

  protected begin(): void {
    this.inFlight = true
  }

  protected end(): void {
    this.inFlight = false
  }

  /** Sends a request, and continues with the response. Without a response the coordinator is looked up again. */
  // oxlint-disable-next-line max-params -- a request, and what becomes of its response.
  protected request<Q, R>(
    connection: WireConnection,
    api: Api<Q, R>,
    minVersion: number,
    request: Q,
    done: (response: R) => void,
    moreUs = 0,
  ): void {
    this.begin()
    const answered = (response: R | null): void => {
      this.end()
      if (response === null) this.coordinator.invalidate()
      else done(response)
    }
    connection.request(api, connection.version(api, minVersion), request, answered, moreUs)
  }

  private nextAfter(meanUs: number): number {
    return meanUs === 0 ? Number.POSITIVE_INFINITY : this.client.nowUs + this.client.draw.around(meanUs)
  }
}
