import type { Admin, GroupDescription, TopicPartition } from '@millrace/client'

/** A group's progress in one partition. */
export interface PartitionProgress extends TopicPartition {
  /** The committed offset, or the start offset of a share group. It is null if the group has none. */
  readonly offset: number | null
  /** The end offset, or null while the partition has no leader. */
  readonly end: number | null
  /**
   * Whether the group has no records left to read. Transaction markers and aborted, compacted or deleted records do not
   * count.
   */
  readonly isCaughtUp: boolean
}

/** Returns a group's progress in every partition of the topics that it has committed or that a member reads. */
export async function groupProgress(admin: Admin, group: string): Promise<readonly PartitionProgress[]> {
  const [{ type, members }] = (await admin.groups.describe([group])) as [GroupDescription]
  const committed = await (type === 'share' ? admin.shareGroups : admin.groups).offsets(group)
  const read = [...members.flatMap(({ assignment }) => assignment), ...committed]
  const positions = new Map<string, TopicPartition & { readonly offset: number | null }>()
  for (const topic of new Set(read.map((each) => each.topic)))
    for (const partition of (await admin.describeTopic(topic)).partitions.keys())
      positions.set(`${topic}-${partition}`, { topic, partition, offset: null })
  for (const { topic, partition, offset } of committed)
    positions.set(`${topic}-${partition}`, { topic, partition, offset })
  const all = [...positions.values()].sort((a, b) => a.topic.localeCompare(b.topic, 'en') || a.partition - b.partition)
  if (all.length === 0) return []
  const ends = await admin.partitionOffsets(all, 'latest')
  const behind = all.filter(({ offset }, at) => (offset ?? 0) < (ends[at] ?? 0))
  const starts = behind.map((position) => ({ ...position, offset: position.offset ?? 0 }))
  const firsts = behind.length === 0 ? [] : await admin.firstRecords(starts)
  return all.map((position, at) => {
    const end = ends[at] ?? null
    const next = firsts[behind.indexOf(position)]?.offset ?? position.offset ?? 0
    return { ...position, end, isCaughtUp: end !== null && next >= end }
  })
}

export function progressText({ topic, partition, offset, end }: PartitionProgress): string {
  return `${topic}-${partition} at ${offset ?? 'no offset'} ${end === null ? 'without a leader' : `of ${end}`}`
}
