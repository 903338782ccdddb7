import { ErrorCode, type Uuid, ZERO_UUID } from '@millrace/base'
import { ConsumerGroupHeartbeatApi, type ConsumerGroupHeartbeatResponse } from '@millrace/protocol'
import type { TopicPartition } from '@millrace/history-checker'
import type { SimClient } from '../client.ts'
import type { WireConnection } from '../wire.ts'
import { RECURRING } from '../recurring/recurring-topics.ts'
import type { Membership } from './committed.ts'
import { Member, type MemberSpec } from './member.ts'

const JOIN = 0
const LEAVE = -1
const REBALANCE_MS = 5_000
const RETRY_US = 100_000
/** The first version of OffsetCommit and OffsetFetch with member epochs. */
const EPOCHS_SINCE = 9

interface TargetTopic {
  readonly topicId: Uuid
  readonly partitions: readonly number[]
}

interface HeartbeatContext {
  readonly connection: WireConnection
  readonly askedUs: number
}

/** A member of a group with the consumer protocol (KIP-848). It must revoke partitions before it gets new ones. */
export class ConsumerMember extends Member {
  private memberId: string
  private epoch = JOIN
  private heartbeatDueUs = 0
  /** The target assignment from the coordinator, or null if none has arrived since the member joined. */
  private target: readonly TargetTopic[] | null = null
  /** Whether the next heartbeat must contain the partitions and the subscription of the member. */
  private news = true
  private readonly assignor: string | null

  constructor(client: SimClient, shape: MemberSpec) {
    super(client, shape)
    const { draw } = client
    client.view.wantIds()
    this.memberId = `${client.name}-${draw.between(0, 1_000_000)}`
    this.assignor = draw.pick([null, 'uniform', 'range'])
  }

  protected get membership(): Membership {
    return { memberId: this.memberId, instanceId: null, generation: this.epoch, minVersion: EPOCHS_SINCE }
  }

  protected step(connection: WireConnection): void {
    const { nowUs } = this.client
    if (this.wasPaused() && this.epoch > 0) return this.commit(connection, () => {})
    if (this.epoch > 0 && this.leaves()) return this.leave(connection)
    if (this.epoch > 0 && this.changes()) this.news = true
    if (nowUs >= this.heartbeatDueUs || this.news) return this.heartbeat(connection, this.epoch)
    if (nowUs >= this.commitDueUs) this.commit(connection, () => {})
  }

  private heartbeat(connection: WireConnection, memberEpoch: number): void {
    const { shape, memberId, news } = this
    const joins = memberEpoch === JOIN
    const all = joins || news
    const request = {
      groupId: shape.group,
      memberId,
      memberEpoch,
      instanceId: null,
      rackId: null,
      rebalanceTimeoutMs: all ? REBALANCE_MS : -1,
      subscribedTopicNames: all ? this.subscription : null,
      subscribedTopicRegex: null,
      reason: null,
      serverAssignor: all ? this.assignor : null,
      topicPartitions: joins ? [] : all ? this.owned() : null,
    }
    this.news = false
    const sent = { connection, askedUs: this.client.nowUs }
    this.begin()
    connection.request(
      ConsumerGroupHeartbeatApi,
      connection.version(ConsumerGroupHeartbeatApi),
      request,
      (response: ConsumerGroupHeartbeatResponse | null) => {
        this.end()
        if (memberEpoch === LEAVE) return
        if (response !== null) return this.handleResponse(response, sent)
        this.coordinator.invalidate()
        this.news = true
      },
    )
  }

  private owned(): readonly TargetTopic[] {
    const { view } = this.client
    const { partitions } = this.ownedPartitions
    const read = [...new Set(partitions.map(({ topic }) => topic))].map((topic) => ({
      topicId: view.idOf(topic) ?? ZERO_UUID,
      partitions: partitions
        .filter((topicPartition) => topicPartition.topic === topic)
        .map(({ partition }) => partition),
    }))
    return [...read, ...this.unread]
  }

