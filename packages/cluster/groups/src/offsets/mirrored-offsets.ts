// Offsets that are mirrored from another cluster. Their leader epochs mark them: see `MIRRORED_OFFSET_EPOCH`.
import { isMirroredEpoch } from '@millrace/base'
import type { OffsetGroup, GroupRegistry } from '../registry.ts'

export interface MirroredOffset {
  readonly groupId: string
  readonly topic: string
  readonly partition: number
  readonly leaderEpoch: number
}

/** Whether members may read the topic now. The coordinator knows that only of consumers. */
export function isConsumed(group: OffsetGroup | null, topic: string): boolean {
  if (group === null || group.size === 0) return false
  return group.isSubscribed(topic) || (group.type === 'classic' && !group.isConsumerProtocol)
}

/**
 * Whether a mirrored offset may replace the group's offset. The mirror checked that some time ago, so only the coordinator can verify that neither a client nor a
 * later mirrored commit has intervened.
 */
export function mayReplace(
  registry: GroupRegistry,
  { groupId, topic, partition, leaderEpoch }: MirroredOffset,
): boolean {
  if (registry.pending.has(groupId, topic, partition)) return false
  const present = registry.offsetsOf(groupId)?.get(topic, partition)?.leaderEpoch
  return present === undefined || (isMirroredEpoch(present) && leaderEpoch === present - 1)
}
