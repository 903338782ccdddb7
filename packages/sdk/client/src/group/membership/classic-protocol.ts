import { ErrorCode, partitionKey, timerMs } from '@millrace/base'
import {
  HeartbeatApi,
  JoinGroupApi,
  type JoinGroupResponse,
  LeaveGroupApi,
  type LeaveGroupRequest,
  SyncGroupApi,
  type SyncGroupResponse,
} from '@millrace/protocol'
import { checkResponse, type ErrorFields } from '../../cluster/check-response.ts'
import type { Coordinators } from '../../cluster/coordinators.ts'
import { reactionTo } from '../../error-reactions.ts'
import type { TopicPartition } from '../../records/topic-partition.ts'
import { sleep } from '../../world.ts'
import type { GroupSettings } from '../options.ts'
import type { ReconcileStep } from './assignment-reconciler.ts'
import type { SharedWork } from './assignors.ts'
import { GroupLeader } from './group-leader.ts'
import { isAssignmentOutdated } from './inherited-assignment.ts'
import {
  responseTimeoutMs,
  type MemberIdentity,
  type Membership,
  type MembershipDeps,
  type MembershipEvent,
  leaveWithTimeout,
} from './membership.ts'
import { withTopicNames } from './subscribed-topics.ts'
import { decodeAssignment, encodeSubscription } from './subscription-messages.ts'
import { TopicPartitions } from './topic-partitions.ts'
import { retriesMembership } from './join-retries.ts'
import { WakeUp } from './wake-up.ts'

const NO_GENERATION = -1
const RETRY_MS = 500
const UNANSWERED_COMMIT = 'an offset commit got no response'

export interface ClassicDeps extends MembershipDeps {
  /**
   * Separate connections for the rebalance requests. Such a request waits for the other members, and would block every
   * later request on its connection.
   */
  readonly joinCoordinators: Pick<Coordinators, 'send'>
  /** The resources that the group assigns. Defaults to topic partitions. */
  readonly work?: SharedWork
  /** A member that was removed from the group does not rejoin while this returns false. */
  readonly mayJoin?: () => boolean
  /** Observes membership events. It must not throw. */
  readonly onMembership?: ((event: MembershipEvent) => void) | undefined
}

export type ClassicSettings = Pick<
  GroupSettings,
  'group' | 'assignor' | 'sessionTimeoutMs' | 'rebalanceTimeoutMs' | 'instanceId' | 'heartbeatIntervalMs'
>

/**
 * A member of a classic group. In such a group, the member that was elected leader assigns the partitions. With the
 * cooperative assignor, members keep consuming during a rebalance, and rejoin after they have revoked partitions
 * (KIP-429):
 *
 * 1. A owns partitions 0 and 1, and B joins. A's heartbeat returns REBALANCE_IN_PROGRESS, so A sends JoinGroup, too.
 * 2. The leader assigns 0 to A and nothing to B, because A still owns 1.
 * 3. A finishes and commits its records of 1, and rejoins. The next generation assigns 1 to B.
 */
export class ClassicProtocolMember implements Membership {
  private readonly deps: ClassicDeps
  private readonly settings: ClassicSettings
  private readonly work: SharedWork
  private readonly wakeUp: WakeUp
  /** How long the group keeps a member that sends no heartbeats, even during a rebalance. */
  private readonly sessionMs: number
  private readonly heartbeatMs: number
  private topics: readonly string[]
  private memberId = ''
  /**
   * An ID that this member has given up, but the group still knows. That happens when a new coordinator lacks the last
   * generation. The member must leave under this ID, or the next rebalance waits for its session to expire.
   */
  private formerId = ''
  private generation = NO_GENERATION
  private rejoinNeeded = true
  /** True from the end of a join until the next rebalance begins. */
  private isStable = false
  /**
   * Whether the group has ever accepted this member. Until then, an error is probably a misconfiguration, and stops the
   * consumer.
   */
  private hasJoined = false
  /**
   * The reason for rejoining, which is sent for the broker's log (KIP-800). Null if the coordinator asked the member to
   * rejoin.
   */
  private reason: string | null = null
  /** When a cooperative revocation times out. The group is stable meanwhile, so the coordinator sets no deadline. */
  private revokeByMs: number | null = null
  private readonly leader: GroupLeader
  /** Set while the member is giving up its ID. */
  private onIdReleased: (() => void) | null = null
  private loop: Promise<void> = Promise.resolve()
  /** Settles when the group has responded to the request for a member id. */
  private idRequest: Promise<unknown> = Promise.resolve()

