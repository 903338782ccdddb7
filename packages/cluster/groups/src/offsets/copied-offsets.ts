// Offsets that are mirrored from another cluster. Their leader epochs mark them: see `COPIED_OFFSET_EPOCH`.
import { isCopiedEpoch } from '@millrace/base'
import type { OffsetGroup, Registry } from '../registry.ts'

export interface CopiedOffset {
  readonly groupId: string
  readonly topic: string
  readonly partition: number
  readonly leaderEpoch: number
}

/** Whether members may read the topic now. The coordinator knows that only of consumers. */
export function isRead(group: OffsetGroup | null, topic: string): boolean {
  if (group === null || group.members === 0) return false
  return group.isSubscribed(topic) || (group.type === 'classic' && !group.isConsumerProtocol)
}

/**
 * Whether a mirrored offset may replace the group's offset. The mirror checked that some time ago, so only the coordinator can verify that neither a client nor a
 * later mirrored commit has intervened.
 */
export function mayReplace(registry: Registry, { groupId, topic, partition, leaderEpoch }: CopiedOffset): boolean {
  if (registry.pending.has(groupId, topic, partition)) return false
  const present = registry.offsetsOf(groupId)?.get(topic, partition)?.leaderEpoch
  return present === undefined || (isCopiedEpoch(present) && leaderEpoch === present - 1)
}
