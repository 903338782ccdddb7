import type { TestCluster } from '@millrace/testing'

/**
 * Removes all members of all groups, so that the successor of a killed worker need not wait until its sessions have
 * expired.
 */
export async function endSessions({ client }: Pick<TestCluster, 'client'>): Promise<void> {
  const { groups } = client.admin
  // Ignore errors: removing a member fails if its session has just expired.
  for (const { groupId } of await groups.list()) await groups.removeMembers(groupId).catch(() => undefined)
}
