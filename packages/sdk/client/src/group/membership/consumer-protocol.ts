import { ErrorCode, timerMs } from '@millrace/base'
import {
  ConsumerGroupHeartbeatApi,
  type ConsumerGroupHeartbeatRequest,
  type ConsumerGroupHeartbeatResponse,
} from '@millrace/protocol'
import { checkResponse } from '../../cluster/check-response.ts'
import { reactionTo } from '../../error-reactions.ts'
import { byTopic, flattenPartitions, type TopicPartition } from '../../records/topic-partition.ts'
import type { GroupSettings } from '../options.ts'
import {
  responseTimeoutMs,
  type MemberIdentity,
  type Membership,
  type MembershipDeps,
  leaveWithTimeout,
} from './membership.ts'
import { withTopicNames } from './subscribed-topics.ts'
import { retriesMembership } from './join-retries.ts'
import { WakeUp } from './wake-up.ts'

/** Special member epochs. */
const JOIN = 0
const LEAVE = -1
const LEAVE_STATIC = -2
/**
 * A KIP-848 coordinator does not report its session timeout. The client assumes this value or three heartbeat
 * intervals, whichever is longer.
 */
const MIN_SESSION_MS = 6_000
/** The heartbeat interval until the first response reports the real one. */
const FIRST_INTERVAL_MS = 1_000

type AssignedById = readonly { readonly topicId: string; readonly partitions: readonly number[] }[]

/** A member of a group in which the coordinator assigns the partitions (KIP-848). It uses only heartbeat requests. */
export class ConsumerProtocolMember implements Membership {
  private readonly deps: MembershipDeps
  private readonly settings: GroupSettings
  private memberId: string
  private readonly wakeUp: WakeUp
  private epoch = JOIN
  /**
   * Whether the group has ever accepted this member. Until then, an error is probably a misconfiguration, and stops the
   * consumer.
   */
  private hasJoined = false
  private topics: readonly string[]
  /** The content of the last heartbeat, as a string. */
  private lastSent = { topics: '', owned: '' }
  private hasResponse = false
  /** The number of join requests that may have succeeded although no response confirmed them. */
  private unconfirmedJoins = 0
  /** The code of the last warning about why this member cannot join. */
  private warned = ''
  /**
   * An assignment that could not be fully applied, because this client does not know one of its topic IDs yet. The
   * assignment is kept because the coordinator sends it only once.
   */
  private unresolved: AssignedById | null = null
  /** The IDs of the topics that were assigned to this member, including topics that have since been deleted. */
  private readonly topicIds = new Map<string, string>()
  /** Set while the member is giving up its ID. */
  private onIdReleased: (() => void) | null = null
  private loop: Promise<void> = Promise.resolve()
  private leaveReason: string | null = null

  constructor(deps: MembershipDeps, settings: GroupSettings, topics: readonly string[]) {
    this.deps = deps
    this.memberId = deps.cluster.world.uuid()
    this.wakeUp = new WakeUp(deps.cluster.world)
    this.settings = settings
    this.topics = topics
  }

  get identity(): MemberIdentity {
    return { memberId: this.memberId, epoch: this.epoch }
  }

  start(): void {
    this.loop = this.run()
  }

  subscribe(topics: readonly string[]): void {
    this.topics = topics
    this.wakeUp.wake()
  }

  /**
   * Triggers an immediate heartbeat to report which partitions this member now owns. The coordinator waits for that
   * report before it reassigns revoked partitions.
   */
  onReconcileStep(): void {
    this.wakeUp.wake()
  }

  fenced(): void {
    this.deps.reconciler.loseAll()
    this.epoch = JOIN
    this.unresolved = null
    this.wakeUp.wake()
  }

  replaceIdentity(done: () => void): void {
    this.onIdReleased = done
    this.deps.reconciler.setTarget([])
  }

  leave(reason: string | null): Promise<void> {
    this.leaveReason = reason
    return leaveWithTimeout(this.deps.cluster, async (signal) => {
      await this.loop
      if (this.epoch === JOIN && this.unconfirmedJoins === 0) return
      await this.sendLeave(signal)
    })
  }

