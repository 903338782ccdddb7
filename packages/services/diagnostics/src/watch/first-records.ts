import { firstUnread } from '@millrace/base'
import type { FirstRecord } from '@millrace/client'
import { type GroupLag, groupPath } from '../node-groups.ts'
import type { GroupTracker, TrackedPosition } from './group-tracker.ts'
import type { RefreshContext } from './refresh-context.ts'
import type { NodeEndpoints } from './traffic-reader.ts'

/** The maximum number of partitions that are checked in one refresh. */
const MAX_PARTITIONS = 500
const MAX_GROUPS = 20

interface LagCheck {
  readonly tracker: GroupTracker
  readonly position: TrackedPosition
}

/**
 * Finds each group's first unread record by fetching from the group's offset. This detects groups that only appear to
 * lag, because nothing but transaction markers or aborted records follow their offset.
 *
 * If the client lacks Read permission, the group's coordinator is queried instead. Only Millrace nodes support that
 * query.
 */
export async function findFirstRecords(
  { admin, limits, slices, world }: RefreshContext,
  trackers: Iterable<GroupTracker>,
  nodes: NodeEndpoints | null,
): Promise<void> {
  const checks: LagCheck[] = []
  for (const tracker of trackers) {
    for (const position of tracker.uncertainPositions(world.wallMs())) checks.push({ tracker, position })
    await slices.maybeYield()
  }
  const asked = checks.sort((a, b) => a.position.checkAtMs - b.position.checkAtMs).slice(0, MAX_PARTITIONS)
  const found = await admin.firstRecords(
    asked.map(({ position }) => position),
    limits,
  )
  const denied = new Set(asked.filter((_, at) => found[at]?.state === 'denied').map(({ tracker }) => tracker))
  const answers = [...denied]
    .slice(0, MAX_GROUPS)
    .map(async (tracker) => [tracker, await fetchReportedLag(tracker, nodes)] as const)
  const reported = new Map(await Promise.all(answers))
  for (const [at, { tracker, position }] of asked.entries()) {
    // This group's coordinator was not queried, because the query limit was reached. Do not mark the position as
    // checked, so that it has priority in the next refresh.
    if (denied.has(tracker) && !reported.has(tracker)) continue
    const first = found[at] as FirstRecord
    tracker.recordFirstUnread(
      position,
      { ...first, ...fromReport(reported.get(tracker) ?? [], position, world.wallMs()) },
      world.wallMs(),
    )
  }
}

/** Fetches a group's lag from its coordinator, or returns an empty list if it is not reported. */
async function fetchReportedLag(
  { listing, membership }: GroupTracker,
  nodes: NodeEndpoints | null,
): Promise<GroupLag['partitions']> {
  if (nodes === null || membership === null) return []
  try {
    const body = await nodes.get(membership.coordinator, groupPath(listing.groupId))
    return (JSON.parse(body) as { readonly partitions?: GroupLag['partitions'] }).partitions ?? []
  } catch {
    return []
  }
}

/** Returns what the coordinator says about the first unread record. */
function fromReport(reported: GroupLag['partitions'], position: TrackedPosition, nowMs: number): Partial<FirstRecord> {
  const { topic, partition, committed } = position
  const same = reported.find(
    (entry) => entry.topic === topic && entry.partition === partition && entry.offset === committed,
  )
  if (same === undefined || same.logEnd === null || same.lag === null) return {}
  const offset = Math.max(position.offset, firstUnread(committed, same.logEnd, same.lag))
  return { offset, ...(same.lag > 0 && same.lagSeconds !== null && { timestamp: nowMs - 1_000 * same.lagSeconds }) }
}
