import { type ClusterSnapshot, type Gap, isLagKnown } from '@millrace/diagnostics'

/** Returns the reason why a snapshot's groups are stale or missing, or null if they are current. */
export function groupsGap({ gaps }: Pick<ClusterSnapshot, 'gaps'>): Gap | null {
  return gaps.find(({ what }) => what === 'Groups' || what === 'Offsets of groups') ?? null
}

/** Whether the topics and offsets of every group are known. If not, pages must not say "no group" or "all groups". */
export function knowsAllGroups(snapshot: ClusterSnapshot): boolean {
  return groupsGap(snapshot) === null && [...snapshot.groups.values()].every(isLagKnown)
}
