import type { EpochRange, PartitionImage } from '../image/image.ts'
import type { RecordValue } from '../records/records.ts'

/** The maximum number of ranges in a partition's `keptEpochs`. Epochs in older ranges are treated as lost. */
const MAX_KEPT = 8

/** The facts about a partition change that determine which records of earlier leaders survive. */
export interface LeaderChange {
  /** The leader and leader epoch after the change. The leader is -1 if there is none. */
  readonly leader: number
  readonly leaderEpoch: number
  /**
   * How the leader was chosen. A `suspect` leader is the best replica known, but may be incomplete. Its followers
   * therefore do not truncate records that the leader lacks.
   */
  readonly source: 'isr' | 'elr' | 'suspect' | 'unclean'
  /** Whether the partition may have to elect a replica with a stale log, if no complete replica returns. */
  readonly hasOlderCopy: boolean
  readonly allInSync: boolean
  /**
   * The first leader epoch whose records are discarded, or null. Set when a leader with a stale log is replaced. The
   * discarded range can include the epochs of earlier leaders.
   */
  readonly lostFromEpoch: number | null
}

type Lineage = Pick<
  RecordValue<'partitionChange'>,
  'lastNonIsrElectionEpoch' | 'lostFromEpoch' | 'lostToEpoch' | 'keptEpochs' | 'staleLeaderEpoch'
>

/**
 * Computes the fields of a `partitionChange` that describe past elections. When the logs of two replicas diverge, these
 * fields determine whose records are kept.
 */
export function nextLineage(partition: PartitionImage, leaderChange: LeaderChange): Lineage {
  const { leader, leaderEpoch, source } = leaderChange
  const { lostFromEpoch, lostToEpoch, keptEpochs } = nextLostEpochs(partition, leaderChange)
  return {
    lastNonIsrElectionEpoch: leader === -1 || source === 'isr' ? -1 : leaderEpoch,
    staleLeaderEpoch: nextStaleLeaderEpoch(partition, leaderChange),
    lostFromEpoch,
    lostToEpoch,
    keptEpochs,
  }
}

function nextStaleLeaderEpoch(
  { staleLeaderEpoch, leaderEpoch: before }: PartitionImage,
  leaderChange: LeaderChange,
): number {
  const { leader, leaderEpoch, source, hasOlderCopy, allInSync } = leaderChange
  if (source === 'unclean' || allInSync) return 0
  const hasLed = staleLeaderEpoch > 0 && staleLeaderEpoch <= before
  if (hasLed) return staleLeaderEpoch
  if (leader === -1) return hasOlderCopy || staleLeaderEpoch > 0 ? leaderEpoch + 1 : 0
  return source === 'suspect' ? leaderEpoch : 0
}

function nextLostEpochs(
  { lostFromEpoch, lostToEpoch, keptEpochs }: PartitionImage,
  { source, leaderEpoch, lostFromEpoch: from }: LeaderChange,
): Omit<Lineage, 'lastNonIsrElectionEpoch' | 'staleLeaderEpoch'> {
  if (source === 'unclean') return { lostFromEpoch: 0, lostToEpoch: leaderEpoch, keptEpochs: [] }
  if (from === null || source === 'isr') return { lostFromEpoch: -1, lostToEpoch: -1, keptEpochs }
  if (lostToEpoch === 0) return { lostFromEpoch: from, lostToEpoch: leaderEpoch, keptEpochs: [] }
  const kept = [...keptEpochs, { from: lostToEpoch, to: from }]
    .map((range): EpochRange => ({ from: range.from, to: Math.min(range.to, from) }))
    .filter((range) => range.from < range.to)
  return { lostFromEpoch: Math.min(lostFromEpoch, from), lostToEpoch: leaderEpoch, keptEpochs: kept.slice(-MAX_KEPT) }
}

/** Whether an election has discarded the records of this leader epoch. The epoch of an empty log is -1. */
export function isLost(partition: PartitionImage, epoch: number): boolean {
  const { lostFromEpoch, lostToEpoch, keptEpochs, leaderRecovery } = partition
  if (epoch === -1) return leaderRecovery === 'recovering'
  return (
    epoch >= lostFromEpoch && epoch < lostToEpoch && !keptEpochs.some(({ from, to }) => epoch >= from && epoch < to)
  )
}
