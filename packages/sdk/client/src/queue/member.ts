import { ErrorCode } from '@millrace/base'
import { ShareGroupHeartbeatApi, type ShareGroupHeartbeatResponse } from '@millrace/protocol'
import { checkResponse } from '../cluster/check-response.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { Coordinators } from '../cluster/coordinators.ts'
import { reactionTo } from '../error-reactions.ts'
import { isUnsupported, KafkaError } from '../errors.ts'
import { responseTimeoutMs, leaveWithTimeout } from '../group/membership/membership.ts'
import { withTopicNames } from '../group/membership/subscribed-topics.ts'
import { retriesMembership } from '../group/membership/join-retries.ts'
import { WakeUp } from '../group/membership/wake-up.ts'
import { backoff } from '../retry.ts'
import { FETCH } from './requests.ts'
import type { ShareAssignment } from './sessions.ts'

interface MemberDeps {
  readonly cluster: Cluster
  readonly coordinators: Coordinators
  readonly identity: { readonly groupId: string; readonly memberId: string }
  /** Stops the heartbeats. */
  readonly signal: AbortSignal
  /** Called after each heartbeat. */
  readonly assign: (topics: readonly string[], assignment: ShareAssignment) => void
}

/** Special member epochs. */
const JOIN = 0
const LEAVE = -1
/** The delay after a failed heartbeat. */
const RETRY_MS = 1_000
/**
 * The heartbeat delay of a member without partitions. It is short, because a new group's partitions are assigned just
 * after its first heartbeat.
 */
const UNASSIGNED_MS = 50

/**
 * A worker's membership in its share group. It decides only which partitions are fetched, and does not affect locks.
 */
export class ShareMember {
  private readonly deps: MemberDeps
  private readonly wakeUp: WakeUp
  private epoch = JOIN
  private topics: readonly string[] = []
  /** The subscription that the coordinator is known to have. */
  private lastSent: readonly string[] | null = null
  private assignment: ShareAssignment = []
  private unassignedHeartbeats = 0
  private isRunning = false
  private hasSent = false
  /**
   * Whether the group has ever accepted this member. Until then, an error is probably a misconfiguration, and stops the
   * worker.
   */
  private hasJoined = false
  private isRefused = false

  constructor(deps: MemberDeps) {
    this.deps = deps
    this.wakeUp = new WakeUp(deps.cluster.world)
  }

  /** Whether the worker is in its group, or has no topic for which to join. */
  get isJoined(): boolean {
    return this.epoch !== JOIN || (this.isRunning && this.topics.length === 0)
  }

  /** Why the worker is waiting for its coordinator, or null if it is not. */
  get outage(): string | null {
    return this.deps.coordinators.outage
  }

  /** Rejects if the coordinator cannot be reached, or does not support share groups. */
  async check(): Promise<void> {
    const { cluster, coordinators, identity, signal } = this.deps
    const policy = cluster.retryPolicy(signal)
    if (await coordinators.queryOne(identity.groupId, async (connection) => connection.supports(FETCH), policy)) return
    throw unsupported(identity.groupId)
  }

  subscribe(topics: readonly string[]): void {
    this.topics = topics
    this.unassignedHeartbeats = 0
    if (this.hasSent) this.wakeUp.wake()
  }

  /** Sends heartbeats until the signal is aborted. Rejects with an error that retries cannot fix. */
  async run(): Promise<void> {
    const { identity, signal } = this.deps
    this.isRunning = true
    while (!signal.aborted) {
      const intervalMs = await this.heartbeat().catch(async (error: unknown) => {
        if (
          signal.aborted ||
          retriesMembership(this.deps.cluster, { group: identity.groupId, hasJoined: this.hasJoined }, error)
        )
          return RETRY_MS
        if (isUnsupported(error)) return this.refused(unsupported(identity.groupId), 'the cluster supports them again')
        throw await withTopicNames(this.deps.cluster, this.topics, error)
      })
      await this.wakeUp.wait(intervalMs, signal)
    }
  }

