import { truncateText, ErrorCode } from '@millrace/base'
import type { Random } from '@millrace/base'
import type { JoinGroup } from '../requests.ts'
import type { CallContext } from '../decision.ts'
import { mustRevoke, subscribedTopics } from './consumer-protocol.ts'
import type { ClassicGroup } from './group.ts'
import { ClassicMember, copyJoinParams } from './member.ts'
import { joinSucceeded, joinFailed } from './responses.ts'

/**
 * How long a new member may wait for its JoinGroup response before it is removed. By then the client has timed out and
 * joined again.
 */
const NEW_MEMBER_TIMEOUT_MS = 5 * 60 * 1000

/** JoinGroup, all versions. The caller has already checked the fields of the request. */
export function joinGroup(group: ClassicGroup, request: JoinGroup, call: CallContext, random: Random): void {
  const fail = (error: ErrorCode, memberId = request.memberId): void =>
    call.out.respond(group.groupId, request.reply, joinFailed(memberId, error))
  const known = knownMember(group, request)
  if (!hasCapacity(group, known)) {
    removeOverMaxSize(group, request.memberId, call)
    fail(ErrorCode.GROUP_MAX_SIZE_REACHED, '')
  } else if (!hasCommonProtocol(group, request, known)) fail(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  else if (request.memberId === '') joinUnknown(group, request, call, random)
  else if (request.groupInstanceId === null && group.pending.has(request.memberId))
    addMember(group, request, request.memberId, call)
  else {
    const error = group.members.check(request.memberId, request.groupInstanceId)
    const member = group.members.get(request.memberId)
    if (error !== ErrorCode.NONE || member === null) fail(error)
    else rejoin(group, request, member, call)
  }
}

/**
 * Finds the existing member that a JoinGroup refers to: a member that rejoins, or a static member whose instance id a
 * new process is taking over.
 */
function knownMember({ members }: ClassicGroup, { memberId, groupInstanceId }: JoinGroup): ClassicMember | null {
  const isReplaced = memberId === '' && groupInstanceId !== null
  return members.get(isReplaced ? (members.staticMemberId(groupInstanceId) ?? '') : memberId)
}

/**
 * Whether the group has room for the member. During a rebalance, only members that have already rejoined count towards
 * the limit. Once it is reached, even existing members that have yet to rejoin are rejected.
 */
function hasCapacity(group: ClassicGroup, known: ClassicMember | null): boolean {
  const { maxSize } = group.config
  switch (group.state) {
    case 'Empty':
      return true
    case 'PreparingRebalance':
      return (known !== null && known.join !== null) || group.members.joined < maxSize
    default:
      return known !== null || group.members.size < maxSize
  }
}

function removeOverMaxSize(group: ClassicGroup, memberId: string, call: CallContext): void {
  group.pending.remove(memberId)
  const member = group.members.get(memberId)
  if (member !== null) {
    group.recordCause('removed', member, 'more members than group.max.size', call.nowMs)
    group.remove(member, call.out)
  }
  group.maybeCompleteJoin(call)
}

function hasCommonProtocol(
  group: ClassicGroup,
  { protocolType, protocols }: JoinGroup,
  known: ClassicMember | null,
): boolean {
  if (protocolType === '' || protocols.length === 0) return false
  if (group.state === 'Empty') return true
  const names = protocols.map(({ name }) => name)
  return protocolType === group.protocolType && group.members.supportsOneOf(names, known)
}

function joinUnknown(group: ClassicGroup, request: JoinGroup, call: CallContext, random: Random): void {
  const { groupInstanceId, clientId } = request
  const memberId = newMemberId(groupInstanceId ?? clientId, random)
  if (groupInstanceId !== null) {
    const replaced = group.members.get(group.members.staticMemberId(groupInstanceId) ?? '')
    if (replaced === null) addMember(group, request, memberId, call)
    else replaceStatic(group, request, replaced, memberId, call)
  } else if (request.requireKnownMemberId) {
    // Make the client rejoin with its member id. Otherwise a client that misses the first response would leave a dead
    // member behind with every retry.
    const untilMs = call.nowMs + request.sessionTimeoutMs
    group.pending.add(memberId, untilMs)
    group.wakeAt(untilMs)
    call.out.respond(group.groupId, request.reply, joinFailed(memberId, ErrorCode.MEMBER_ID_REQUIRED))
  } else addMember(group, request, memberId, call)
}

function addMember(group: ClassicGroup, request: JoinGroup, memberId: string, call: CallContext): void {
  const member = new ClassicMember(memberId, request.groupInstanceId, copyJoinParams(request))
  group.pending.remove(memberId)
  if (group.members.size === 0) group.protocolType = request.protocolType
  if (group.joinPhase !== null) group.joinPhase.hasNewMembers = true
  group.members.add(member)
  member.isNew = true
  member.join = request.reply
  member.sessionDueMs = call.nowMs + NEW_MEMBER_TIMEOUT_MS
  group.wakeAt(member.sessionDueMs)
  group.recordCause('joined', member, request.reason ?? '', call.nowMs)
  group.membersChanged(call)
}

function rejoin(group: ClassicGroup, request: JoinGroup, member: ClassicMember, call: CallContext): void {
  const { out, nowMs } = call
  const same = member.matches(request.protocols)
  const isLeader = group.members.leader === member.memberId
  switch (group.state) {
    case 'Empty':
      out.respond(group.groupId, request.reply, joinFailed(member.memberId, ErrorCode.UNKNOWN_MEMBER_ID))
      return
    case 'CompletingRebalance':
    case 'Stable':
      // A member that rejoins with unchanged metadata may have missed the JoinGroup response, so send the response
      // again. The exception is the leader of a stable group, which rejoins to request a new assignment.
      if (same && !(isLeader && group.state === 'Stable')) {
        group.restartSession(member, nowMs)
        out.respond(group.groupId, request.reply, joinSucceeded(group, member))
        return
      }
      group.recordCause(same ? 'leader-rejoined' : 'subscription-changed', member, request.reason ?? '', nowMs)
      break
    default:
      if (!same) group.recordCause('subscription-changed', member, request.reason ?? '', nowMs)
  }
  awaitJoin(group, request, member, call)
  group.membersChanged(call)
}

/** Holds a JoinGroup until the join phase ends, replacing any earlier JoinGroup from the same member. */
function awaitJoin(group: ClassicGroup, request: JoinGroup, member: ClassicMember, call: CallContext): void {
  group.respondToJoin(member, call.out, joinFailed(member.memberId, ErrorCode.REBALANCE_IN_PROGRESS))
  group.members.setJoinParams(member, copyJoinParams(request))
  member.join = request.reply
}

/**
 * Replaces a static member that has restarted and joins without a member id. The old process is fenced.
 *
 * A stable group normally needs no rebalance if its protocol and the member's topics are unchanged. The exception is
 * when the old process was about to trigger a rebalance, either to assign new partitions as the leader or to hand over
 * revoked partitions. The new process knows nothing of this, so the coordinator must start that rebalance.
 */
function replaceStatic(
  group: ClassicGroup,
  request: JoinGroup,
  old: ClassicMember,
  memberId: string,
  call: CallContext,
): void {
  const { nowMs, out } = call
  const oldLeader = group.members.leader ?? ''
  const subscribed = subscriptionKey(group, old)
  group.respondToJoin(old, out, joinFailed(old.memberId, ErrorCode.FENCED_INSTANCE_ID))
  group.respondToSync(old, out, ErrorCode.FENCED_INSTANCE_ID)
  const member = new ClassicMember(memberId, request.groupInstanceId, copyJoinParams(request))
  member.assignment = old.assignment
  member.synced = old.synced
  group.members.replace(old, member)
  group.restartSession(member, nowMs)
  const isLeader = group.members.leader === memberId
  if (isLeader || mustRevoke({ metadata: old.metadata(group.protocol), assignment: old.assignment }))
    group.checkCoverageAfterRestart(request, call)
  const isSame = subscriptionKey(group, member) === subscribed
  if (group.state === 'Stable' && group.members.selectProtocol() === group.protocol && isSame) {
    group.write(out)
    const response = request.supportsSkippingAssignment
      ? { ...joinSucceeded(group, member), skipAssignment: isLeader }
      : // Report the old leader ID, so that the member does not compute a new assignment.
        { ...joinSucceeded(group, member), leader: oldLeader, members: [] }
    out.respond(group.groupId, request.reply, response)
    return
  }
  member.join = request.reply
  group.recordCause('static-replaced', member, request.reason ?? '', nowMs)
  group.membersChanged(call)
}

/**
 * Returns a key for comparing a member's subscribed topics across a restart. The key omits owned partitions and
 * assignor data, which change on every restart. If the member is not a consumer, we cannot decode its topics. The key
 * is then constant, so a restart never looks like a subscription change.
 */
function subscriptionKey({ isConsumerProtocol, protocol }: ClassicGroup, member: ClassicMember): string {
  const topics = isConsumerProtocol ? subscribedTopics(member.metadata(protocol)) : null
  return JSON.stringify(topics?.toSorted() ?? [])
}

/**
 * The maximum length of a member id's prefix. Longer prefixes are truncated so that the whole id fits into a protocol
 * string.
 */
const MAX_PREFIX = 255

/** Generates a unique member id: the prefix and a random UUID. */
function newMemberId(prefix: string, random: Random): string {
  return `${truncateText(prefix, MAX_PREFIX)}-${randomUuidString(random)}`
}

function randomUuidString(random: Random): string {
  const bytes = new Uint8Array(16)
  random.fill(bytes)
  bytes[6] = ((bytes[6] as number) & 0x0f) | 0x40
  bytes[8] = ((bytes[8] as number) & 0x3f) | 0x80
  const hex = Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')
  return [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20)].join('-')
}
