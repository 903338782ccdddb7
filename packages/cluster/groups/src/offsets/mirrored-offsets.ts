// Offsets mirrored from another cluster are marked by special leader epochs: see `MIRRORED_OFFSET_EPOCH`.
import { isMirroredEpoch } from '@millrace/base'
import type { OffsetGroup, GroupRegistry } from '../registry.ts'

export interface MirroredOffset {
  readonly groupId: string
  readonly topic: string
  readonly partition: number
  readonly leaderEpoch: number
}

/** Whether any member might be reading the topic. The coordinator knows the subscriptions of consumers only. */
export function isConsumed(group: OffsetGroup | null, topic: string): boolean {
  if (group === null || group.size === 0) return false
  return group.isSubscribed(topic) || (group.type === 'classic' && !group.isConsumerProtocol)
}

/**
 * Whether a mirrored offset may replace the group's offset. The mirror's own check may be stale, so the coordinator
 * verifies that no client commit or newer mirrored commit has arrived since.
 */
export function mayReplace(
  registry: GroupRegistry,
  { groupId, topic, partition, leaderEpoch }: MirroredOffset,
): boolean {
  if (registry.pending.has(groupId, topic, partition)) return false
  const present = registry.offsetsOf(groupId)?.get(topic, partition)?.leaderEpoch
  return present === undefined || (isMirroredEpoch(present) && leaderEpoch === present - 1)
}
