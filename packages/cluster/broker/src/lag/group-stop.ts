import { type MemberFailure, parseLeaveReason } from '@millrace/base'
import type { GroupView, RebalanceReason } from '@millrace/groups'
import type { GroupStop, Position } from './types.ts'

const DEPARTURES: ReadonlySet<RebalanceReason> = new Set(['left', 'removed', 'session-timeout', 'rebalance-timeout'])

/** Failures belong to one crash loop if they are this recent. Kubernetes waits up to 5 minutes before a restart. */
const CRASH_LOOP_MS = 15 * 60_000

/** Returns when and why a group has stopped. Returns null if its members work, or it commits without any. */
export function findStop(group: GroupView, positions: readonly Position[], nowMs: number): GroupStop | null {
  return group.isAbandoned ? findDeparture(group, positions) : findCrashLoop(group, positions, nowMs)
}

/** A supervisor restarts a failed member, so a group can have members although it never gets past a record. */
function findCrashLoop({ failures }: GroupView, positions: readonly Position[], nowMs: number): GroupStop | null {
  const [first, last] = failures
  if (first === undefined || last === undefined || nowMs - first.atMs > CRASH_LOOP_MS) return null
  const failure = parseLeaveReason(last.cause.detail)
  if (!failure?.record || !isUnresolved(failure, positions)) return null
  return { sinceMs: first.atMs, cause: last.cause, failure }
}

function findDeparture(group: GroupView, positions: readonly Position[]): GroupStop {
  const causes = group.rebalances.flatMap((rebalance) => rebalance.causes)
  const departures = causes
    .slice(causes.findLastIndex(({ reason }) => reason === 'joined') + 1)
    .filter(({ reason }) => DEPARTURES.has(reason))
  // A failure explains more than the orderly shutdown of the other members that followed it.
  const cause =
    departures.findLast(({ detail }) => isUnresolved(parseLeaveReason(detail), positions)) ?? departures.at(-1) ?? null
  return { sinceMs: group.idleSinceMs, cause, failure: parseLeaveReason(cause?.detail ?? '') }
}

/** Whether there is a failure, and the group has not committed an offset past its record. */
function isUnresolved(failure: MemberFailure | null, positions: readonly Position[]): boolean {
  if (failure === null) return false
  const { record } = failure
  return !positions.some(
    ({ topic, partition, offset }) =>
      topic === record?.topic && partition === record.partition && offset > record.offset,
  )
}
