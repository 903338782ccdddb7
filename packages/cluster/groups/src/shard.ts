import { assert, type CoordinatorHeader, type Random, type StateClaim, type Uuid } from '@millrace/base'
import { handleAdmin } from './admin.ts'
import { claimOf } from './claims.ts'
import { DueGroups } from './due-groups.ts'
import { MemberRequests } from './member-requests.ts'
import { OffsetExpiry } from './offsets/expiry.ts'
import { removeMissing } from './offsets/missing-partitions.ts'
import { commitInTransaction, commitOffsets, deleteOffsets, fetchOffsets } from './offsets/requests.ts'
import { GroupDecisionBuilder, type CallContext } from './decision.ts'
import { decodeWithHeaders } from './records/headers.ts'
import { GroupRegistry } from './registry.ts'
import type { GroupsConfig, ShareStateRound, TopicsView } from './config.ts'
import { handleShareRequest } from './share-dispatch.ts'
import type { ShareGroup } from './share/group.ts'
import type { GroupDecision, GroupRequest, GroupShard, GroupView, MissingPartitions } from './shard-interface.ts'
import { restorePositions } from './restored-positions.ts'

/** A tick delayed by more than this means that the process was paused or the log was not accepting records. */
const LATE_MS = 1000
/**
 * The maximum time for which session expiry is suspended after a process pause. This grace period lets the coordinator
 * read the heartbeats that arrived during the pause.
 */
const MAX_GRACE_MS = 5000

/**
 * Creates the state machine of one partition of `__consumer_offsets`. `topics` may change between calls; its version
 * then increases. `random` generates member ids.
 */
export function createGroupShard(config: GroupsConfig, topics: TopicsView, random: Random): GroupShard {
  return new Shard(config, topics, random)
}

/** These requests write no records. */
const READ_ONLY: ReadonlySet<GroupRequest['kind']> = new Set([
  'heartbeat',
  'offsetFetch',
  'describeGroup',
  'describeConsumerGroup',
  'describeShareGroup',
  'listShareTopics',
  'listGroups',
])

/** These requests can change the members without writing a record. */
const CHANGES_MEMBERS: ReadonlySet<GroupRequest['kind']> = new Set(['joinGroup', 'syncGroup', 'leaveGroup'])

class Shard implements GroupShard {
  private readonly topics: TopicsView
  private readonly registry: GroupRegistry
  private readonly members: MemberRequests
  private readonly due = new DueGroups()
  private readonly expiry: OffsetExpiry
  private topicsVersion: number
  private isLoaded = false
  /** No session expires before this time, so that waiting heartbeats are processed first. */
  private graceUntilMs: number | null = null

  constructor(config: GroupsConfig, topics: TopicsView, random: Random) {
    this.topics = topics
    this.registry = new GroupRegistry({ config, topics, random })
    this.members = new MemberRequests(this.registry)
    this.expiry = new OffsetExpiry(this.registry)
    this.topicsVersion = topics.version
  }

  get size(): number {
    return this.registry.size
  }

  get stateBytes(): number {
    return this.registry.stateBytes
  }

  get nextDueMs(): number {
    if (this.topics.version !== this.topicsVersion) return 0
    return Math.max(Math.min(this.due.earliestMs, this.expiry.dueMs), this.graceUntilMs ?? 0)
  }

  // oxlint-disable-next-line max-params -- the parts of a record, and its producer.
  replay(key: Uint8Array, value: Uint8Array | null, producerId = -1, headers: readonly CoordinatorHeader[] = []): void {
    const record = decodeWithHeaders({ key, value, headers })
    if (record === null) return
    if (producerId >= 0 && record.name === 'offsetCommit') this.registry.addPending(producerId, record)
    else this.registry.apply(record)
    if (record.name !== 'offsetCommit') this.registry.measure(record.key.groupId)
  }

