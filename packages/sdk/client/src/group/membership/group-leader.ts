import type { JoinGroupResponse } from '@millrace/protocol'
import type { Cluster } from '../../cluster/cluster.ts'
import type { GroupSettings } from '../options.ts'
import { ASSIGNORS, type SharedWork } from './assignors.ts'
import { runAssignor } from './custom-assignors.ts'
import { encodeAssignment } from './subscription-messages.ts'
import { Subscriptions } from './subscriptions.ts'

/**
 * The inputs of the last assignment. `topics` has the topics of all members, not only those that the leader subscribes
 * to.
 */
interface AssignmentSnapshot {
  readonly topics: readonly string[]
  readonly partitions: string
  /**
   * The partition counts in the metadata cache at the time of the assignment. If a topic was briefly missing from the
   * cache, a custom assignor may have left it unassigned. To correct that, the group rebalances when one of these
   * counts grows.
   */
  readonly cachedCounts: readonly (readonly [topic: string, count: number])[]
}

/** The duties of the member that leads a classic group: it assigns the partitions, and watches for new ones. */
export class GroupLeader {
  private readonly cluster: Cluster
  private readonly work: SharedWork
  private readonly assignor: GroupSettings['assignor']
  private readonly subscriptions: Subscriptions
  /** The inputs of this member's last assignment, or null if another member leads the group. */
  private assignmentSnapshot: AssignmentSnapshot | null = null

  constructor(cluster: Cluster, work: SharedWork, { group, assignor }: Pick<GroupSettings, 'group' | 'assignor'>) {
    this.cluster = cluster
    this.work = work
    this.assignor = assignor
    this.subscriptions = new Subscriptions(cluster.world, group)
  }

  resign(): void {
    this.assignmentSnapshot = null
  }

  /**
   * Whether the topics' partitions have changed since the last assignment, in which case the group must rebalance.
   * Stale metadata is refreshed in the background, so a later call sees the result.
   */
  havePartitionsChanged(): boolean {
    if (this.assignmentSnapshot === null) return false
    const { topics, partitions, cachedCounts } = this.assignmentSnapshot
    const hasGrown = cachedCounts.some(([topic, count]) => this.cachedCount(topic) > count)
    if (hasGrown || partitions !== this.partitionsFingerprint(topics)) return true
    const old = topics.filter((topic) => this.work.isStale(topic))
    if (old.length > 0) this.work.refresh(old).catch(() => undefined)
    return false
  }

  /**
   * Assigns the partitions of all topics. If the leader is a restarted static member, the existing assignment is kept.
   */
  async assign(
    { members, skipAssignment, protocolName }: JoinGroupResponse,
    ownTopics: readonly string[],
  ): Promise<{ memberId: string; assignment: Uint8Array }[]> {
    const { work, assignor } = this
    const isCustom = typeof assignor !== 'string'
    // With a custom assignor, decode each subscription as version 0. The version field cannot be trusted, because such
    // assignors write their own version numbers or use another format.
    const subscribed = this.subscriptions.read(members, isCustom ? 0 : undefined)
    const topics = [...new Set([...subscribed.flatMap((member) => member.topics), ...(isCustom ? ownTopics : [])])]
    await work.refresh(
      topics,
      subscribed.flatMap(({ owned }) => owned),
    )
    const cachedCounts = isCustom ? topics.map((topic) => [topic, this.cachedCount(topic)] as const) : []
    this.assignmentSnapshot = { topics, partitions: this.partitionsFingerprint(topics), cachedCounts }
    if (skipAssignment) return []
    if (isCustom)
      return runAssignor(assignor, protocolName, {
        members: subscribed,
        partitions: new Map(topics.toSorted().map((topic) => [topic, work.listPartitions(topic)])),
      })
    const assignments = ASSIGNORS[assignor](subscribed, (topic) => work.listPartitions(topic), work.costOf)
    const userData = work.groupData(subscribed, assignments)
    return Array.from(assignments, ([memberId, partitions]) => ({
      memberId,
      assignment: encodeAssignment({ partitions, userData }),
    }))
  }

  /**
   * Returns a fingerprint for detecting partition changes: each topic's partition count and highest partition number.
   * The count alone is not enough, because the numbering can have gaps when members own partitions that the metadata
   * does not list.
   */
  private partitionsFingerprint(topics: readonly string[]): string {
    return topics
      .map((topic) => this.work.listPartitions(topic))
      .map((parts) => `${parts.length}/${parts.at(-1)}`)
      .join()
  }

  private cachedCount(topic: string): number {
    return this.cluster.cachedTopic(topic)?.partitions.length ?? 0
  }
}
