import { ErrorCode } from '@millrace/base'
import { fitRecords } from './id-length.ts'
import type { ClassicGroup } from './classic/group.ts'
import { joinGroup } from './classic/join.ts'
import { heartbeat, leaveGroup, leaveFailed, syncGroup } from './classic/membership.ts'
import { joinFailed, syncFailed } from './classic/responses.ts'
import { type Rejection, rejection } from './consumer/heartbeat-checks.ts'
import { rejected } from './consumer/heartbeats.ts'
import { downgrade } from './migration/downgrade.ts'
import { upgrade, upgradeProblem } from './migration/upgrade.ts'
import type { Registry } from './registry.ts'
import type { ConsumerHeartbeat, Heartbeat, JoinGroup, LeaveGroup, SyncGroup } from './requests.ts'
import type { Turn } from './decision.ts'

/** The maximum number of protocols (assignors) of a member. Clients have a few, and those of all members are compared. */
const MAX_PROTOCOLS = 100

/**
 * Handles the requests of members of both protocols, and converts the group to the other type when needed:
 *
 * | the group is      | a classic member joins             | a member of the consumer protocol joins      |
 * |-------------------|------------------------------------|----------------------------------------------|
 * | missing or empty  | it becomes a classic group         | it becomes a consumer group                  |
 * | a classic group   | the member is added                | it becomes a consumer group (upgrade)        |
 * | a consumer group  | the member is added as classic one | the member is added                          |
 *
 * When only classic members are left in a consumer group, it becomes a classic group (downgrade).
 */
export class MemberRequests {
  private readonly registry: Registry

  constructor(registry: Registry) {
    this.registry = registry
  }

  join(request: JoinGroup, turn: Turn): void {
    const { groupId, memberId, reply } = request
    const group = this.registry.offsetGroup(groupId)
    const error = this.joinProblem(request)
    if (error !== ErrorCode.NONE) turn.out.answer(groupId, reply, joinFailed(memberId, error))
    else if (group?.type === 'consumer' && group.members > 0) group.joinClassic(request, turn)
    else joinGroup(this.classicToJoin(groupId, turn), request, turn, this.registry.context.random)
  }

  private joinProblem(request: JoinGroup): ErrorCode {
    const { groupId, memberId, sessionTimeoutMs, protocolType, protocols } = request
    if (groupId === '' || !fitRecords(groupId)) return ErrorCode.INVALID_GROUP_ID
    if (this.registry.isShareGroup(groupId)) return ErrorCode.INCONSISTENT_GROUP_PROTOCOL
    if (protocols.length > MAX_PROTOCOLS) return ErrorCode.INVALID_REQUEST
    if (!fitRecords(memberId, request.groupInstanceId, protocolType, ...protocols.map(({ name }) => name)))
      return ErrorCode.INVALID_REQUEST
    const { minSessionTimeoutMs, maxSessionTimeoutMs, consumer } = this.registry.context.config
    if (sessionTimeoutMs < minSessionTimeoutMs || sessionTimeoutMs > maxSessionTimeoutMs)
      return ErrorCode.INVALID_SESSION_TIMEOUT
    const group = this.registry.offsetGroup(groupId)
    if (group?.type === 'classic') return ErrorCode.NONE
    if (group !== null && group.members > 0)
      return consumer.migrationPolicy === 'disabled' ? ErrorCode.INCONSISTENT_GROUP_PROTOCOL : ErrorCode.NONE
    if (memberId !== '') return ErrorCode.UNKNOWN_MEMBER_ID
    // An empty consumer group is not converted for a member that cannot join.
    return protocolType === '' || protocols.length === 0 ? ErrorCode.INCONSISTENT_GROUP_PROTOCOL : ErrorCode.NONE
  }

  /** Returns the classic group. Creates it when there is none, and converts an empty consumer group. */
  private classicToJoin(groupId: string, { out }: Turn): ClassicGroup {
    const group = this.registry.offsetGroup(groupId)
    if (group?.type === 'classic') return group
    const created = this.registry.newClassic(groupId)
    // The offsets are kept from the time when the group became empty, which a new coordinator must know too.
    const hasOffsets = group !== null && this.registry.hasOffsets(groupId)
    if (hasOffsets) created.continueEmpty(group)
    group?.tombstones(out)
    this.registry.put(created)
    if (hasOffsets) created.write(out)
    return created
  }

  sync(request: SyncGroup, turn: Turn): void {
    const group = this.registry.offsetGroup(request.groupId)
    if (group === null) turn.out.answer(request.groupId, request.reply, syncFailed(noMember(request.groupId)))
    else if (group.type === 'consumer') group.syncClassic(request, turn)
    else syncGroup(group, request, turn)
  }

  heartbeat(request: Heartbeat, turn: Turn): void {
    const group = this.registry.offsetGroup(request.groupId)
    if (group === null) turn.out.answer(request.groupId, request.reply, { error: noMember(request.groupId) })
    else if (group.type === 'consumer') group.heartbeatClassic(request, turn)
    else heartbeat(group, request, turn)
  }

  leave(request: LeaveGroup, turn: Turn): void {
    const group = this.registry.offsetGroup(request.groupId)
    if (group === null) turn.out.answer(request.groupId, request.reply, leaveFailed(noMember(request.groupId)))
    else if (group.type === 'consumer') group.leaveClassic(request, turn)
    else leaveGroup(group, request, turn)
  }

  consumerHeartbeat(request: ConsumerHeartbeat, { nowMs, out }: Turn): void {
    const { groupId } = request
    if (this.registry.isShareGroup(groupId))
      return out.answer(groupId, request.reply, rejected(notConsumerGroup(groupId)))
    const group = this.registry.offsetGroup(groupId)
    if (group?.type === 'consumer') return group.heartbeat(request, nowMs, out)
    const created = this.registry.newConsumer(groupId)
    const hasMembers = group !== null && group.state !== 'Empty'
    const problem = hasMembers ? upgradeProblem(group, created, request) : null
    if (problem !== null) return out.answer(groupId, request.reply, rejected(problem))
    this.registry.put(created)
    if (hasMembers) upgrade(group, created, nowMs, out)
    created.heartbeat(request, nowMs, out)
    if (group === null || hasMembers) return
    if (created.exists) group.erase(out)
    else this.registry.put(group)
  }

  /** Converts the group to a classic one if the last member of the consumer protocol has left it. */
  settle(groupId: string, turn: Turn): void {
    const group = this.registry.offsetGroup(groupId)
    if (group?.type !== 'consumer' || !group.reconciler.becomesClassic) return
    const created = this.registry.newClassic(groupId)
    downgrade(group, created, turn, () => this.registry.put(created))
  }
}

function notConsumerGroup(groupId: string): Rejection {
  const message = `group ${groupId.slice(0, 249)} is a share group, not a consumer group: use another group id`
  return rejection(ErrorCode.GROUP_ID_NOT_FOUND, message)
}

/** A group that does not exist has no such member; an empty group id is invalid. */
function noMember(groupId: string): ErrorCode {
  return groupId === '' ? ErrorCode.INVALID_GROUP_ID : ErrorCode.UNKNOWN_MEMBER_ID
}
