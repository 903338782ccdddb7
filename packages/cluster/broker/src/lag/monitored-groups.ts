import { STATE_BUDGETS, sum } from '@millrace/base'
import type { GroupView } from '@millrace/groups'

/** The memory for one partition's lag window and its three metric series, without the group ID in their labels. */
const PARTITION_BYTES = 2400
const SERIES_PER_PARTITION = 3
/** A group's own metric series cost as much as this many partitions. */
const GROUP_PARTITIONS = 3

/**
 * Returns the IDs of the groups that lag monitoring has memory for, and the number of the others. Groups with members
 * come first, and the groups that have been idle longest come last.
 */
export function selectMonitored(views: Iterable<GroupView>): { ids: ReadonlySet<string>; omitted: number } {
  const groups = Array.from(views, (view) => ({ id: view.groupId, bytes: cost(view), activeMs: activeMs(view) }))
  let leftBytes = STATE_BUDGETS.lagMonitoring
  if (sum(groups.map(({ bytes }) => bytes)) > leftBytes) groups.sort((a, b) => b.activeMs - a.activeMs)
  const ids = new Set<string>()
  for (const { id, bytes } of groups) {
    if (bytes > leftBytes) continue
    leftBytes -= bytes
    ids.add(id)
  }
  return { ids, omitted: groups.length - ids.size }
}

function cost(group: GroupView): number {
  const count = group.offsetCount + sum(group.sharePartitions().map(({ partitions }) => partitions.length))
  return (GROUP_PARTITIONS + count) * (PARTITION_BYTES + SERIES_PER_PARTITION * group.groupId.length)
}

function activeMs({ type, members, idleSinceMs, rebalances }: GroupView): number {
  if (type === 'share' && members === 0) return rebalances.at(-1)?.endedMs ?? 0
  return idleSinceMs ?? Number.MAX_SAFE_INTEGER
}
