import { ErrorCode, isRetriable, timerMs } from '@millrace/base'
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
import { mayContinue } from '../../errors.ts'
import type { TopicPartition } from '../../records/topic-partition.ts'
import { sleep } from '../../world.ts'
import type { GroupSettings } from '../options.ts'
import { type Assignments, type AssignorMember, ASSIGNORS, type CostOf } from './assignors.ts'
import type { MembershipContext } from './consumer-protocol.ts'
import { leaveSoon } from './leaving.ts'
import { responseTimeoutMs, type MemberIdentity, type Membership } from './membership.ts'
import { withTopicNames } from './subscribed-topics.ts'
import { decodeAssignment, encodeAssignment, encodeSubscription } from './subscription-messages.ts'
import { Subscriptions } from './subscriptions.ts'
import { TopicPartitions } from './topic-partitions.ts'
import { WakeUp } from './wake-up.ts'

const NO_GENERATION = -1
const RETRY_MS = 500

export interface ClassicContext extends MembershipContext {
  /** For requests that wait for other members, and so block later requests on their connection. */
  readonly waiting: Pick<Coordinators, 'send'>
  /** Default: the partitions of topics. */
  readonly work?: SharedWork
}

/** What a group assigns to its members: named resources with numbered parts, like topics with partitions. */
export interface SharedWork {
  readonly protocolType: string
  /** Refreshes the list of parts. `owned` are those that members currently own. */
  refresh(names: readonly string[], owned?: readonly TopicPartition[]): Promise<void>
  /** Whether the list of parts is unknown or stale. */
  isOld(name: string): boolean
  /** Sorted. */
  partsOf(name: string): readonly number[]
  readonly costOf: CostOf
  /** The user data that this member sends to the leader. */
  memberData(): Uint8Array | null
  /** The user data that the leader sends to all members. */
  groupData(members: readonly AssignorMember[], assignments: Assignments): Uint8Array | null
  /** Called with the leader's user data, before the new parts are started. */
  assigned(groupData: Uint8Array | null): void
  /** The group no longer knows this member. */
  lost(): void
}

/** The topics of all members, which need not be those of the leader. */
interface DividedTopics {
  readonly topics: readonly string[]
  readonly partitions: string
}

export type ClassicSettings = Pick<
  GroupSettings,
  'group' | 'assignor' | 'sessionTimeoutMs' | 'rebalanceTimeoutMs' | 'instanceId'
>

/**
 * A member of a classic group, in which a member, the leader, assigns the partitions. With the cooperative assignor a member keeps consuming while
 * the group rebalances, and rejoins after it has revoked partitions.
 */
export class ClassicMember implements Membership {
  private readonly place: ClassicContext
  private readonly rules: ClassicSettings
  private readonly work: SharedWork
  private readonly wakeUp: WakeUp
  /** How long the group keeps a member that sends no heartbeats, even during a rebalance. */
  private readonly sessionMs: number
  private readonly heartbeatMs: number
  private topics: readonly string[]
  private memberId = ''
  private generation = NO_GENERATION
  private mustJoin = true
  /** Whether the group has ever accepted this member. Until then, an error is probably a misconfiguration, and stops the consumer. */
  private hasJoined = false
  /** Why this member rejoins, for the broker logs (KIP-800); null if the group requested it. */
  private reason: string | null = null
  /** What this member assigned as the leader: the group rebalances when partition counts change. Null for the other members. */
  private divided: DividedTopics | null = null
  private readonly subscriptions: Subscriptions
  private loop: Promise<void> = Promise.resolve()
  /** Settles when the group has responded to the request for a member id. */
  private idRequest: Promise<unknown> = Promise.resolve()

  constructor(place: ClassicContext, rules: ClassicSettings, topics: readonly string[]) {
    this.place = place
    this.wakeUp = new WakeUp(place.cluster.world)
    this.work = place.work ?? new TopicPartitions(place.cluster)
    this.rules = rules
    this.subscriptions = new Subscriptions(place.cluster.world, rules.group)
    this.topics = topics
    this.sessionMs = Math.min(rules.sessionTimeoutMs, rules.rebalanceTimeoutMs)
    this.heartbeatMs = Math.min(3_000, this.sessionMs / 3)
  }

  get identity(): MemberIdentity {
    return { memberId: this.memberId, epoch: this.generation }
  }

  start(): void {
    this.loop = this.run()
  }

