import { parseLeaveReason } from '@millrace/base'
import type { GroupView, RebalanceCause, RebalanceReason } from '@millrace/groups'
import type { GroupStop, Position } from './types.ts'

const DEPARTURES: ReadonlySet<RebalanceReason> = new Set(['left', 'removed', 'session-timeout', 'rebalance-timeout'])

/** Failures belong to one crash loop if they are this recent. Kubernetes waits up to 5 minutes before a restart. */
const CRASH_LOOP_MS = 15 * 60_000

/** Returns when and why a group has stopped. Returns null if its members work, or it commits without any. */
export function findStop(group: GroupView, positions: readonly Position[], nowMs: number): GroupStop | null {
  return group.isAbandoned ? findDeparture(group) : findCrashLoop(group, positions, nowMs)
}

/** A supervisor restarts a failed member, so a group can have members although it never gets past a record. */
function findCrashLoop({ failures }: GroupView, positions: readonly Position[], nowMs: number): GroupStop | null {
  const [first, last] = failures
  if (first === undefined || last === undefined || nowMs - first.atMs > CRASH_LOOP_MS) return null
  const failure = parseLeaveReason(last.cause.detail)
  const record = failure?.record ?? null
  if (record === null) return null
  const position = positions.find(({ topic, partition }) => topic === record.topic && partition === record.partition)
  return (position?.offset ?? -1) > record.offset ? null : { sinceMs: first.atMs, cause: last.cause, failure }
}

function findDeparture(group: GroupView): GroupStop {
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
