import { partitionKey } from '@millrace/base'
import { DescribeGroupsApi } from '@millrace/protocol'
import { checkResponse } from '../../cluster/check-response.ts'
import type { Connection } from '../../cluster/connection.ts'
import type { TopicPartition } from '../../records/topic-partition.ts'
import type { MembershipDeps } from './membership.ts'
import { decodeAssignment, decodeSubscription } from './subscription-messages.ts'

interface RestartedMember {
  readonly group: string
  readonly topics: readonly string[]
  readonly assignment: readonly TopicPartition[]
}

/**
 * Whether a restarted static member of a classic group must rejoin to force a rebalance. Resolves with true if the
 * group cannot be checked.
 *
 * Apache Kafka gives such a member its previous assignment without a rebalance. If the member's subscription has
 * changed, or partitions were added or revoked in the meantime, some partitions would never be assigned to anyone.
 */
export async function isAssignmentOutdated(
  { cluster, coordinators, signal }: MembershipDeps,
  { group, topics, assignment }: RestartedMember,
): Promise<boolean> {
  if (assignment.some(({ topic }) => !topics.includes(topic))) return true
  try {
    const query = (connection: Connection): Promise<readonly DescribedMember[]> => stableMembers(connection, group)
    const members = await coordinators.queryOne(group, query, cluster.retryPolicy(signal))
    const subscribed = [...new Set(members.flatMap((member) => member.topics))]
    const covered = new Set(members.flatMap(({ partitions }) => partitions.map(partitionKey)))
    await cluster.update(subscribed)
    return subscribed.some((topic) =>
      cluster.cachedTopic(topic)?.partitions.some(({ partition }) => !covered.has(partitionKey({ topic, partition }))),
    )
  } catch {
    return true
  }
}

interface DescribedMember {
  readonly topics: readonly string[]
  /**
   * The member's assigned partitions, plus those that it is revoking. The partitions being revoked are not orphaned,
   * because the member triggers a rebalance once it has released them.
   */
  readonly partitions: readonly TopicPartition[]
}

/** Describes the group's members. Resolves with an empty list if the group is already rebalancing. */
async function stableMembers(connection: Connection, groupId: string): Promise<readonly DescribedMember[]> {
  const { groups } = await connection.send(DescribeGroupsApi, { groups: [groupId], includeAuthorizedOperations: false })
  const [group] = groups
  checkResponse(group, `group ${groupId}`)
  if (group?.groupState !== 'Stable') return []
  // Decode the subscriptions as version 0 unless the assignor is `cooperative-sticky`. Custom assignors use the version
  // 0 layout, but write their own version numbers.
  const maxVersion = group.protocolData === 'cooperative-sticky' ? undefined : 0
  return group.members.map(({ memberMetadata, memberAssignment }) => {
    const { topics, owned } = decodeSubscription(memberMetadata, maxVersion)
    return { topics, partitions: [...decodeAssignment(memberAssignment).partitions, ...owned] }
  })
}