  subscribe(topics: readonly string[]): void {
    this.topics = topics
    this.joinAgain('the subscription changed')
  }

  /** Revoked partitions can be assigned only in the next generation. */
  changed(isSettled: boolean): void {
    if (!isSettled) this.joinAgain('the member revoked partitions')
  }

  fenced(): void {
    this.place.target.lose()
    this.work.lost()
    this.memberId = ''
    this.generation = NO_GENERATION
    this.joinAgain('the group no longer knew the member')
  }

  leave(): Promise<void> {
    return leaveSoon(this.place.cluster, (signal) => this.leaveGroup(signal))
  }

  private async leaveGroup(signal: AbortSignal): Promise<void> {
    await this.loop
    await this.idRequest
    // A static member keeps its partitions until its session expires.
    if (this.memberId === '' || this.rules.instanceId !== null) return
    const { group: groupId } = this.rules
    const { memberId } = this
    const members = [{ memberId, groupInstanceId: null, reason: 'the consumer is closing' }]
    const request = (version: number): LeaveGroupRequest =>
      version < 3 ? { groupId, memberId, members: [] } : { groupId, memberId: '', members }
    await this.place.coordinators.send(groupId, LeaveGroupApi, request, {
      timeoutMs: responseTimeoutMs(this.place.cluster),
      signal,
    })
  }

  private joinAgain(reason: string): void {
    this.reason = reason
    this.mustJoin = true
    this.wakeUp.ring()
  }

  private async run(): Promise<void> {
    const { signal, target } = this.place
    while (!signal.aborted) {
      try {
        if (this.mustJoin) await this.join()
        else await this.heartbeat()
        if (!this.mustJoin) await this.wakeUp.wait(this.heartbeatMs, signal)
      } catch (error) {
        const continues = this.hasJoined ? mayContinue(error) : isRetriable(error)
        if (!continues && !signal.aborted)
          return target.fail(await withTopicNames(this.place.cluster, this.topics, error as Error))
        await this.wakeUp.wait(RETRY_MS, signal)
      }
    }
  }

  private async heartbeat(): Promise<void> {
    const response = await this.beat()
    this.joinsAgainAfter(response)
    if (reactionTo(response.errorCode) !== 'join') this.place.session.confirmed(response.sentMs, this.sessionMs)
    if (this.divided !== null) this.lookForPartitions(this.divided)
  }

  private async beat(): Promise<ErrorFields & { readonly sentMs: number }> {
    const { memberId, generation: generationId } = this
    const { group: groupId, instanceId: groupInstanceId } = this.rules
    const { coordinators, signal, session } = this.place
    const request = { groupId, generationId, memberId, groupInstanceId }
    const sentMs = session.look()
    const response = await coordinators.send(groupId, HeartbeatApi, request, {
      timeoutMs: responseTimeoutMs(this.place.cluster),
      signal,
    })
    return { ...response, sentMs }
  }

  /** A member keeps consuming while it waits for the others, so it must confirm that it is still in the group. Never rejects. */
  private async beatUntil(joined: AbortSignal): Promise<void> {
    const { cluster, target, session } = this.place
    for (;;) {
      await sleep(cluster.world, this.heartbeatMs, joined)
      if (joined.aborted || target.owned.length === 0) return
      const response = await this.beat().catch(() => null)
      if (response?.errorCode === ErrorCode.REBALANCE_IN_PROGRESS) session.confirmed(response.sentMs, this.sessionMs)
    }
  }

  /** The leader discovers new partitions and topics. The result takes effect at the next heartbeat. */
  private lookForPartitions({ topics, partitions }: DividedTopics): void {
    if (partitions !== this.partitionsOf(topics))
      return this.joinAgain('the number of partitions of a topic has changed')
    const old = topics.filter((topic) => this.work.isOld(topic))
    if (old.length > 0) this.work.refresh(old).catch(() => undefined)
  }

  private async join(): Promise<void> {
    this.mustJoin = false
    const { target } = this.place
    const { assignor } = this.rules
    // The range assignor is eager: every member revokes all its partitions first.
    if (assignor === 'range' && target.owned.length > 0) return target.assign([])
    // The leader may immediately reassign what this member does not list as owned.
    target.beginNoMore()
    const waiting = new AbortController()
    void this.beatUntil(waiting.signal)
    try {
      const joined = await this.askToJoin()
      if (this.joinsAgainAfter(joined)) return
      const sentMs = this.place.session.look()
      const synced = await this.sync(joined)
      if (this.joinsAgainAfter(synced)) return
      this.reason = null
      const { partitions, userData } = decodeAssignment(synced.assignment)
      this.place.session.confirmed(sentMs, this.sessionMs)
      this.hasJoined = true
      this.work.assigned(userData)
      target.assign(partitions)
    } catch (error) {
      this.mustJoin = true
      throw error
    } finally {
      waiting.abort()
    }
  }

