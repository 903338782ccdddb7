import { parseLeaveReason } from '@millrace/base'
import type { GroupView, RebalanceCause, RebalanceReason } from '@millrace/groups'
import type { GroupStop } from './types.ts'

const DEPARTURES: ReadonlySet<RebalanceReason> = new Set(['left', 'removed', 'session-timeout', 'rebalance-timeout'])

/** Returns when and why a group lost its members. Returns null if it has members, or commits without any. */
export function findStop(group: GroupView): GroupStop | null {
  if (!group.isAbandoned) return null
  const causes = group.rebalances.flatMap((rebalance) => rebalance.causes)
  const departures = causes
    .slice(causes.findLastIndex(({ reason }) => reason === 'joined') + 1)
    .filter(({ reason }) => DEPARTURES.has(reason))
  // A failure explains more than the orderly shutdown of the other members that followed it.
  const cause = departures.findLast(isFailure) ?? departures.at(-1) ?? null
  return { sinceMs: group.idleSinceMs, cause, failure: parseLeaveReason(cause?.detail ?? '') }
}

function isFailure({ detail }: RebalanceCause): boolean {
  return parseLeaveReason(detail) !== null
}
