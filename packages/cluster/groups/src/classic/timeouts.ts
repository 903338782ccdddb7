import type { GroupDecisionBuilder, CallContext } from '../decision.ts'
import type { RebalanceReason } from '../shard-interface.ts'
import type { JoinPhase } from './join-phase.ts'
import type { ClassicMember } from './member.ts'
import type { PendingMembers } from './pending-members.ts'
import type { ClassicMembers } from './members.ts'

/** The state and callbacks of a classic group that timeout handling needs. */
interface TimedGroup {
  readonly members: ClassicMembers
  readonly pending: PendingMembers
  readonly joinPhase: JoinPhase | null
  syncDueMs: number
  recordCause(reason: RebalanceReason, member: ClassicMember | null, detail: string, nowMs: number): void
  remove(member: ClassicMember, out: GroupDecisionBuilder): void
  membersLost(call: CallContext): void
  prepareRebalance(call: CallContext): void
}

export function earliestDueMs({ members, pending, joinPhase, syncDueMs }: TimedGroup): number {
  let dueMs = Math.min(syncDueMs, joinPhase?.dueMs ?? Number.POSITIVE_INFINITY, pending.earliestDueMs)
  for (const member of members) dueMs = Math.min(dueMs, member.sessionDueMs)
  return dueMs
}

/** Removes members whose session has expired, and member ids that no client has joined with. */
export function expireMembers(group: TimedGroup, call: CallContext): void {
  let lost = false
  const forgotten = group.pending.expire(call.nowMs)
  for (const member of group.members) {
    if (member.sessionDueMs > call.nowMs) continue
    if (member.isWaiting && !member.isNew) {
      member.sessionDueMs = Number.POSITIVE_INFINITY
      continue
    }
    group.recordCause('session-timeout', member, '', call.nowMs)
    group.remove(member, call.out)
    lost = true
  }
  // Also react if a member ID has expired before its client joined. That client may have been the last one that the
  // rebalance was waiting for.
  if (lost || (forgotten && group.joinPhase !== null)) group.membersLost(call)
}

/** Removes members that have not requested their assignment, and starts a rebalance for their partitions. */
export function expireUnsynced(group: TimedGroup, call: CallContext): void {
  group.syncDueMs = Number.POSITIVE_INFINITY
  const silent = [...group.members].filter((member) => !member.synced)
  for (const member of silent) {
    group.recordCause('rebalance-timeout', member, 'it sent no SyncGroup in time', call.nowMs)
    group.remove(member, call.out)
  }
  if (silent.length > 0) group.prepareRebalance(call)
}