  /** Whether an error requires this member to rejoin, which it then does. Throws other errors. */
  private joinsAgainAfter(response: ErrorFields): boolean {
    const { errorCode } = response
    if (reactionTo(errorCode) === 'join') this.fenced()
    else if (JOINS_AGAIN.has(errorCode)) this.mustJoin = true
    else checkResponse(response, `group ${this.rules.group}`)
    return errorCode !== ErrorCode.NONE
  }

  private askToJoin(): Promise<JoinGroupResponse> {
    const { group: groupId, assignor, sessionTimeoutMs, rebalanceTimeoutMs, instanceId } = this.rules
    const metadata = encodeSubscription({
      topics: this.topics,
      owned: this.place.target.owned,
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
      protocols: [{ name: assignor, metadata }],
      reason: this.reason,
    }
    const { coordinators, waiting, signal } = this.place
    const rules = { timeoutMs: rebalanceTimeoutMs + responseTimeoutMs(this.place.cluster), signal }
    const isNew = this.memberId === '' && instanceId === null
    if (!isNew) return waiting.send(groupId, JoinGroupApi, request, rules)
    // A new member gets its id first. It needs the id to leave, even if it closes before the response: otherwise the group would wait for it.
    const sent = (response: Promise<JoinGroupResponse>): void => {
      const learn = ({ memberId }: JoinGroupResponse): void => void (this.memberId = memberId)
      this.idRequest = response.then(learn, () => undefined)
    }
    return coordinators.send(groupId, JoinGroupApi, request, { ...rules, sent })
  }

  private async sync(joined: JoinGroupResponse): Promise<SyncGroupResponse> {
    const { group: groupId, assignor, rebalanceTimeoutMs, instanceId } = this.rules
    this.memberId = joined.memberId
    this.generation = joined.generationId
    const isLeader = joined.leader === joined.memberId
    if (!isLeader) this.divided = null
    const assignments = isLeader ? await this.divide(joined) : []
    const request = {
      groupId,
      generationId: this.generation,
      memberId: this.memberId,
      groupInstanceId: instanceId,
      protocolType: this.work.protocolType,
      protocolName: assignor,
      assignments,
    }
    const { waiting, signal } = this.place
    return waiting.send(groupId, SyncGroupApi, request, {
      timeoutMs: rebalanceTimeoutMs + responseTimeoutMs(this.place.cluster),
      signal,
    })
  }

  /** The leader assigns the partitions of all topics to the members. A leader that has restarted as a static member keeps the current assignment. */
  private async divide({
    members,
    skipAssignment,
  }: JoinGroupResponse): Promise<{ memberId: string; assignment: Uint8Array }[]> {
    const { work } = this
    const subscribed = this.subscriptions.read(members)
    const topics = [...new Set(subscribed.flatMap((member) => member.topics))]
    await work.refresh(
      topics,
      subscribed.flatMap(({ owned }) => owned),
    )
    this.divided = { topics, partitions: this.partitionsOf(topics) }
    if (skipAssignment) return []
    const assignments = ASSIGNORS[this.rules.assignor](subscribed, (topic) => work.partsOf(topic), work.costOf)
    const userData = work.groupData(subscribed, assignments)
    return Array.from(assignments, ([memberId, partitions]) => ({
      memberId,
      assignment: encodeAssignment({ partitions, userData }),
    }))
  }

  /**
   * A fingerprint of the partitions of these topics. The count and the last one of each are enough: partitions are numbered from 0 on without gaps, apart
   * from some that only their members know.
   */
  private partitionsOf(topics: readonly string[]): string {
    return topics
      .map((topic) => this.work.partsOf(topic))
      .map((parts) => `${parts.length}/${parts.at(-1)}`)
      .join()
  }
}

const JOINS_AGAIN: ReadonlySet<number> = new Set([ErrorCode.REBALANCE_IN_PROGRESS, ErrorCode.MEMBER_ID_REQUIRED])
