// Replicas compact independently, so batches of one replica do not always fit into another. A log that mixes both must
// not have a value without the tombstone that deletes it, or a transaction's records without their marker.
import type { SegmentedLog } from '../log/partition-log.ts'
import type { CompactionState } from './types.ts'

/** A donor's batches, which replace the offsets from `from` to before `below`. */
export interface Splice {
  readonly from: number
  readonly below: number
  readonly hasRecords: boolean
  readonly hasTransactions: boolean
  /** Whether compaction has removed records from the range. */
  readonly isCompacted: boolean
}

export function compactionState(log: SegmentedLog): CompactionState {
  return {
    cleanedEnd: log.cleanedEnd,
    compactedEnd: Math.min(log.compactionMark.endOffset, log.endOffset),
    purgedEnd: log.purgedEnd,
    hasMarkers: log.purgedEnd > 0 && log.segments.some(({ hasMarkers }) => hasMarkers),
  }
}

/** The state of a log that has batches from both replicas. */
export function mixedState(a: CompactionState, b: CompactionState): CompactionState {
  return {
    cleanedEnd: Math.min(a.cleanedEnd, b.cleanedEnd),
    compactedEnd: Math.max(a.compactedEnd, b.compactedEnd),
    purgedEnd: Math.max(a.purgedEnd, b.purgedEnd),
    hasMarkers: a.hasMarkers || b.hasMarkers,
  }
}

/**
 * Explains why a splice is unsafe, or returns null. Each side must have compacted as far as the other has purged. A
 * marker is purged when its records are superseded, and any record below the compaction mark may have done that.
 */
export function spliceProblem(splice: Splice, own: CompactionState, donor: CompactionState): string | null {
  if (splice.isCompacted && donor.compactedEnd <= splice.from) return 'the other replica has lost some of these records'
  // A log that was copied after a compaction has no aborted records, and thus does not know that they were aborted.
  if (splice.hasTransactions && Math.max(donor.cleanedEnd, splice.from) < Math.min(own.compactedEnd, splice.below))
    return 'the other replica may still have aborted records that this one has removed'
  const neededOfDonor = splice.hasTransactions ? own.compactedEnd : own.purgedEnd
  if (splice.hasRecords && own.purgedEnd > splice.below && donor.cleanedEnd < neededOfDonor)
    return 'the other replica may still have records whose tombstones or markers this one has removed'
  const neededOfOwn = donor.hasMarkers ? donor.compactedEnd : Math.min(donor.purgedEnd, splice.below)
  if (splice.isCompacted && donor.purgedEnd > splice.from && own.cleanedEnd < neededOfOwn)
    return 'the other replica may have removed tombstones or markers that this one still needs'
  return null
}