  constructor(deps: ClassicDeps, settings: ClassicSettings, topics: readonly string[]) {
    this.deps = deps
    this.wakeUp = new WakeUp(deps.cluster.world)
    this.work = deps.work ?? new TopicPartitions(deps.cluster)
    this.settings = settings
    this.leader = new GroupLeader(deps.cluster, this.work, settings)
    this.topics = topics
    this.sessionMs = Math.min(settings.sessionTimeoutMs, settings.rebalanceTimeoutMs)
    this.heartbeatMs = Math.min(settings.heartbeatIntervalMs ?? 3_000, this.sessionMs / 3)
  }

  get identity(): MemberIdentity {
    return { memberId: this.memberId, epoch: this.generation }
  }

  start(): void {
    this.loop = this.run()
  }

  subscribe(topics: readonly string[]): void {
    this.topics = topics
    this.requestRejoin('the subscription changed')
  }

  /** Rejoins after a revocation, because revoked partitions can be reassigned only in the next generation. */
  onReconcileStep(step: ReconcileStep): void {
    this.revokeByMs = null
    if (step === 'revoked') this.requestRejoin('the member revoked partitions')
  }

  fenced(): void {
    this.beginRebalance()
    this.deps.reconciler.loseAll()
    this.work.lost()
    this.memberId = ''
    this.generation = NO_GENERATION
    this.requestRejoin('the group no longer knew the member')
  }

  replaceIdentity(done: () => void): void {
    this.onIdReleased = done
    this.requestRejoin(UNANSWERED_COMMIT)
  }

  leave(reason: string | null): Promise<void> {
    return leaveWithTimeout(this.deps.cluster, async (signal) => {
      await this.loop
      await this.idRequest
      await this.sendLeave(reason ?? 'the consumer is closing', signal)
    })
  }

  private async releaseId(): Promise<void> {
    this.deps.reconciler.cancelPendingStarts()
    await this.sendLeave(UNANSWERED_COMMIT, this.deps.signal)
    this.fenced()
    this.reason = UNANSWERED_COMMIT
    this.onIdReleased?.()
    this.onIdReleased = null
  }

  private async releaseFormerId(): Promise<void> {
    await this.sendLeave('the coordinator rejected the generation of the member', this.deps.signal)
    this.formerId = ''
  }

  private async sendLeave(reason: string, signal: AbortSignal): Promise<void> {
    const memberId = this.memberId || this.formerId
    // A static member does not leave, so that it keeps its partitions until its session expires.
    if (memberId === '' || this.settings.instanceId !== null) return
    const { group: groupId } = this.settings
    const members = [{ memberId, groupInstanceId: null, reason }]
    const request = (version: number): LeaveGroupRequest =>
      version < 3 ? { groupId, memberId, members: [] } : { groupId, memberId: '', members }
    await this.deps.coordinators.send(groupId, LeaveGroupApi, request, {
      timeoutMs: responseTimeoutMs(this.deps.cluster),
      signal,
    })
  }

  private requestRejoin(reason: string): void {
    this.reason = reason
    this.rejoinNeeded = true
    this.wakeUp.wake()
  }

  private beginRebalance(): void {
    if (this.isStable) this.notify('rebalancing')
    this.isStable = false
  }

  private notify(type: 'heartbeat' | 'rebalancing'): void {
    this.deps.onMembership?.({ type, memberId: this.memberId, generation: this.generation })
  }

  private async run(): Promise<void> {
    const { signal, reconciler } = this.deps
    while (!signal.aborted) {
      try {
        if (this.formerId !== '') await this.releaseFormerId()
        else if (this.deps.mayJoin?.() === false) await this.stayOut()
        else if (this.onIdReleased !== null && reconciler.owned.length === 0) await this.releaseId()
        else if (this.rejoinNeeded) await this.join()
        else await this.heartbeat()
        if (!this.rejoinNeeded) await this.wakeUp.wait(this.heartbeatMs, signal)
      } catch (error) {
        const mayRetry = retriesMembership(
          this.deps.cluster,
          { group: this.settings.group, hasJoined: this.hasJoined },
          error,
        )
        if (!mayRetry && !signal.aborted)
          return reconciler.fail(await withTopicNames(this.deps.cluster, this.topics, error as Error))
        await this.wakeUp.wait(RETRY_MS, signal)
      }
    }
  }

