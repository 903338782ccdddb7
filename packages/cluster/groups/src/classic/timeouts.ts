import type { GroupDecisionBuilder, Turn } from '../decision.ts'
import type { RebalanceReason } from '../shard-interface.ts'
import type { JoinPhase } from './join-phase.ts'
import type { ClassicMember } from './member.ts'
import type { PendingIds } from './pending-ids.ts'
import type { Roster } from './roster.ts'

/** The parts of a classic group that time out, and what happens then. */
interface TimedGroup {
  readonly roster: Roster
  readonly pending: PendingIds
  readonly joinPhase: JoinPhase | null
  syncDueMs: number
  cause(reason: RebalanceReason, member: ClassicMember | null, detail: string, nowMs: number): void
  remove(member: ClassicMember, out: GroupDecisionBuilder): void
  membersLost(turn: Turn): void
  prepareRebalance(turn: Turn): void
}

export function earliestDueMs({ roster, pending, joinPhase, syncDueMs }: TimedGroup): number {
  let dueMs = Math.min(syncDueMs, joinPhase?.dueMs ?? Number.POSITIVE_INFINITY, pending.earliestDueMs)
  for (const member of roster) dueMs = Math.min(dueMs, member.sessionDueMs)
  return dueMs
}

/** Removes members whose session has expired, and member ids that no client has joined with. */
export function expireMembers(group: TimedGroup, turn: Turn): void {
  let lost = false
  const forgotten = group.pending.expire(turn.nowMs)
  for (const member of group.roster) {
    if (member.sessionDueMs > turn.nowMs) continue
    if (member.isWaiting && !member.isNew) {
      member.sessionDueMs = Number.POSITIVE_INFINITY
      continue
    }
    group.cause('session-timeout', member, '', turn.nowMs)
    group.remove(member, turn.out)
    lost = true
  }
  // The rebalance may have been waiting only for these members.
  if (lost || (forgotten && group.joinPhase !== null)) group.membersLost(turn)
}

/** Removes members that have not requested their assignment, and starts a rebalance for their partitions. */
export function expireUnsynced(group: TimedGroup, turn: Turn): void {
  group.syncDueMs = Number.POSITIVE_INFINITY
  const silent = [...group.roster].filter((member) => !member.synced)
  for (const member of silent) {
    group.cause('rebalance-timeout', member, 'it sent no SyncGroup in time', turn.nowMs)
    group.remove(member, turn.out)
  }
  if (silent.length > 0) group.prepareRebalance(turn)
}
