// Estimates the heap size of groups. `test/footprint.slow.test.ts` compares the estimates with the real heap.
import type { ClassicGroup } from './classic/group.ts'
import type { ConsumerGroup } from './consumer/group.ts'
import type { ShareGroup } from './share/group.ts'

type Group = ClassicGroup | ConsumerGroup | ShareGroup

/** The size of a group without its ID, members and offsets. */
const GROUP_BYTES = { classic: 1500, consumer: 5000, share: 3000 }
const MEMBER_BYTES = 1500
const PENDING_MEMBER_BYTES = 200
/** The size of a subscribed topic or a supported protocol, without its name. */
export const NAME_BYTES = 150
const ASSIGNED_PARTITION_BYTES = 120
/**
 * A share group is also charged for the delivery state that it causes on other brokers, because only its coordinator
 * knows the client and can refuse it.
 */
export const SHARE_PARTITION_BYTES = 1500
const REBALANCE_BYTES = 400
const CAUSE_BYTES = 200
/** Measuring visits every member, so a group is measured after one change for this many members. */
const MEMBERS_PER_CHANGE = 16

export function emptyGroupBytes(type: Group['type'], groupId: string): number {
  return GROUP_BYTES[type] + 2 * groupId.length
}

/** Returns the size of a member without its subscription. The member ID usually contains the client ID. */
export function bareMemberBytes({ clientId }: { readonly clientId: string }): number {
  return MEMBER_BYTES + 2 * clientId.length
}

/** The size of what members add to a group. */
export class Footprint {
  private membershipBytes = 0
  private historyBytes = 0
  private peakBytes = 0
  private changes = 0

  get bytes(): number {
    return this.membershipBytes + this.historyBytes
  }

  /** The room that former members have left. It is not claimed again, so a restart is never refused. */
  get vacatedBytes(): number {
    return this.peakBytes - this.membershipBytes
  }

  changed(group: Group): void {
    if (++this.changes * MEMBERS_PER_CHANGE < group.size) return
    this.changes = 0
    this.membershipBytes = group.memberBytes + membershipOverhead(group)
    this.peakBytes = Math.max(this.peakBytes, this.membershipBytes)
    this.historyBytes = 0
    for (const { causes, moves } of group.rebalances) {
      const { clientId = '', detail = '' } = causes[0] ?? {}
      const causeBytes = CAUSE_BYTES + 2 * clientId.length + detail.length
      this.historyBytes += REBALANCE_BYTES + causes.length * causeBytes + moves.length * CAUSE_BYTES
    }
  }
}

function membershipOverhead(group: Group): number {
  let bytes = 0
  if (group.type === 'classic') {
    for (const { joinParams } of group.members)
      bytes += bareMemberBytes(joinParams) + joinParams.protocols.length * NAME_BYTES
    return bytes + group.pending.size * PENDING_MEMBER_BYTES
  }
  for (const member of group.replayed.members.values()) {
    const metadata = 'metadata' in member ? member.metadata : member
    bytes += bareMemberBytes(metadata) + metadata.topicNames.length * NAME_BYTES
  }
  for (const target of group.replayed.targets.values())
    for (const partitions of target.values()) bytes += NAME_BYTES + partitions.length * ASSIGNED_PARTITION_BYTES
  if (group.type === 'share')
    for (const { known } of group.replayed.states.topics.values()) bytes += known * SHARE_PARTITION_BYTES
  else for (const [regex, topics] of group.replayed.regexes) bytes += regex.length + topics.length * NAME_BYTES
  return bytes
}
