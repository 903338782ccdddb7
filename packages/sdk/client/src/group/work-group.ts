import { ErrorCode, MillraceError, ZERO_UUID } from '@millrace/base'
import { HeartbeatApi, type HeartbeatRequest } from '@millrace/protocol'
import { CLOSE_OPTIONS, CloseDeadline, type CloseOptions, closingSignal } from '../closing.ts'
import { responseError } from '../cluster/check-response.ts'
import { type Cluster, requireCluster } from '../cluster/cluster.ts'
import type { NewOffset } from '../cluster/committed-offsets.ts'
import { ConnectionPool } from '../cluster/connection-pool.ts'
import { Coordinators } from '../cluster/coordinators.ts'
import { KafkaError } from '../errors.ts'
import { check, validOrDefaults } from '../options.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import { AssignmentReconciler } from './membership/assignment-reconciler.ts'
import type { Assignments, AssignorMember, SharedWork } from './membership/assignors.ts'
import { ClassicProtocolMember } from './membership/classic-protocol.ts'
import type { FailedRecords } from '../records/failed-records.ts'
import { describeFailure, failureReason } from './membership/failure-reason.ts'
import { HeartbeatWatch } from './membership/heartbeat-watch.ts'
import { GroupOffsets } from './offsets/group-offsets.ts'
import {
  NEW_WORK,
  type WorkGroupMember,
  type WorkGroupOptions,
  workGroupSettings,
  type WorkPart,
} from './work-group-options.ts'

/**
 * Distributes work among processes, as a consumer group distributes partitions. Each part of the work has one owner,
 * and parts are moved as little as possible. If the coordinator does not respond for most of the session timeout, the
 * member drops its parts, because they will soon be reassigned.
 */
export class WorkGroup implements AsyncDisposable {
  private readonly options: Required<WorkGroupOptions>
  /** The connections for heartbeats. */
  private readonly requests: ConnectionPool
  /** The connections for requests that wait for other members. */
  private readonly joins: ConnectionPool
  /** Separate connections for commits, which wait for replication and would block other requests. */
  private readonly commits: ConnectionPool
  private readonly coordinators: Coordinators
  /** Aborted when the member stops accepting parts. */
  private readonly ending = new AbortController()
  private readonly closing = new AbortController()
  private readonly reconciler: AssignmentReconciler
  private readonly member: ClassicProtocolMember
  private readonly offsets: GroupOffsets
  private readonly watch: HeartbeatWatch
  private readonly whenClosed: () => void
  /** The pending `stop` call of each part. */
  private readonly stopping = new Map<TopicPartition, Promise<void>>()
  private isJoined = false
  private hasFailed = false
  private leaveReason: string | null = null
  private closed: Promise<void> | null = null
  /** Settles when the close timeout expires. */
  private readonly late = Promise.withResolvers<void>()
  private readonly closeLimit: CloseDeadline

  constructor(cluster: Cluster, options: WorkGroupOptions, whenClosed: () => void = () => undefined) {
    requireCluster(cluster, 'client.workGroup()')
    const given = workGroupSettings(options)
    this.options = given
    this.whenClosed = whenClosed
    this.closeLimit = new CloseDeadline(cluster.world, () => this.late.resolve())
    this.requests = new ConnectionPool(cluster.options)
    this.joins = new ConnectionPool(cluster.options)
    this.commits = new ConnectionPool(cluster.options)
    this.coordinators = new Coordinators(cluster, this.requests)
    this.reconciler = new AssignmentReconciler({
      signal: closingSignal(this.ending, cluster.signal),
      listener: {
        onPartitionsAssigned: async (parts) => {
          given.start(parts.map(toWorkPart))
          // Check the session, because this process may have been paused before it read its assignment.
          this.watch.check()
        },
        onPartitionsRevoked: (parts) => this.stop(parts),
        onPartitionsLost: (parts) => given.drop(parts.map(toWorkPart)),
      },
      onRebalance: () => undefined,
      onStep: (step) => this.member.onReconcileStep(step),
      fail: (error) => this.fail(error),
    })
    const { group, sessionTimeoutMs, rebalanceTimeoutMs } = given
    this.watch = new HeartbeatWatch({
      world: cluster.world,
      // The coordinator can remove an unresponsive member after either timeout, so use the shorter one.
      sessionTimeoutMs: Math.min(sessionTimeoutMs, rebalanceTimeoutMs),
      heartbeat: () => this.heartbeat(),
      expired: () => this.expire(),
    })
    this.offsets = new GroupOffsets(cluster, group, new Coordinators(cluster, this.commits))
    const deps = {
      cluster,
      coordinators: this.coordinators,
      signal: closingSignal(this.closing, cluster.signal),
      reconciler: this.reconciler,
      session: this.watch,
      joinCoordinators: new Coordinators(cluster, this.joins),
      work: this.sharedWork(),
    }
    const settings = {
      group,
      sessionTimeoutMs,
      rebalanceTimeoutMs,
      assignor: 'cooperative-sticky',
      instanceId: null,
    } as const
    this.member = new ClassicProtocolMember(deps, settings, [])
  }

