import type { FirstRecord } from '@millrace/client'
import type { GroupLag } from '../node-groups.ts'
import type { GroupTracker, TrackedPosition } from './group-tracker.ts'
import type { RefreshContext } from './refresh-context.ts'
import type { NodeEndpoints } from './traffic-reader.ts'

/** In one refresh. */
const MAX_PARTITIONS = 500
const MAX_GROUPS = 20

interface LagCheck {
  readonly tracker: GroupTracker
  readonly position: TrackedPosition
}

/**
 * Transaction markers and aborted records can follow the offset of a group that is caught up. Only a fetch distinguishes them from records. Without
 * the Read permission, the group coordinator is queried, if it is a Millrace node.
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
    // It is among the first at the next refresh.
    if (denied.has(tracker) && !reported.has(tracker)) continue
    const { offset, state } = found[at] as FirstRecord
    tracker.recordFirstUnread(
      position,
      { offset: Math.max(offset, findFirstUnread(reported.get(tracker) ?? [], position)), state },
      world.wallMs(),
    )
  }
}

/** Empty if the coordinator does not report it. */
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
  const same = reported.find((one) => one.topic === topic && one.partition === partition && one.offset === committed)
  return same === undefined || same.logEnd === null || same.lag === null ? committed : same.logEnd - same.lag
}