  transactionEnded(producerId: number, commit: boolean): void {
    const groupIds = this.registry.endTransaction(producerId, commit)
    // Do not prune groups during replay. After compaction, the record that creates a group may follow its other
    // records.
    if (this.isLoaded) for (const groupId of groupIds) this.reschedule(groupId)
  }

  loaded(nowMs: number, wallMs = nowMs): GroupDecision {
    const out = this.decision(wallMs)
    this.isLoaded = true
    this.topicsVersion = this.topics.version
    for (const group of this.registry) {
      if (group.type === 'classic') group.loaded({ nowMs, out })
      else group.loaded(nowMs)
      if (group.type === 'consumer') group.backfillEmptyTime(out)
      this.reschedule(group.groupId)
    }
    this.expiry.loaded({ nowMs, wallMs })
    return out
  }

  handle(request: GroupRequest, nowMs: number, wallMs = nowMs): GroupDecision {
    const out = this.decision(wallMs)
    const call = { nowMs, out }
    this.dispatch(request, call)
    if (!('groupId' in request)) return out
    this.afterChange(request.groupId, call)
    if (CHANGES_MEMBERS.has(request.kind) || (out.records.length > 0 && request.kind !== 'offsetCommit'))
      this.registry.measure(request.groupId)
    if (!this.isReadOnly(request)) this.expiry.retainSubscribed(request.groupId, out)
    return out
  }

  heldBytes(groupId: string): number {
    return this.registry.heldBytes(groupId)
  }

  claim(request: GroupRequest): Omit<StateClaim, 'owner'> | null {
    return claimOf(this.registry, request)
  }

  isReadOnly({ kind }: GroupRequest): boolean {
    return READ_ONLY.has(kind)
  }

  tick(nowMs: number, wallMs = nowMs, earliestMs = wallMs): GroupDecision {
    const out = this.decision(wallMs)
    if (this.topics.version !== this.topicsVersion) this.checkTopics(nowMs, out)
    if (this.isInGracePeriod(nowMs)) return out
    const due: string[] = []
    for (let groupId = this.due.take(nowMs); groupId !== null; groupId = this.due.take(nowMs)) due.push(groupId)
    for (const groupId of due) {
      this.registry.get(groupId)?.tick(nowMs, out)
      this.afterChange(groupId, { nowMs, out })
      this.registry.measure(groupId)
      this.expiry.retainSubscribed(groupId, out)
    }
    this.expiry.tick({ nowMs, wallMs, earliestMs }, out, (groupId) => this.reschedule(groupId))
    return out
  }

  partitionsDeleted(gone: readonly MissingPartitions[]): GroupDecision {
    const out = this.decision(0)
    for (const groupId of removeMissing(this.registry, gone, out)) this.reschedule(groupId)
    return out
  }

  shareRoundEnded(round: ShareStateRound, failed: ReadonlySet<Uuid>, nowMs: number): GroupDecision {
    return this.withShareGroup(round.groupId, nowMs, (group, call) => group.roundEnded(round, failed, call))
  }

  shareStateMissing(groupId: string, topicId: Uuid, nowMs: number): GroupDecision {
    return this.withShareGroup(groupId, nowMs, (group, call) => group.stateMissing(topicId, call))
  }

  *groups(): Iterable<GroupView> {
    for (const groupId of this.registry.ids()) yield this.registry.view(groupId) as GroupView
  }

  group(groupId: string): GroupView | null {
    return this.registry.view(groupId)
  }

  checkInvariants(): void {
    for (const [groupId] of this.registry.allOffsets())
      assert(this.registry.get(groupId) !== null, 'committed offsets have no group')
    // The remaining invariants hold only once `loaded` has started the timeouts. A read-only request may arrive
    // earlier.
    if (!this.isLoaded) return
    for (const group of this.registry) {
      group.checkInvariants()
      assert(this.due.dueMs(group.groupId) <= group.dueMs, 'a group would not be woken in time')
    }
  }

