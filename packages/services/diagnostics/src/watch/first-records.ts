import type { FirstRecord } from '@millrace/client'
import type { GroupLag } from '../node-groups.ts'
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
 * Finds each group's first unread record. A caught-up group can appear to lag if only transaction markers or aborted
 * records follow its offset, and only a fetch can tell.
 *
 * Without Read permission, this queries the group coordinator instead, if it is a Millrace node.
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
    // The limit on coordinator queries was reached before this group. Leave it unchecked, so that the next refresh
    // handles it early.
    if (denied.has(tracker) && !reported.has(tracker)) continue
    const { offset, state } = found[at] as FirstRecord
    tracker.recordFirstUnread(
      position,
      { offset: Math.max(offset, findFirstUnread(reported.get(tracker) ?? [], position)), state },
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
    const body = await nodes.get(membership.coordinator, `/groups/${encodeURIComponent(listing.groupId)}`)
    return (JSON.parse(body) as { readonly partitions?: GroupLag['partitions'] }).partitions ?? []
  } catch {
    return []
  }
}

function findFirstUnread(reported: GroupLag['partitions'], { topic, partition, committed }: TrackedPosition): number {
  const same = reported.find(
    (entry) => entry.topic === topic && entry.partition === partition && entry.offset === committed,
  )
  return same === undefined || same.logEnd === null || same.lag === null ? committed : same.logEnd - same.lag
}
