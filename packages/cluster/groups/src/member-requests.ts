import { ErrorCode } from '@millrace/base'
import { idsFitRecord } from './id-length.ts'
import type { ClassicGroup } from './classic/group.ts'
import { joinGroup } from './classic/join.ts'
import { heartbeat, leaveGroup, leaveFailed, syncGroup } from './classic/membership.ts'
import { joinFailed, syncFailed } from './classic/responses.ts'
import { heartbeatClassic, joinClassic, leaveClassic, syncClassic } from './consumer/classic-members.ts'
import { type Rejection, rejection } from './consumer/heartbeat-checks.ts'
import { errorResponse } from './consumer/heartbeats.ts'
import { downgrade } from './migration/downgrade.ts'
import { upgrade, validateUpgrade } from './migration/upgrade.ts'
import type { GroupRegistry } from './registry.ts'
import type { ConsumerHeartbeat, Heartbeat, JoinGroup, LeaveGroup, SyncGroup } from './requests.ts'
import type { CallContext } from './decision.ts'

/**
 * The maximum number of protocols (assignors) per member. It bounds the cost of comparing them across members. Real
 * clients send only a few.
 */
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
  private readonly registry: GroupRegistry

  constructor(registry: GroupRegistry) {
    this.registry = registry
  }

  join(request: JoinGroup, call: CallContext): void {
    const { groupId, memberId, reply } = request
    const group = this.registry.offsetGroup(groupId)
    const error = this.validateJoin(request)
    if (error !== ErrorCode.NONE) call.out.respond(groupId, reply, joinFailed(memberId, error))
    else if (group?.type === 'consumer' && group.size > 0) joinClassic(group.reconciler, request, call)
    else joinGroup(this.classicToJoin(groupId, call), request, call, this.registry.context.random)
  }

  private validateJoin(request: JoinGroup): ErrorCode {
    const { groupId, memberId, sessionTimeoutMs, protocolType, protocols } = request
    if (groupId === '' || !idsFitRecord(groupId)) return ErrorCode.INVALID_GROUP_ID
    if (this.registry.isShareGroup(groupId)) return ErrorCode.INCONSISTENT_GROUP_PROTOCOL
    if (protocols.length > MAX_PROTOCOLS) return ErrorCode.INVALID_REQUEST
    if (!idsFitRecord(memberId, request.groupInstanceId, protocolType, ...protocols.map(({ name }) => name)))
      return ErrorCode.INVALID_REQUEST
    const { minSessionTimeoutMs, maxSessionTimeoutMs, consumer } = this.registry.context.config
    if (sessionTimeoutMs < minSessionTimeoutMs || sessionTimeoutMs > maxSessionTimeoutMs)
      return ErrorCode.INVALID_SESSION_TIMEOUT
    const group = this.registry.offsetGroup(groupId)
    if (group?.type === 'classic') return ErrorCode.NONE
    if (group !== null && group.size > 0)
      return consumer.migrationPolicy === 'disabled' ? ErrorCode.INCONSISTENT_GROUP_PROTOCOL : ErrorCode.NONE
    if (memberId !== '') return ErrorCode.UNKNOWN_MEMBER_ID
    // Reject an invalid join at this point. Otherwise it would convert an empty consumer group into a classic group
    // before it fails.
    return protocolType === '' || protocols.length === 0 ? ErrorCode.INCONSISTENT_GROUP_PROTOCOL : ErrorCode.NONE
  }

  /**
   * Returns the classic group with this id. Creates the group if it does not exist, and converts it if it is an empty
   * consumer group.
   */
  private classicToJoin(groupId: string, { out }: CallContext): ClassicGroup {
    const group = this.registry.offsetGroup(groupId)
    if (group?.type === 'classic') return group
    const created = this.registry.newClassic(groupId)
    // Offset retention counts from when the group became empty, so preserve that time for future coordinators.
    const hasOffsets = group !== null && this.registry.hasOffsets(groupId)
    if (hasOffsets) created.replaceEmptyGroup(group)
    group?.writeTombstones(out)
    this.registry.put(created)
    if (hasOffsets) created.write(out)
    return created
  }

  sync(request: SyncGroup, call: CallContext): void {
    const group = this.registry.offsetGroup(request.groupId)
    if (group === null) call.out.respond(request.groupId, request.reply, syncFailed(noMember(request.groupId)))
    else if (group.type === 'consumer') syncClassic(group.reconciler, request, call)
    else syncGroup(group, request, call)
  }

  heartbeat(request: Heartbeat, call: CallContext): void {
    const group = this.registry.offsetGroup(request.groupId)
    if (group === null) call.out.respond(request.groupId, request.reply, { error: noMember(request.groupId) })
    else if (group.type === 'consumer') heartbeatClassic(group.reconciler, request, call)
    else heartbeat(group, request, call)
  }

  leave(request: LeaveGroup, call: CallContext): void {
    const group = this.registry.offsetGroup(request.groupId)
    if (group === null) call.out.respond(request.groupId, request.reply, leaveFailed(noMember(request.groupId)))
    else if (group.type === 'consumer') leaveClassic(group.reconciler, request, call)
    else leaveGroup(group, request, call)
  }

  consumerHeartbeat(request: ConsumerHeartbeat, { nowMs, out }: CallContext): void {
    const { groupId } = request
    if (this.registry.isShareGroup(groupId))
      return out.respond(groupId, request.reply, errorResponse(notConsumerGroup(groupId)))
    const group = this.registry.offsetGroup(groupId)
    if (group?.type === 'consumer') return group.heartbeat(request, nowMs, out)
    const created = this.registry.newConsumer(groupId)
    const hasMembers = group !== null && group.state !== 'Empty'
    const problem = hasMembers ? validateUpgrade(group, created, request) : null
    if (problem !== null) return out.respond(groupId, request.reply, errorResponse(problem))
    this.registry.put(created)
    if (hasMembers) upgrade(group, created, nowMs, out)
    created.heartbeat(request, nowMs, out)
    if (group === null || hasMembers) return
    if (created.exists) group.writeTombstone(out)
    else this.registry.put(group)
  }

  /** Converts the group to a classic one if the last member of the consumer protocol has left it. */
  maybeDowngrade(groupId: string, call: CallContext): void {
    const group = this.registry.offsetGroup(groupId)
    if (group?.type !== 'consumer' || !group.reconciler.becomesClassic) return
    const created = this.registry.newClassic(groupId)
    downgrade(group, created, call, () => this.registry.put(created))
  }
}

function notConsumerGroup(groupId: string): Rejection {
  const message = `group ${groupId.slice(0, 249)} is a share group, not a consumer group: use another group id`
  return rejection(ErrorCode.GROUP_ID_NOT_FOUND, message)
}

/** The error for a member's request to a group that does not exist. */
function noMember(groupId: string): ErrorCode {
  return groupId === '' ? ErrorCode.INVALID_GROUP_ID : ErrorCode.UNKNOWN_MEMBER_ID
}
