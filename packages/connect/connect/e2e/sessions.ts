import type { TestCluster } from '@millrace/testing'

/** Removes all members from all groups, so that a new worker need not wait for a killed worker's sessions to expire. */
export async function endSessions({ client }: Pick<TestCluster, 'client'>): Promise<void> {
  const { groups } = client.admin
  // Ignore errors: removing a member fails if its session has just expired.
  for (const { groupId } of await groups.list()) await groups.removeMembers(groupId).catch(() => undefined)
}
