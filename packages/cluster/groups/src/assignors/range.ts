import { appendTo, type Uuid } from '@millrace/base'
import { AssignmentBuilder, sortMembers } from './assignment.ts'
import type { Assignment, AssignorMember, PartitionCounts } from './assignment.ts'

/**
 * Gives each subscriber of a topic a range of consecutive partitions. If they cannot be divided evenly, the first
 * subscribers get one more. The order of the members is the same for every topic, so topics with the same subscribers
 * and the same number of partitions are co-partitioned: the member with partition 3 of one topic also has partition 3
 * of the others.
 */
export function range(members: readonly AssignorMember[], counts: PartitionCounts): Map<string, Assignment> {
  const drafts = new Map<string, AssignmentBuilder>()
  const subscribers = new Map<Uuid, string[]>()
  for (const member of sortMembers(members)) {
    drafts.set(member.memberId, new AssignmentBuilder())
    for (const topic of member.topics) {
      appendTo(subscribers, topic, member.memberId)
    }
  }
  for (const [topic, memberIds] of subscribers) {
    const count = counts.get(topic) ?? 0
    const share = Math.floor(count / memberIds.length)
    const larger = count % memberIds.length
    let partition = 0
    memberIds.forEach((memberId, at) => {
      const end = partition + share + (at < larger ? 1 : 0)
      for (; partition < end; partition++) drafts.get(memberId)?.add(topic, partition)
    })
  }
  return new Map([...drafts].map(([memberId, draft]) => [memberId, draft.finish()]))
}
