import type { ValueOf } from '../records/kinds.ts'
import { ClassicMember } from './member.ts'
import type { MemberTerms } from './member.ts'
import type { Roster } from './roster.ts'

/** The largest record that can be written. A generation that does not fit must not start. */
const MAX_RECORD_BYTES = 15 * 1024 * 1024

type Recorded = ValueOf<'groupMetadata'>
type RecordedMember = Recorded['members'][number]

/** The durable part of a classic group. */
interface Durable extends Omit<Recorded, 'leader' | 'members' | 'requestedHash'> {
  readonly roster: Roster
  readonly needsRebalance: boolean
}

/** The value of the group's record. */
export function recorded(
  { protocolType, generation, protocol, stateMs, roster, needsRebalance }: Durable,
  requestedHash: number | undefined,
): Recorded {
  const members = Array.from(roster, (member) => recordedMember(member, protocol))
  const leader = needsRebalance ? null : roster.leader
  return {
    protocolType,
    generation,
    protocol,
    leader,
    stateMs,
    members,
    ...(requestedHash !== undefined && { requestedHash }),
  }
}

function recordedMember(member: ClassicMember, protocol: string | null): RecordedMember {
  const { memberId, groupInstanceId, terms, assignment } = member
  const { clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs } = terms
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
    ...(terms.protocols.length > 1 && { protocols: terms.protocols.map(({ name }) => name) }),
  }
}

/** Whether the record may be too large to be written, by its largest possible size. */
export function mayExceedRecord({ protocol, roster }: Durable): boolean {
  let bytes = 0
  for (const member of roster) {
    const { memberId, groupInstanceId, terms, assignment } = member
    const text = memberId.length + (groupInstanceId?.length ?? 0) + terms.clientId.length + terms.clientHost.length
    // A UTF-16 unit takes at most three bytes in UTF-8.
    bytes += 64 + 3 * text + member.metadata(protocol).length + assignment.length
    for (const { name } of terms.protocols) bytes += 24 + 3 * name.length
  }
  return bytes > MAX_RECORD_BYTES
}

/** Updates the members from a record. Known members keep their object. */
export function restore(roster: Roster, { members, leader, protocol }: Recorded): void {
  const stored = new Set(members.map(({ memberId }) => memberId))
  for (const member of roster) if (!stored.has(member.memberId)) roster.remove(member)
  for (const one of members) restoreMember(roster, one, protocol ?? '')
  if (leader !== null && roster.get(leader) !== null) roster.leader = leader
}

function restoreMember(roster: Roster, stored: RecordedMember, protocol: string): void {
  const known = roster.get(stored.memberId)
  const member = known ?? new ClassicMember(stored.memberId, stored.groupInstanceId, recordedTerms(stored, protocol))
  member.assignment = stored.assignment
  if (known === null) {
    member.synced = true
    roster.add(member)
  } else if (!isJustDecided(known, stored, protocol)) roster.setTerms(known, recordedTerms(stored, protocol))
}

/** A record contains only the metadata for the protocol that the group chose. It stands for the others until the member rejoins. */
function recordedTerms(stored: RecordedMember, protocol: string): MemberTerms {
  const { clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs } = stored
  const protocols = (stored.protocols ?? [protocol]).map((name) => ({ name, metadata: stored.subscription }))
  // Records of version 0 have one timeout for both.
  const timeoutMs = rebalanceTimeoutMs < 0 ? sessionTimeoutMs : rebalanceTimeoutMs
  return { clientId, clientHost, sessionTimeoutMs, rebalanceTimeoutMs: timeoutMs, protocols }
}

/**
 * A record that was just written refers to the member's own bytes. The member then knows more than the record contains.
 */
function isJustDecided(member: ClassicMember, stored: RecordedMember, protocol: string): boolean {
  return member.supports(protocol) && member.metadata(protocol) === stored.subscription
}
