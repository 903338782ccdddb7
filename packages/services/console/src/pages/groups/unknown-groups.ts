import type { ClusterSnapshot, Gap } from '@millrace/diagnostics'

export const UNKNOWN_GROUPS = 'The state of some groups is unknown.'

/** Why the groups of a snapshot are old or missing; null if they are not. */
export function groupsGap({ gaps }: Pick<ClusterSnapshot, 'gaps'>): Gap | null {
  return gaps.find(({ what }) => what === 'Groups' || what === 'Offsets of groups') ?? null
}

/** Whether the topics and offsets of every group are known. Otherwise no page claims "none" or "all". */
export function knowsAllGroups(snapshot: ClusterSnapshot): boolean {
  return groupsGap(snapshot) === null && [...snapshot.groups.values()].every(({ unread }) => unread !== null)
}