  private async sendLeave(signal: AbortSignal): Promise<void> {
    await this.sendHeartbeat(this.settings.instanceId === null ? LEAVE : LEAVE_STATIC, signal)
  }

  private async releaseId(): Promise<void> {
    await this.sendLeave(this.deps.signal)
    this.memberId = this.deps.cluster.world.uuid()
    this.fenced()
    this.onIdReleased?.()
    this.onIdReleased = null
  }

  private async run(): Promise<void> {
    const { signal, reconciler } = this.deps
    while (!signal.aborted) {
      let intervalMs = FIRST_INTERVAL_MS
      try {
        if (this.onIdReleased !== null && reconciler.owned.length === 0) await this.releaseId()
        intervalMs = await this.heartbeat()
      } catch (error) {
        const mayRetry = retriesMembership(
          this.deps.cluster,
          { group: this.settings.group, hasJoined: this.hasJoined },
          error,
        )
        if (!mayRetry && !signal.aborted)
          return reconciler.fail(await withTopicNames(this.deps.cluster, this.topics, error as Error))
      }
      await this.wakeUp.wait(intervalMs, signal)
    }
  }

  /** Sends a heartbeat, and resolves with the delay until the next one. */
  private async heartbeat(): Promise<number> {
    const sentMs = this.deps.session.now()
    const { epoch } = this
    const response = await this.sendHeartbeat(epoch, this.deps.signal)
    // Ignore the response if the epoch changed while the heartbeat was in flight. This happens when a rejected commit
    // shows that the group has removed this member.
    if (this.epoch !== epoch) return 0
    const { errorCode, memberEpoch, heartbeatIntervalMs, assignment } = response
    if (errorCode === ErrorCode.UNRELEASED_INSTANCE_ID) return this.waitForInstanceId()
    if (errorCode === ErrorCode.GROUP_ID_NOT_FOUND && epoch === JOIN) return this.waitForGroup(response)
    if (reactionTo(errorCode) === 'join') {
      this.fenced()
      return 0
    }
    checkResponse(response, `group ${this.settings.group}`)
    this.epoch = memberEpoch
    this.hasJoined = true
    const shortestMs = Math.min(MIN_SESSION_MS, this.settings.sessionTimeoutMs)
    this.deps.session.confirmed(sentMs, Math.max(shortestMs, 3 * heartbeatIntervalMs))
    // Every assignment is acknowledged, even if it only revokes partitions that this member has never reported.
    if (assignment !== null) this.lastSent.owned = ''
    this.unresolved = assignment?.topicPartitions ?? this.unresolved
    if (this.unresolved !== null) await this.applyAssignment(this.unresolved)
    return this.unresolved === null ? heartbeatIntervalMs : Math.min(FIRST_INTERVAL_MS, heartbeatIntervalMs)
  }

  /**
   * Waits for another member to release the instance ID. If that member was killed, its session expires soon. If it is
   * still running, the wait lasts until it stops.
   */
  private waitForInstanceId(): number {
    const problem = `another member with the instanceId "${this.settings.instanceId}" has not left. This consumer gets no partitions until that one leaves or its session expires. Give each running consumer its own instanceId.`
    return this.waitWithWarning('MILLRACE_INSTANCE_ID_IN_USE', problem)
  }

  /** Waits for the members of a classic group to leave, if the coordinator cannot convert the group to KIP-848. */
  private waitForGroup({ errorMessage }: ConsumerGroupHeartbeatResponse): number {
    const problem = `it does not currently accept members with the KIP-848 protocol (${errorMessage ?? 'it is of another type'}). This consumer gets no partitions until the other members have left. Use protocol: 'classic', or another group.`
    return this.waitWithWarning('MILLRACE_GROUP_REFUSES', problem)
  }

  /** Returns the time until the next attempt to join. */
  private waitWithWarning(code: string, problem: string): number {
    if (this.warned !== code) this.deps.cluster.world.warn(code, `group ${this.settings.group}: ${problem}`)
    this.warned = code
    return FIRST_INTERVAL_MS
  }