  private async stayOut(): Promise<void> {
    const { session, signal } = this.deps
    // Treat the session as confirmed while the member stays out of the group. This is safe because the member has no
    // partitions left to lose, and it unblocks any handler that is waiting for the confirmation.
    session.confirmed(session.now(), Number.POSITIVE_INFINITY)
    await this.wakeUp.wait(RETRY_MS, signal)
  }

  private async heartbeat(): Promise<void> {
    const response = await this.sendHeartbeat()
    if (!this.rejoinOnError(response)) this.notify('heartbeat')
    if (reactionTo(response.errorCode) !== 'join') this.deps.session.confirmed(response.sentMs, this.sessionMs)
    if (this.leader.havePartitionsChanged()) this.requestRejoin('the number of partitions of a topic has changed')
    if (this.revokeByMs === null || this.deps.cluster.world.now() < this.revokeByMs) return
    this.revokeByMs = null
    this.deps.reconciler.loseAll()
    this.requestRejoin('the member did not release its partitions within rebalanceTimeoutMs')
  }

  private async sendHeartbeat(): Promise<ErrorFields & { readonly sentMs: number }> {
    const { memberId, generation: generationId } = this
    const { group: groupId, instanceId: groupInstanceId } = this.settings
    const { coordinators, signal, session } = this.deps
    const request = { groupId, generationId, memberId, groupInstanceId }
    const sentMs = session.now()
    const response = await coordinators.send(groupId, HeartbeatApi, request, {
      timeoutMs: responseTimeoutMs(this.deps.cluster),
      signal,
    })
    return { ...response, sentMs }
  }

  /**
   * Sends heartbeats during a join. The member keeps consuming while it waits for the other members, so it must confirm
   * that it is still in the group. Never rejects.
   */
  private async heartbeatUntil(joined: AbortSignal): Promise<void> {
    const { cluster, reconciler, session } = this.deps
    for (;;) {
      await sleep(cluster.world, this.heartbeatMs, joined)
      if (joined.aborted || reconciler.owned.length === 0) return
      const response = await this.sendHeartbeat().catch(() => null)
      if (response?.errorCode === ErrorCode.REBALANCE_IN_PROGRESS) session.confirmed(response.sentMs, this.sessionMs)
    }
  }

  private async join(): Promise<void> {
    this.rejoinNeeded = false
    const { reconciler } = this.deps
    const { assignor } = this.settings
    this.beginRebalance()
    // All assignors except `cooperative-sticky` are eager, so the member first revokes all its partitions.
    // `onReconcileStep` then requests the join again.
    const revokesAll = assignor !== 'cooperative-sticky' || this.onIdReleased !== null
    if (revokesAll && reconciler.owned.length > 0) return reconciler.setTarget([])
    // Give up the assigned partitions that this member has not begun to read. JoinGroup does not list them as owned, so
    // the leader may reassign them immediately.
    reconciler.cancelPendingStarts()
    const mayInherit = this.settings.instanceId !== null && (!this.hasJoined || this.memberId === '')
    const joining = new AbortController()
    void this.heartbeatUntil(joining.signal)
    try {
      const joined = await this.sendJoinGroup()
      if (this.rejoinOnError(joined)) return
      const sentMs = this.deps.session.now()
      const synced = await this.sendSyncGroup(joined)
      if (this.rejoinOnError(synced)) return
      this.reason = null
      const { partitions, userData } = decodeAssignment(synced.assignment)
      this.deps.session.confirmed(sentMs, this.sessionMs)
      this.hasJoined = true
      this.work.assigned(userData)
      this.completeJoin(joined, partitions)
      if (mayInherit && (joined.skipAssignment || joined.leader !== joined.memberId))
        void this.checkInherited(partitions)
    } catch (error) {
      this.rejoinNeeded = true
      throw error
    } finally {
      joining.abort()
    }
  }

  private async checkInherited(assignment: readonly TopicPartition[]): Promise<void> {
    const { generation, topics } = this
    const isOutdated = await isAssignmentOutdated(this.deps, { group: this.settings.group, topics, assignment })
    if (isOutdated && this.isStable && generation === this.generation)
      this.requestRejoin('the assignment from before the restart does not match the topics')
  }

