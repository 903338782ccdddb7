import type { ValueOf } from '../records/kinds.ts'
import { ClassicMember } from './member.ts'
import type { JoinParams } from './member.ts'
import type { ClassicMembers } from './members.ts'

/** The maximum size of a group's record. A generation whose record would be larger must not start. */
const MAX_RECORD_BYTES = 15 * 1024 * 1024

type StoredGroup = ValueOf<'groupMetadata'>
type StoredMember = StoredGroup['members'][number]

/** The durable part of a classic group. */
interface DurableGroup extends Omit<StoredGroup, 'leader' | 'members' | 'requestedHash'> {
  readonly members: ClassicMembers
  readonly needsRebalance: boolean
}

export function toRecordValue(
  { protocolType, generation, protocol, stateMs, members, needsRebalance }: DurableGroup,
  requestedHash: number | undefined,
): StoredGroup {
  const leader = needsRebalance ? null : members.leader
  return {
    protocolType,
    generation,
    protocol,
    leader,
    stateMs,
    members: Array.from(members, (member) => toStoredMember(member, protocol)),
    ...(requestedHash !== undefined && { requestedHash }),
  }
}

function toStoredMember(member: ClassicMember, protocol: string | null): StoredMember {
  const { memberId, groupInstanceId, joinParams, assignment } = member
  const { clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs } = joinParams
  const subscription = member.metadata(protocol)
  return {
    memberId,
    groupInstanceId,
    clientId,
    clientHost,
    rebalanceTimeoutMs,
    sessionTimeoutMs,
    subscription,
    assignment,
    ...(joinParams.protocols.length > 1 && { protocols: joinParams.protocols.map(({ name }) => name) }),
  }
}

/** Whether a worst-case estimate of the group's record size exceeds the limit. */
export function mayExceedRecord({ protocol, members }: DurableGroup): boolean {
  let bytes = 0
  for (const member of members) {
    const { memberId, groupInstanceId, joinParams, assignment } = member
    const text =
      memberId.length + (groupInstanceId?.length ?? 0) + joinParams.clientId.length + joinParams.clientHost.length
    // A UTF-16 unit takes at most three bytes in UTF-8.
    bytes += 64 + 3 * text + member.metadata(protocol).length + assignment.length
    for (const { name } of joinParams.protocols) bytes += 24 + 3 * name.length
  }
  return bytes > MAX_RECORD_BYTES
}

/** Updates the members from a record, reusing the objects of members that already exist. */
export function restore(members: ClassicMembers, { members: stored, leader, protocol }: StoredGroup): void {
  const storedIds = new Set(stored.map(({ memberId }) => memberId))
  for (const member of members) if (!storedIds.has(member.memberId)) members.remove(member)
  for (const storedMember of stored) restoreMember(members, storedMember, protocol ?? '')
  if (leader !== null && members.get(leader) !== null) members.leader = leader
}

function restoreMember(members: ClassicMembers, stored: StoredMember, protocol: string): void {
  const known = members.get(stored.memberId)
  const member = known ?? new ClassicMember(stored.memberId, stored.groupInstanceId, storedJoinParams(stored, protocol))
  member.assignment = stored.assignment
  if (known === null) {
    member.synced = true
    members.add(member)
  } else if (!isJustWritten(known, stored, protocol)) members.setJoinParams(known, storedJoinParams(stored, protocol))
}

/**
 * Rebuilds a member's join parameters from a record. The record stores metadata only for the selected protocol. Until
 * the member rejoins, its other protocols use the same metadata.
 */
function storedJoinParams(stored: StoredMember, protocol: string): JoinParams {
  const { clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs } = stored
  const protocols = (stored.protocols ?? [protocol]).map((name) => ({ name, metadata: stored.subscription }))
  // Version 0 records have no rebalance timeout, so use the session timeout instead.
  const timeoutMs = rebalanceTimeoutMs < 0 ? sessionTimeoutMs : rebalanceTimeoutMs
  return { clientId, clientHost, sessionTimeoutMs, rebalanceTimeoutMs: timeoutMs, protocols }
}

/**
 * Whether `stored` was just built from `member`, in which case both point to the same metadata buffer. Such a member
 * must not be overwritten, because it holds more information than the record.
 */
function isJustWritten(member: ClassicMember, stored: StoredMember, protocol: string): boolean {
  return member.supports(protocol) && member.metadata(protocol) === stored.subscription
}