  /** The parts of this member, including those being stopped. */
  get parts(): readonly WorkPart[] {
    return this.reconciler.owned.map(toWorkPart)
  }

  /** Joins the group, or notifies it that the work or the number of parts has changed. */
  share(works: readonly string[]): void {
    check('workGroup.share', NEW_WORK, works)
    if (this.closed !== null)
      throw new MillraceError('REQUEST_REFUSED', 'The work group was closed.', { fix: 'Create another one.' })
    this.member.subscribe(works)
    if (!this.isJoined) this.member.start()
    this.isJoined = true
  }

  /**
   * Returns a lease: a function that returns true until this member drops its parts or is closed. The result is
   * accurate even right after a process pause.
   *
   * Take a lease when a part starts. Check the lease before each write, or pass it to a producer as `mayWrite`.
   * Stopping a part gracefully does not end the lease. To prevent further writes, close the producer in the `stop`
   * callback.
   */
  lease(): () => boolean {
    const isSame = this.reconciler.lease()
    const isHeld = (): boolean => isSame() && !this.closing.signal.aborted
    return () => {
      if (isHeld()) this.watch.checkSession()
      return isHeld()
    }
  }

  /**
   * Commits offsets as this member. Rejects with `KafkaError` if the member has been removed from the group, or drops
   * its parts during the call.
   */
  async commitOffsets(offsets: readonly NewOffset[]): Promise<void> {
    const { group } = this.options
    const named = offsets.map((offset) => ({ ...offset, topicId: ZERO_UUID }))
    const isHeld = this.lease()
    const refused = await this.offsets.commit(
      () => named,
      () => {
        // Do not commit after a rejoin, because the group would attribute the offsets to the member's new parts.
        if (!isHeld()) throw new KafkaError(ErrorCode.UNKNOWN_MEMBER_ID, `commit of group ${group}`)
        return { ...this.member.identity, instanceId: null }
      },
    )
    for (const [partition, result] of refused) throw responseError(result, `offset of group ${group} for ${partition}`)
  }

