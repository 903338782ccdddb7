import { beginningOf, ErrorCode } from '@millrace/base'
import type { Random } from '@millrace/base'
import type { JoinGroup } from '../requests.ts'
import type { Turn } from '../decision.ts'
import { mustRevoke, subscribedTopics } from './consumer-protocol.ts'
import type { ClassicGroup } from './group.ts'
import { ClassicMember, termsOf } from './member.ts'
import { joined, joinFailed } from './responses.ts'

/**
 * A new member is removed after waiting this long for a rebalance: its client has timed out by then and rejoined.
 */
const NEW_MEMBER_TIMEOUT_MS = 5 * 60 * 1000

/** JoinGroup, all versions. The caller has already checked the fields of the request. */
export function joinGroup(group: ClassicGroup, request: JoinGroup, turn: Turn, random: Random): void {
  const fail = (error: ErrorCode, memberId = request.memberId): void =>
    turn.out.answer(group.groupId, request.reply, joinFailed(memberId, error))
  const known = knownMember(group, request)
  if (!hasRoom(group, known)) {
    removeForLackOfRoom(group, request.memberId, turn)
    fail(ErrorCode.GROUP_MAX_SIZE_REACHED, '')
  } else if (!hasCommonProtocol(group, request, known)) fail(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
  else if (request.memberId === '') joinUnknown(group, request, turn, random)
  else if (request.groupInstanceId === null && group.pending.has(request.memberId))
    addMember(group, request, request.memberId, turn)
  else {
    const error = group.roster.check(request.memberId, request.groupInstanceId)
    const member = group.roster.get(request.memberId)
    if (error !== ErrorCode.NONE || member === null) fail(error)
    else rejoin(group, request, member, turn)
  }
}

/** The member that rejoins, or that is replaced because its instance id is used by another process now. */
function knownMember({ roster }: ClassicGroup, { memberId, groupInstanceId }: JoinGroup): ClassicMember | null {
  const isReplaced = memberId === '' && groupInstanceId !== null
  return roster.get(isReplaced ? (roster.staticMemberId(groupInstanceId) ?? '') : memberId)
}

/** During a rebalance only members that have joined count, so the last ones to join are rejected. */
function hasRoom(group: ClassicGroup, known: ClassicMember | null): boolean {
  const { maxSize } = group.config
  switch (group.state) {
    case 'Empty':
      return true
    case 'PreparingRebalance':
      return (known !== null && known.join !== null) || group.roster.joined < maxSize
    default:
      return known !== null || group.roster.size < maxSize
  }
}

function removeForLackOfRoom(group: ClassicGroup, memberId: string, turn: Turn): void {
  group.pending.remove(memberId)
  const member = group.roster.get(memberId)
  if (member !== null) {
    group.cause('removed', member, 'more members than group.max.size', turn.nowMs)
    group.remove(member, turn.out)
  }
  group.joinedOrLeft(turn)
}

function hasCommonProtocol(
  group: ClassicGroup,
  { protocolType, protocols }: JoinGroup,
  known: ClassicMember | null,
): boolean {
  if (protocolType === '' || protocols.length === 0) return false
  if (group.state === 'Empty') return true
  const names = protocols.map(({ name }) => name)
  return protocolType === group.protocolType && group.roster.supportsOneOf(names, known)
}

function joinUnknown(group: ClassicGroup, request: JoinGroup, turn: Turn, random: Random): void {
  const { groupInstanceId, clientId } = request
  const memberId = newMemberId(groupInstanceId ?? clientId, random)
  if (groupInstanceId !== null) {
    const replaced = group.roster.get(group.roster.staticMemberId(groupInstanceId) ?? '')
    if (replaced === null) addMember(group, request, memberId, turn)
    else replaceStatic(group, request, replaced, memberId, turn)
  } else if (request.requireKnownMemberId) {
    // Without this step a client that misses the first response would leave a dead member behind with every retry.
    const untilMs = turn.nowMs + request.sessionTimeoutMs
    group.pending.remember(memberId, untilMs)
    group.wakeAt(untilMs)
    turn.out.answer(group.groupId, request.reply, joinFailed(memberId, ErrorCode.MEMBER_ID_REQUIRED))
  } else addMember(group, request, memberId, turn)
}

function addMember(group: ClassicGroup, request: JoinGroup, memberId: string, turn: Turn): void {
  const member = new ClassicMember(memberId, request.groupInstanceId, termsOf(request))
  group.pending.remove(memberId)
  if (group.roster.size === 0) group.protocolType = request.protocolType
  if (group.joinPhase !== null) group.joinPhase.hasNewMembers = true
  group.roster.add(member)
  member.isNew = true
  member.join = request.reply
  member.sessionDueMs = turn.nowMs + NEW_MEMBER_TIMEOUT_MS
  group.wakeAt(member.sessionDueMs)
  group.cause('joined', member, request.reason ?? '', turn.nowMs)
  group.membersChanged(turn)
}

function rejoin(group: ClassicGroup, request: JoinGroup, member: ClassicMember, turn: Turn): void {
  const { out, nowMs } = turn
  const same = member.matches(request.protocols)
  const leads = group.roster.leader === member.memberId
  switch (group.state) {
    case 'Empty':
      out.answer(group.groupId, request.reply, joinFailed(member.memberId, ErrorCode.UNKNOWN_MEMBER_ID))
      return
    case 'CompletingRebalance':
    case 'Stable':
      // The member may have missed the response of this generation. But a leader that joins a stable group asks for a
      // new assignment.
      if (same && !(leads && group.state === 'Stable')) {
        group.restartSession(member, nowMs)
        out.answer(group.groupId, request.reply, joined(group, member))
        return
      }
      group.cause(same ? 'leader-rejoined' : 'subscription-changed', member, request.reason ?? '', nowMs)
      break
    default:
      if (!same) group.cause('subscription-changed', member, request.reason ?? '', nowMs)
  }
  awaitJoin(group, request, member, turn)
  group.membersChanged(turn)
}

/** A second JoinGroup of a member replaces the first one. */
function awaitJoin(group: ClassicGroup, request: JoinGroup, member: ClassicMember, turn: Turn): void {
  group.respondToJoin(member, turn.out, joinFailed(member.memberId, ErrorCode.REBALANCE_IN_PROGRESS))
  group.roster.setTerms(member, termsOf(request))
  member.join = request.reply
}

/**
 * A static member that restarts joins without a member id and replaces its previous incarnation, which is fenced. No rebalance
 * is needed while the group is stable, and its protocol and the topics of the member stay the same. But the new process does not know
 * that the old one had to rejoin: as the leader for new partitions, or to pass on those that it revoked.
 */
function replaceStatic(
  group: ClassicGroup,
  request: JoinGroup,
  old: ClassicMember,
  memberId: string,
  turn: Turn,
): void {
  const { nowMs, out } = turn
  const oldLeader = group.roster.leader ?? ''
  const subscribed = subscriptionOf(group, old)
  group.respondToJoin(old, out, joinFailed(old.memberId, ErrorCode.FENCED_INSTANCE_ID))
  group.respondToSync(old, out, ErrorCode.FENCED_INSTANCE_ID)
  const member = new ClassicMember(memberId, request.groupInstanceId, termsOf(request))
  member.assignment = old.assignment
  member.synced = old.synced
  group.roster.replace(old, member)
  group.restartSession(member, nowMs)
  const leads = group.roster.leader === memberId
  if (leads || mustRevoke({ metadata: old.metadata(group.protocol), assignment: old.assignment }))
    group.checkCoverageAfterRestart(request, turn)
  const isSame = subscriptionOf(group, member) === subscribed
  if (group.state === 'Stable' && group.roster.elected() === group.protocol && isSame) {
    group.write(out)
    const response = request.supportsSkippingAssignment
      ? { ...joined(group, member), skipAssignment: leads }
      : // A member that sees its own id as the leader would compute a new assignment.
        { ...joined(group, member), leader: oldLeader, members: [] }
    out.answer(group.groupId, request.reply, response)
    return
  }
  member.join = request.reply
  group.cause('static-replaced', member, request.reason ?? '', nowMs)
  group.membersChanged(turn)
}

/**
 * What a member subscribes to, for comparison. Consumers also send what they own and data of their assignor, which are
 * different after a restart. Other types of members have no topics that the coordinator knows; their assignment stays.
 */
function subscriptionOf({ isConsumerProtocol, protocol }: ClassicGroup, member: ClassicMember): string {
  const topics = isConsumerProtocol ? subscribedTopics(member.metadata(protocol)) : null
  return JSON.stringify(topics?.toSorted() ?? [])
}

/** The prefix can be as long as a string of the protocol; the member id must fit into one too. */
const MAX_PREFIX = 255

/** Generates a unique member id: the prefix and a random UUID. */
function newMemberId(prefix: string, random: Random): string {
  return `${beginningOf(prefix, MAX_PREFIX)}-${uuidText(random)}`
}

function uuidText(random: Random): string {
  const bytes = new Uint8Array(16)
  random.fill(bytes)
  bytes[6] = ((bytes[6] as number) & 0x0f) | 0x40
  bytes[8] = ((bytes[8] as number) & 0x3f) | 0x80
  const hex = Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')
  return [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20), hex.slice(20)].join('-')
}