  private decision(dateMs: number): GroupDecisionBuilder {
    return new GroupDecisionBuilder((record) => this.registry.apply(record), dateMs)
  }

  private withShareGroup(
    groupId: string,
    nowMs: number,
    run: (group: ShareGroup, call: CallContext) => void,
  ): GroupDecision {
    const out = this.decision(nowMs)
    const group = this.registry.get(groupId)
    if (group?.type === 'share') run(group, { nowMs, out })
    this.registry.measure(groupId)
    this.reschedule(groupId)
    return out
  }

  /** Call this after every change to a group. It may change the type of the group. */
  private afterChange(groupId: string, call: CallContext): void {
    this.members.maybeDowngrade(groupId, call)
    this.reschedule(groupId)
  }

  /** Removes the group if it is no longer needed. Otherwise schedules the group's next tick. */
  private reschedule(groupId: string): void {
    const group = this.registry.prune(groupId) ? this.registry.get(groupId) : null
    if (group === null) this.due.forget(groupId)
    else this.due.schedule(groupId, group.dueMs)
  }

  /**
   * Whether session expiry is suspended because the process was paused. After a pause, all sessions look expired,
   * although their heartbeats may be waiting in the sockets. So the first tick after a pause only starts a grace
   * period. The first tick after the grace period expires sessions, even if that tick is late too.
   */
  private isInGracePeriod(nowMs: number): boolean {
    if (this.graceUntilMs !== null) {
      if (nowMs < this.graceUntilMs) return true
      this.graceUntilMs = null
      return false
    }
    const lateMs = nowMs - this.due.earliestMs
    if (lateMs <= LATE_MS) return false
    this.graceUntilMs = nowMs + Math.min(lateMs, MAX_GRACE_MS)
    return true
  }

  private checkTopics(nowMs: number, out: GroupDecisionBuilder): void {
    this.topicsVersion = this.topics.version
    for (const group of this.registry) {
      if (group.type === 'classic') continue
      const written = out.records.length
      group.topicsChanged(nowMs, out)
      if (out.records.length > written) this.registry.measure(group.groupId)
      this.afterChange(group.groupId, { nowMs, out })
      this.expiry.retainSubscribed(group.groupId, out)
    }
  }

  private dispatch(request: GroupRequest, call: CallContext): void {
    switch (request.kind) {
      case 'joinGroup':
        return this.members.join(request, call)
      case 'syncGroup':
        return this.members.sync(request, call)
      case 'heartbeat':
        return this.members.heartbeat(request, call)
      case 'leaveGroup':
        return this.members.leave(request, call)
      case 'offsetCommit':
        return commitOffsets(this.registry, request, call.nowMs, call.out)
      case 'txnOffsetCommit':
        return commitInTransaction(this.registry, request, call.nowMs, call.out)
      case 'offsetFetch':
        return fetchOffsets(this.registry, request, call.out)
      case 'offsetDelete':
        return deleteOffsets(this.registry, request, call.out)
      case 'restorePositions':
        return restorePositions(this.registry, request, call)
      case 'consumerHeartbeat':
        return this.members.consumerHeartbeat(request, call)
      case 'describeGroup':
      case 'describeConsumerGroup':
      case 'listGroups':
      case 'deleteGroup':
        return handleAdmin(this.registry, request, call)
      default:
        return handleShareRequest(this.registry, request, call)
    }
  }
}

/**
 * The partition of `__consumer_offsets`, out of `count`, that stores a group. Kafka's tools and clients compute the
 * same number, so it must never change. The hash is Java's String.hashCode over UTF-16 units.
 */
export function groupPartition(groupId: string, count: number): number {
  let hash = 0
  for (let at = 0; at < groupId.length; at++) hash = (Math.imul(hash, 31) + groupId.charCodeAt(at)) | 0
  return (hash & 0x7fffffff) % count
}
