// Offsets mirrored from another cluster are marked by special leader epochs: see `MIRRORED_OFFSET_EPOCH`.
import { isMirroredEpoch } from '@millrace/base'
import type { OffsetGroup, GroupRegistry } from '../registry.ts'

export interface MirroredOffset {
  readonly groupId: string
  readonly topic: string
  readonly partition: number
  readonly leaderEpoch: number
}

/**
 * Whether any member might be reading the topic. A member that is not a consumer might read any topic, because the
 * coordinator cannot decode its subscription.
 */
export function isConsumed(group: OffsetGroup | null, topic: string): boolean {
  if (group === null || group.size === 0) return false
  return group.isSubscribed(topic) || (group.type === 'classic' && !group.isConsumerProtocol)
}

/**
 * Whether an offset mirrored from another cluster may replace the group's offset. The mirror checks this before it
 * commits, but a client commit or a newer mirrored commit may have arrived in between, so the coordinator checks again.
 */
export function mayReplace(
  registry: GroupRegistry,
  { groupId, topic, partition, leaderEpoch }: MirroredOffset,
): boolean {
  if (registry.pending.has(groupId, topic, partition)) return false
  const present = registry.offsetsOf(groupId)?.get(topic, partition)?.leaderEpoch
  return present === undefined || (isMirroredEpoch(present) && leaderEpoch === present - 1)
}
