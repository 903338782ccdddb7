import { IoError } from '@millrace/base'
import { NO_TIER_HEAD, type TierHead } from '@millrace/metadata'
import type { PartitionLog } from '@millrace/storage'
import type { ReplicaDeps } from './replica.ts'
import type { ReplicaSlot } from './replica-slots.ts'

/**
 * How a local log compares with the partition's remote tier.
 *
 * - `behind`: the log ends before the remote tier does, and has no records worth keeping.
 * - `diverged`: the log may have different records than were uploaded.
 */
export type Alignment = 'aligned' | 'behind' | 'diverged'

/** The lowest offset that a leader may give to a new record. */
export function firstFreeOffset({ startOffset, endOffset }: TierHead): number {
  return Math.max(startOffset, endOffset)
}

/**
 * Compares a log with the remote tier. If both have the same leader epoch at an offset, they are identical below it.
 */
export function computeAlignment(
  log: Pick<PartitionLog, 'logStart' | 'endOffset' | 'epochEnd'>,
  head: TierHead,
): Alignment {
  const overlapEnd = Math.min(log.endOffset, head.endOffset)
  if (log.logStart < overlapEnd) {
    const own = log.epochEnd(head.lastEpoch)
    if (own?.epoch !== head.lastEpoch || own.endOffset < overlapEnd) return 'diverged'
  }
  return log.endOffset < firstFreeOffset(head) ? 'behind' : 'aligned'
}

/**
 * Prevents a new leader from reusing offsets that were already uploaded or deleted. No crash recovery is needed,
 * because the check runs again at the start of every leader epoch.
 */
export class TierAlignment {
  private readonly deps: ReplicaDeps

  constructor(deps: ReplicaDeps) {
    this.deps = deps
  }

  /** Whether the replica has just been elected and its log must be aligned before it can lead. */
  isDue(slot: ReplicaSlot): boolean {
    return slot.replica?.machine.leaderEpoch !== slot.image.leaderEpoch && this.check(slot) !== 'aligned'
  }

  /** Returns the offset at which a new log for this replica must start. */
  initialOffset(slot: ReplicaSlot): number {
    const head = this.findHead(slot)
    return head === null ? 0 : firstFreeOffset(head)
  }

  /**
   * If the log is behind the remote tier, empties it and restarts it at the first unused offset. The replica must not
   * be running. Returns false if the log has diverged or cannot be restarted, and the caller must then replace it.
   */
  align(slot: ReplicaSlot, log: PartitionLog): boolean {
    const alignment = this.check(slot)
    if (alignment === 'aligned') return true
    const { topic, partition, leaderEpoch: epoch } = slot.image
    const fields = { topic, partition, epoch, endOffset: log.endOffset, restartAt: this.initialOffset(slot) }
    const isRestarted = alignment === 'behind' && restart(log, fields.restartAt)
    const event = 'this leader lacks records that were uploaded or deleted: its log restarts after them'
    this.deps.partitionLogger.warn(fields, isRestarted ? event : `${event}, and the old one is moved to stray/`)
    return isRestarted
  }

  private check(slot: ReplicaSlot): Alignment {
    const head = this.findHead(slot)
    return head === null || slot.found === null ? 'aligned' : computeAlignment(slot.found.log, head)
  }

  /**
   * Returns the remote tier state (tier head) that a leader's log must be consistent with. Returns null for a follower,
   * which only has to match its leader. For an untiered topic, the result holds just the start offset set by
   * DeleteRecords.
   */
  private findHead({ image: { topicId, partition, leader } }: ReplicaSlot): TierHead | null {
    const { brokerId, membership } = this.deps
    if (leader !== brokerId) return null
    const head = membership.image.tierHead(topicId, partition)
    const startOffset = membership.image.deletedEnd(topicId, partition)
    return startOffset === 0 ? head : { ...(head ?? NO_TIER_HEAD), startOffset }
  }
}

function restart(log: PartitionLog, offset: number): boolean {
  try {
    log.truncateFullyAt(offset)
    return true
  } catch (error) {
    if (error instanceof IoError) return false
    throw error
  }
}