  /**
   * Stops all parts and leaves the group, so that other members take over immediately. Never rejects. Parts that have
   * not stopped after `timeoutMs` are dropped, and are reassigned after the session timeout. Default: no timeout.
   */
  close(options: CloseOptions = {}): Promise<void> {
    const { timeoutMs } = validOrDefaults('workGroup.close', CLOSE_OPTIONS, options)
    this.closed ??= this.shutDown()
    if (timeoutMs !== undefined) this.closeLimit.add(timeoutMs)
    return this.closed
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  /** @internal Records an error as the reason for leaving the group. Call it before `close`. */
  reportFailure(error: unknown, records?: FailedRecords | null): void {
    if (this.closed === null) this.leaveReason ??= failureReason(describeFailure(error, records))
  }

  private async shutDown(): Promise<void> {
    await Promise.race([this.leave(), this.late.promise])
    this.closeLimit.end()
    // If the close timed out, drop the remaining parts, because they will soon be reassigned.
    if (!this.closing.signal.aborted) this.reconciler.loseAll()
    this.endMembership()
    this.requests.close()
    this.commits.close()
    this.whenClosed()
    this.options.onClosed()
  }

  private async leave(): Promise<void> {
    this.ending.abort()
    const { owned } = this.reconciler
    const ends = owned.flatMap((part) => this.stopping.get(part) ?? [])
    const running = owned.filter((part) => !this.stopping.has(part))
    if (running.length > 0) ends.push(this.stop(running))
    if (ends.length > 0) await Promise.allSettled(ends)
    this.endMembership()
    if (this.isJoined) await this.member.leave(this.leaveReason)
  }

  private async stop(parts: readonly TopicPartition[]): Promise<void> {
    const end = this.options.stop(parts.map(toWorkPart))
    for (const part of parts) this.stopping.set(part, end)
    try {
      await end
    } finally {
      for (const part of parts) this.stopping.delete(part)
    }
  }

  /** Drops the parts and leaves the group. If `onFailed` calls `close`, the parts are stopped gracefully instead. */
  private fail(error: Error): void {
    this.hasFailed = true
    this.reportFailure(error)
    try {
      this.options.onFailed(error)
    } finally {
      if (this.closed === null) {
        this.endMembership()
        this.reconciler.loseAll()
        this.lost()
        void this.member.leave(this.leaveReason)
      }
    }
  }

  private endMembership(): void {
    this.closing.abort()
    this.watch.close()
    this.joins.close()
  }

  private async heartbeat(): Promise<void> {
    // A failed member stops sending heartbeats, so that the group reassigns its parts.
    if (this.hasFailed || this.member.identity.memberId === '') return
    const { group: groupId, sessionTimeoutMs } = this.options
    let sentMs = 0
    const request = (): HeartbeatRequest => {
      const { memberId, epoch: generationId } = this.member.identity
      sentMs = this.watch.now()
      return { groupId, generationId, memberId, groupInstanceId: null }
    }
    const { errorCode } = await this.coordinators.send(groupId, HeartbeatApi, request, {
      timeoutMs: sessionTimeoutMs,
    })
    // Ignore error codes in this extra heartbeat. The member's regular heartbeats get the same errors, and trigger a
    // rejoin.
    if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.REBALANCE_IN_PROGRESS) this.watch.confirmed(sentMs)
  }

  private expire(): void {
    this.reconciler.loseAll()
    this.lost()
    this.member.onReconcileStep('revoked')
  }

  private lost(): void {
    this.watch.forget()
    this.options.onAssigned([], { memberId: '', generation: -1 })
  }

  private sharedWork(): SharedWork {
    const { protocolType, countOf, costOf, memberData, onAssigned } = this.options
    return {
      protocolType,
      refresh: async () => undefined,
      isStale: () => false,
      listPartitions: (work) => Array.from({ length: countOf(work) }, (_, part) => part),
      costOf: (part, { userData }, members) =>
        costOf(
          toWorkPart(part),
          decodeUserData(userData),
          members.map((member) => decodeUserData(member.userData)),
        ),
      lost: () => this.lost(),
      memberData: () => Buffer.from(memberData()),
      groupData: (members, assignments) => encodeMembers(members, assignments, this.member.identity.memberId),
      assigned: (groupData) => {
        const { memberId, epoch: generation } = this.member.identity
        if (groupData !== null)
          onAssigned(JSON.parse(Buffer.from(groupData).toString()) as WorkGroupMember[], { memberId, generation })
      },
    }
  }
}

function toWorkPart({ topic, partition }: { readonly topic: string; readonly partition: number }): WorkPart {
  return { work: topic, part: partition }
}

function decodeUserData(userData: Uint8Array | null | undefined): string {
  return Buffer.from(userData ?? []).toString()
}

function encodeMembers(members: readonly AssignorMember[], assignments: Assignments, leader: string): Uint8Array {
  const found: readonly WorkGroupMember[] = members.map(({ memberId, userData }) => ({
    memberId,
    isLeader: memberId === leader,
    data: decodeUserData(userData),
    parts: (assignments.get(memberId) ?? []).map(toWorkPart),
  }))
  return Buffer.from(JSON.stringify(found))
}