  /** The assigned partitions of topics that are repeatedly recreated. The member owns them but never reads them. */
  private get unread(): readonly TargetTopic[] {
    const { view } = this.client
    return this.target?.filter(({ topicId }) => view.nameOf(topicId)?.startsWith(RECURRING) === true) ?? []
  }

  private handleResponse(response: ConsumerGroupHeartbeatResponse, sent: HeartbeatContext): void {
    const { errorCode, memberEpoch, heartbeatIntervalMs, assignment } = response
    this.checkSession(sent.connection, errorCode)
    if (errorCode === ErrorCode.NONE && this.partitions() !== null)
      this.onHeartbeatAccepted(sent.connection, sent.askedUs)
    if (errorCode !== ErrorCode.NONE) return this.handleError(errorCode)
    this.heartbeatDueUs = this.client.nowUs + heartbeatIntervalMs * 1000
    this.epoch = memberEpoch
    if (assignment !== null) {
      // The member must acknowledge every assignment change, even for partitions that it does not read.
      if (JSON.stringify(assignment.topicPartitions) !== JSON.stringify(this.target)) this.news = true
      this.target = assignment.topicPartitions
    }
    if (this.target !== null && assignment !== null) this.reconcile(sent)
  }

  /**
   * Reconciles the owned partitions with the target assignment. The member first revokes the partitions that it has
   * lost, and reports that to the coordinator. It starts reading newly assigned partitions immediately.
   */
  private reconcile(sent: HeartbeatContext): void {
    const target = this.partitions()
    // If an assigned topic is unknown, refresh the metadata and then send a full heartbeat.
    if (target === null) {
      this.news = true
      this.client.view.invalidate()
      return this.rest(RETRY_US)
    }
    const has = (topicPartition: TopicPartition): boolean =>
      target.some(({ topic, partition }) => topic === topicPartition.topic && partition === topicPartition.partition)
    const fresh = target.filter((topicPartition) => !this.ownedPartitions.holds(topicPartition))
    const keepsAll = this.ownedPartitions.partitions.every(has)
    if (keepsAll && fresh.length === 0) return
    const begin = (): void => {
      this.ownedPartitions.drop((topicPartition) => !has(topicPartition))
      this.news = true
      this.take(fresh, sent)
    }
    if (keepsAll) begin()
    else this.commit(sent.connection, begin)
  }

  private take(fresh: readonly TopicPartition[], sent: HeartbeatContext): void {
    this.begin()
    this.ownedPartitions.take(fresh, sent, this.membership, (taken) => {
      this.end()
      // Rejoin if the committed offsets could not be fetched.
      if (!taken) this.lose()
    })
  }

  /** The target assignment with topic names; null if the client does not know a topic id yet. */
  private partitions(): readonly TopicPartition[] | null {
    const { view } = this.client
    const topicPartitions: TopicPartition[] = []
    for (const { topicId, partitions } of this.target ?? []) {
      const topic = view.nameOf(topicId)
      if (topic === null) return null
      if (topic.startsWith(RECURRING)) continue
      for (const partition of partitions) {
        if (view.find(topic, partition) === null) return null
        topicPartitions.push({ topic, partition })
      }
    }
    return topicPartitions
  }

  private leave(connection: WireConnection): void {
    this.commit(connection, () => {
      this.ownedPartitions.drop(() => true)
      this.heartbeat(connection, LEAVE)
      this.lose()
      this.rest(this.client.draw.between(100_000, 3_000_000))
    })
  }

  protected handleError(error: number): void {
    this.news = true
    this.rest(RETRY_US)
    if (error === ErrorCode.NOT_COORDINATOR || error === ErrorCode.COORDINATOR_NOT_AVAILABLE)
      this.coordinator.invalidate()
    else if (OUT.has(error)) this.lose()
  }

  private lose(): void {
    this.ownedPartitions.drop(() => true)
    this.epoch = JOIN
    this.target = null
    this.news = true
  }
}

/** Errors that mean that the member is no longer in the group under this ID and epoch. */
const OUT: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.FENCED_MEMBER_EPOCH,
  ErrorCode.GROUP_ID_NOT_FOUND,
  ErrorCode.STALE_MEMBER_EPOCH,
])