  private async sendHeartbeat(epoch: number, signal: AbortSignal): Promise<ConsumerGroupHeartbeatResponse> {
    const request = (version: number): ConsumerGroupHeartbeatRequest => this.request(epoch, version)
    const sent = (pending: Promise<ConsumerGroupHeartbeatResponse>): void => {
      if (epoch === JOIN) void this.joining(pending)
    }
    const options = { timeoutMs: responseTimeoutMs(this.deps.cluster), signal, sent }
    const response = await this.deps.coordinators.send(this.settings.group, ConsumerGroupHeartbeatApi, request, options)
    this.unconfirmedJoins = 0
    this.hasResponse = response.errorCode === ErrorCode.NONE
    return response
  }

  private async joining(pending: Promise<ConsumerGroupHeartbeatResponse>): Promise<void> {
    this.unconfirmedJoins++
    const errorCode = await pending.then((response) => response.errorCode).catch(() => null)
    // Only these errors prove that the join failed. Other errors can occur after the new member was persisted.
    if (errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS || errorCode === ErrorCode.GROUP_MAX_SIZE_REACHED)
      this.unconfirmedJoins--
  }

  /**
   * Builds a heartbeat request, normally with only the fields that have changed. If the previous response was lost, all
   * fields are included, because only a full request makes the coordinator resend the assignment.
   */
  private request(epoch: number, version: number): ConsumerGroupHeartbeatRequest {
    const { group: groupId, instanceId, rebalanceTimeoutMs } = this.settings
    // The coordinator reassigns a revoked partition as soon as it is not listed, so list those yet to be started, too.
    const { claimed: owned } = this.deps.reconciler
    const current = { topics: JSON.stringify(this.topics), owned: JSON.stringify(this.byId(owned)) }
    const isFullRequest = epoch === JOIN || (epoch > JOIN && !this.hasResponse)
    const before = isFullRequest ? null : epoch < JOIN ? current : this.lastSent
    this.lastSent = current
    this.hasResponse = false
    return {
      groupId,
      memberId: this.memberId,
      memberEpoch: epoch,
      instanceId,
      rackId: null,
      rebalanceTimeoutMs: isFullRequest ? timerMs(rebalanceTimeoutMs) : -1,
      subscribedTopicNames: before?.topics === current.topics ? null : [...this.topics],
      // Clear the pattern. Apache Kafka would otherwise keep the pattern of the previous client with this instance ID.
      subscribedTopicRegex: epoch === JOIN && instanceId !== null && version >= 1 ? '' : null,
      serverAssignor: null,
      reason: epoch < JOIN ? this.leaveReason : null,
      topicPartitions: before?.owned === current.owned ? null : this.byId(owned),
    }
  }

  private byId(partitions: readonly TopicPartition[]): { topicId: string; partitions: number[] }[] {
    return byTopic(partitions).map(([topic, own]) => ({
      topicId: this.topicIds.get(topic) as string,
      partitions: own.map(({ partition }) => partition),
    }))
  }

  /**
   * Applies an assignment, which identifies topics by ID. If this client does not know a new or recreated topic yet,
   * that topic's partitions are added later, and the rest start now.
   */
  private async applyAssignment(assigned: AssignedById): Promise<void> {
    const { cluster, reconciler } = this.deps
    let names = this.namesById()
    if (assigned.some(({ topicId }) => !names.has(topicId))) {
      // Use `update` rather than `refresh`, so that one denied topic does not keep the other topics from starting.
      await cluster.update(this.topics)
      if (this.epoch === JOIN) return
      names = this.namesById()
    }
    if (this.onIdReleased !== null) return
    const known = assigned.flatMap(({ topicId, partitions }) => {
      const topic = names.get(topicId)
      return topic === undefined ? [] : [{ topic, topicId, partitions }]
    })
    for (const { topic, topicId } of known) this.topicIds.set(topic, topicId)
    reconciler.setTarget(flattenPartitions(known))
    this.unresolved = known.length < assigned.length ? assigned : null
  }

  /** Maps topic IDs to names, including topics that are temporarily unknown to a broker. */
  private namesById(): ReadonlyMap<string, string> {
    const { cluster } = this.deps
    const present = this.topics.map((topic) => [cluster.cachedTopic(topic)?.topicId ?? '', topic] as const)
    return new Map([...Array.from(this.topicIds, ([topic, topicId]) => [topicId, topic] as const), ...present])
  }
}