  private completeJoin(
    { leader: leaderId, protocolName }: JoinGroupResponse,
    assignment: readonly TopicPartition[],
  ): void {
    const { memberId, generation } = this
    // Ignore topics that this member does not subscribe to. KafkaJS assignors distribute the leader's topics to all
    // members, and a static member can be assigned the topics that it read before its restart.
    const subscribed = new Set(this.topics)
    const kept = new Set(assignment.map(partitionKey))
    if (this.deps.work === undefined && this.deps.reconciler.owned.some((owned) => !kept.has(partitionKey(owned))))
      this.revokeByMs ??= this.deps.cluster.world.now() + this.settings.rebalanceTimeoutMs
    this.isStable = true
    this.deps.reconciler.setTarget(assignment.filter(({ topic }) => subscribed.has(topic)))
    this.deps.onMembership?.({
      type: 'joined',
      memberId,
      generation,
      leaderId,
      assignor: protocolName ?? '',
      assignment,
    })
  }

  /** Rejoins and returns true if the response's error requires a rejoin. Throws for any other error. */
  private rejoinOnError(response: ErrorFields): boolean {
    const { errorCode } = response
    if (errorCode === ErrorCode.ILLEGAL_GENERATION) this.formerId = this.memberId
    if (reactionTo(errorCode) === 'join') this.fenced()
    else if (REJOIN_ERRORS.has(errorCode)) this.rejoinNeeded = true
    else checkResponse(response, `group ${this.settings.group}`)
    return errorCode !== ErrorCode.NONE
  }

  private sendJoinGroup(): Promise<JoinGroupResponse> {
    const { group: groupId, assignor, sessionTimeoutMs, rebalanceTimeoutMs, instanceId } = this.settings
    const metadata = encodeSubscription({
      topics: this.topics,
      owned: this.deps.reconciler.owned,
      generation: this.generation,
      userData: this.work.memberData(),
    })
    const request = {
      groupId,
      sessionTimeoutMs: timerMs(sessionTimeoutMs),
      rebalanceTimeoutMs: timerMs(rebalanceTimeoutMs),
      memberId: this.memberId,
      groupInstanceId: instanceId,
      protocolType: this.work.protocolType,
      protocols:
        typeof assignor === 'string'
          ? [{ name: assignor, metadata }]
          : assignor.map((custom) => ({ name: custom.name, metadata: custom.metadata?.(this.topics) ?? metadata })),
      reason: this.reason,
    }
    const { coordinators, joinCoordinators, signal } = this.deps
    const options = { timeoutMs: rebalanceTimeoutMs + responseTimeoutMs(this.deps.cluster), signal }
    const isNew = this.memberId === '' && instanceId === null
    if (!isNew) return joinCoordinators.send(groupId, JoinGroupApi, request, options)
    // Remember the new member ID even if the consumer closes before the response arrives. Without the ID, the member
    // could not send LeaveGroup, and the group would keep waiting for this member.
    const sent = (response: Promise<JoinGroupResponse>): void => {
      const learn = ({ memberId }: JoinGroupResponse): void => void (this.memberId = memberId)
      this.idRequest = response.then(learn, () => undefined)
    }
    return coordinators.send(groupId, JoinGroupApi, request, { ...options, sent })
  }

  private async sendSyncGroup(joined: JoinGroupResponse): Promise<SyncGroupResponse> {
    const { group: groupId, assignor, rebalanceTimeoutMs, instanceId } = this.settings
    this.memberId = joined.memberId
    this.generation = joined.generationId
    const isLeader = joined.leader === joined.memberId
    if (!isLeader) this.leader.resign()
    const assignments = isLeader ? await this.leader.assign(joined, this.topics) : []
    const request = {
      groupId,
      generationId: this.generation,
      memberId: this.memberId,
      groupInstanceId: instanceId,
      protocolType: this.work.protocolType,
      protocolName: typeof assignor === 'string' ? assignor : joined.protocolName,
      assignments,
    }
    const { joinCoordinators, signal } = this.deps
    return joinCoordinators.send(groupId, SyncGroupApi, request, {
      timeoutMs: rebalanceTimeoutMs + responseTimeoutMs(this.deps.cluster),
      signal,
    })
  }
}

const REJOIN_ERRORS: ReadonlySet<number> = new Set([ErrorCode.REBALANCE_IN_PROGRESS, ErrorCode.MEMBER_ID_REQUIRED])