  /** Leaves the group. Never rejects. */
  async leave(): Promise<void> {
    if (this.hasSent)
      await leaveWithTimeout(this.deps.cluster, async (signal) => void (await this.sendHeartbeat(LEAVE, signal)))
  }

  /** Sends a heartbeat, and resolves with the delay until the next one. */
  private async heartbeat(): Promise<number> {
    const { cluster, identity, signal, assign } = this.deps
    const { topics } = this
    // The coordinator refuses a join without topics, so wait until a pattern matches a topic.
    if (this.epoch === JOIN && topics.length === 0) return RETRY_MS
    const response = await this.sendHeartbeat(this.epoch, signal)
    if (response.errorCode === ErrorCode.GROUP_ID_NOT_FOUND && this.epoch === JOIN)
      return this.refused(ofOtherType(identity.groupId), 'that group is deleted')
    if (this.epoch !== JOIN && reactionTo(response.errorCode) === 'join') {
      this.epoch = JOIN
      return 0
    }
    checkResponse(response, `group ${identity.groupId}`)
    this.epoch = response.memberEpoch
    this.hasJoined = true
    this.isRefused = false
    this.lastSent = topics
    this.assignment = response.assignment?.topicPartitions ?? this.assignment
    assign(topics, this.assignment)
    if (this.assignment.some(({ partitions }) => partitions.length > 0)) return response.heartbeatIntervalMs
    const policy = { world: cluster.world, backoffMs: UNASSIGNED_MS, backoffMaxMs: response.heartbeatIntervalMs }
    return backoff(policy, this.unassignedHeartbeats++)
  }

  /**
   * Handles a refused heartbeat, and returns the delay before the next attempt. The error is fatal if the worker has
   * never joined. A worker that has joined before warns and keeps retrying, because the cause may be temporary: a group
   * of another type may have taken over the group ID, or the coordinator may have moved to a broker without share
   * groups.
   */
  private refused(error: KafkaError, until: string): number {
    const { cluster, assign } = this.deps
    if (!this.hasJoined) throw error
    const problem = `${error.message}. This worker takes no records until ${until}.`
    if (!this.isRefused) cluster.world.warn('MILLRACE_GROUP_REFUSES', problem)
    this.isRefused = true
    // Clear the assignment. The coordinator sends it again in response to the join.
    this.epoch = JOIN
    this.assignment = []
    assign(this.topics, this.assignment)
    return RETRY_MS
  }

  /**
   * Sends a heartbeat. If the previous response was lost, it may have carried a new assignment. The heartbeat then
   * includes the subscription again, which is the only way to make the coordinator resend the assignment.
   */
  private sendHeartbeat(memberEpoch: number, signal: AbortSignal): Promise<ShareGroupHeartbeatResponse> {
    const { cluster, coordinators, identity } = this.deps
    const { topics } = this
    const request = () => {
      const isKnown = memberEpoch === LEAVE || (memberEpoch !== JOIN && this.lastSent === topics)
      this.lastSent = null
      this.hasSent = true
      return { ...identity, memberEpoch, rackId: null, subscribedTopicNames: isKnown ? null : [...topics] }
    }
    const options = { timeoutMs: responseTimeoutMs(cluster), signal }
    return coordinators.send(identity.groupId, ShareGroupHeartbeatApi, request, options)
  }
}

function unsupported(group: string): KafkaError {
  const error = new KafkaError(ErrorCode.UNSUPPORTED_VERSION, `group ${group}`, 'the cluster does not support queues')
  const fix =
    'Upgrade all brokers (Apache Kafka: to 4.2 or newer), and check that the feature share.version is enabled.'
  return Object.assign(error, { fix })
}

function ofOtherType(group: string): KafkaError {
  const error = new KafkaError(ErrorCode.GROUP_ID_NOT_FOUND, `group ${group}`, 'it exists, and is not a share group')
  return Object.assign(error, { fix: 'Use another group name, or delete that group first.' })
}
