import type { Uuid } from '@millrace/base'
import { compareText } from './assignment.ts'
import type { AssignorMember, PartitionCounts } from './assignment.ts'

export interface TopicPartition {
  readonly topic: Uuid
  readonly partition: number
}

/**
 * Returns, for each member, the partitions of its previous assignment that it can keep, sorted by topic and partition.
 * The partition must still exist, and the member must still subscribe to the topic. A partition that several members
 * had goes to the first of those members.
 */
export function retainedPartitions(members: readonly AssignorMember[], counts: PartitionCounts): TopicPartition[][] {
  const claimed = new Map<Uuid, Uint8Array>()
  return members.map((member) => {
    const kept: TopicPartition[] = []
    for (const topic of [...member.previous.keys()].sort(compareText)) {
      if (!member.topics.has(topic)) continue
      const marks = claimedFlags(claimed, topic, counts)
      for (const partition of member.previous.get(topic) ?? []) {
        if (marks[partition] !== 0) continue
        marks[partition] = 1
        kept.push({ topic, partition })
      }
    }
    return kept
  })
}

function claimedFlags(claimed: Map<Uuid, Uint8Array>, topic: Uuid, counts: PartitionCounts): Uint8Array {
  const known = claimed.get(topic)
  if (known !== undefined) return known
  const marks = new Uint8Array(counts.get(topic) ?? 0)
  claimed.set(topic, marks)
  return marks
}
