import type { Uuid } from '@millrace/base'
import { AssignmentBuilder, compareText, sortMembers } from './assignment.ts'
import type { Assignment, AssignorMember, PartitionCounts } from './assignment.ts'
import { retainedPartitions } from './retained.ts'
import type { TopicPartition } from './retained.ts'
import { assignHeterogeneous } from './uniform-heterogeneous.ts'

/**
 * Balances the number of partitions per member and moves as few partitions as possible. If all members subscribe to the
 * same topics, their partition counts differ by at most one. If the subscriptions differ, the counts are as even as the
 * subscriptions allow. Racks are ignored.
 */
export function uniform(members: readonly AssignorMember[], counts: PartitionCounts): Map<string, Assignment> {
  const ordered = sortMembers(members)
  return isHomogeneous(ordered) ? assignHomogeneous(ordered, counts) : assignHeterogeneous(ordered, counts)
}

function isHomogeneous(members: readonly AssignorMember[]): boolean {
  const first = members[0]?.topics
  if (first === undefined) return true
  return members.every((member) => {
    if (member.topics === first) return true
    if (member.topics.size !== first.size) return false
    for (const topic of member.topics) if (!first.has(topic)) return false
    return true
  })
}

/**
 * Assigns partitions when all members have the same subscription. Each member keeps its previous partitions up to its
 * quota, and the rest are redistributed.
 */
function assignHomogeneous(members: readonly AssignorMember[], counts: PartitionCounts): Map<string, Assignment> {
  const topics = [...(members[0]?.topics ?? [])].sort(compareText)
  const kept = retainedPartitions(members, counts)
  const quotas = computeQuotas(
    kept.map((partitions) => partitions.length),
    totalPartitions(topics, counts),
  )
  const drafts = members.map(() => new AssignmentBuilder())
  const taken = new Map(topics.map((topic) => [topic, new Uint8Array(counts.get(topic) ?? 0)]))
  const remainingQuota = quotas.map((quota, at) => {
    const keeps = spread(kept[at] ?? [], quota)
    for (const { topic, partition } of keeps) {
      drafts[at]?.add(topic, partition)
      const marks = taken.get(topic)
      if (marks !== undefined) marks[partition] = 1
    }
    return quota - keeps.length
  })
  assignRoundRobin(taken, remainingQuota, drafts)
  return new Map(members.map((member, at) => [member.memberId, (drafts[at] as AssignmentBuilder).finish()]))
}

function totalPartitions(topics: readonly Uuid[], counts: PartitionCounts): number {
  return topics.reduce((sum, topic) => sum + (counts.get(topic) ?? 0), 0)
}

/**
 * Returns how many partitions each member should own. If the partitions do not divide evenly, the extra ones go first
 * to members that already own more than an equal share.
 */
function computeQuotas(have: readonly number[], total: number): number[] {
  const share = Math.floor(total / have.length)
  let odd = total % have.length
  const quotas = have.map((count) => {
    if (count <= share || odd === 0) return share
    odd--
    return share + 1
  })
  for (let at = 0; odd > 0; at++) {
    if (quotas[at] !== share) continue
    quotas[at] = share + 1
    odd--
  }
  return quotas
}

/**
 * Picks the `quota` partitions that a member keeps. They are evenly spaced in the list, so that the member's losses are
 * spread over its topics.
 */
function spread(partitions: readonly TopicPartition[], quota: number): readonly TopicPartition[] {
  const count = partitions.length
  if (count <= quota) return partitions
  return partitions.filter((_, at) => Math.floor(((at + 1) * quota) / count) > Math.floor((at * quota) / count))
}

/** Deals the unassigned partitions round-robin, topic by topic, to the members that are below their quota. */
function assignRoundRobin(
  taken: ReadonlyMap<Uuid, Uint8Array>,
  remainingQuota: number[],
  drafts: readonly AssignmentBuilder[],
): void {
  let at = 0
  for (const [topic, marks] of taken) {
    for (let partition = 0; partition < marks.length; partition++) {
      if (marks[partition] === 1) continue
      while (remainingQuota[at] === 0) at = (at + 1) % remainingQuota.length
      drafts[at]?.add(topic, partition)
      remainingQuota[at] = (remainingQuota[at] as number) - 1
      at = (at + 1) % remainingQuota.length
    }
  }
}
