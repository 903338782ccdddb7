/**
 * How much a cluster restore adds to leader epochs, so that they exceed all epochs that clients have seen. The gap is
 * added once for each cluster that has taken over the original cluster's backup bucket, including the new one. For
 * example, restoring the same backup a second time adds twice the gap.
 */
export const RESTORE_GAP = 100_000

/**
 * How many offsets a cluster restore skips at the end of each log, so that new records do not reuse the offsets of lost
 * ones. Like `RESTORE_GAP`, it is added once for each cluster that has taken over the bucket.
 */
export const RESTORE_OFFSET_GAP = 1_000_000_000

/** Subtracts from a number of offsets the gaps that fit into it, in a topic with this `restoreCount`. */
export function withoutRestoreGaps(offsets: number, restores: number): number {
  return offsets - RESTORE_OFFSET_GAP * Math.max(0, Math.min(restores, Math.floor(offsets / RESTORE_OFFSET_GAP)))
}

/** The offsets of a partition from `start` (inclusive) to `end` (exclusive). */
export interface OffsetSpan {
  readonly start: number
  readonly end: number
  /** The topic's `restoreCount`. */
  readonly restores: number
}

/** Counts the offsets that can hold records. Some may not, because of compaction and transaction markers. */
export function estimateRecords(spans: readonly OffsetSpan[]): number {
  return spans.reduce(
    (sum, { start, end, restores }) => sum + withoutRestoreGaps(Math.max(0, end - start), restores),
    0,
  )
}

/**
 * Returns the offset of a group's first unread record. The lag leaves out the transaction markers before that record,
 * but also the gaps after it, so `end - lag` can be too high by whole gaps.
 */
export function firstUnread(committed: number, end: number, lag: number): number {
  return committed + ((end - lag - committed) % RESTORE_OFFSET_GAP)
}

/**
 * Returns a counter that increases whenever the topic's cluster is restored from its bucket. The topic ID does not
 * reveal a restore: the topic keeps its ID, although it loses the records after the restore point.
 *
 * The counter is derived from the leader epoch, so it also increases after 100,000 leader elections. It is 0 for an
 * unknown topic.
 */
export function restoreCount(
  topic: { readonly partitions: readonly { readonly leaderEpoch: number }[] } | null | undefined,
): number {
  return Math.floor(Math.max(0, topic?.partitions[0]?.leaderEpoch ?? 0) / RESTORE_GAP)
}

/**
 * How much undeleting a topic adds to each partition's leader epoch. The topic comes back from a restore point, so the
 * gap must skip any epochs used between that point and the deletion. The same gap is added to the version of the tier
 * head (the metadata that points to the partition's tiered segments).
 */
export const UNDELETE_GAP = 1_000

/**
 * Returns a counter that increases whenever the topic is undeleted. The topic ID does not reveal an undelete: the topic
 * keeps its ID, although the offsets of lost records may be reused.
 *
 * The counter is derived from the leader epoch, so it also increases after 1,000 leader elections. It can decrease only
 * when `restoreCount` increases.
 */
export function undeleteCount(topic: { readonly partitions: readonly { readonly leaderEpoch: number }[] }): number {
  return Math.floor((Math.max(0, topic.partitions[0]?.leaderEpoch ?? 0) % RESTORE_GAP) / UNDELETE_GAP)
}

/** If a new broker finds a segment this far past its retention time, its wall clock is probably wrong. */
export const OVERDUE_MS = 86_400_000

/** The cluster-wide setting in which a restore records how many clusters have owned the bucket before this one. */
export const RESTORE_COUNT_SETTING = 'restore.count'

/** The file beside the metadata log that holds the decisions of a recovery until all of them are carried out. */
export const RECOVERY_FILE = 'recovery.json'
