/**
 * The step by which a restore raises leader epochs. It is added once for each cluster that has taken over the bucket
 * since the restore point.
 */
export const RESTORE_GAP = 100_000

/**
 * Returns a counter that increases whenever the topic's cluster is restored from its bucket. A restored topic keeps its
 * ID, but reuses the offsets after the restore point. The counter also increases after 100,000 leader elections.
 */
export function restoreCount(topic: { readonly partitions: readonly { readonly leaderEpoch: number }[] }): number {
  return Math.floor(Math.max(0, topic.partitions[0]?.leaderEpoch ?? 0) / RESTORE_GAP)
}

/**
 * How far an undelete advances a partition's leader epoch and tier head version. It is large enough to skip all values
 * that were used between the last restore point and the deletion.
 */
export const UNDELETE_GAP = 1_000

/**
 * Returns a counter that increases whenever the topic is undeleted. An undeleted topic keeps its ID, but may reuse the
 * offsets of lost records. The counter also increases after 1,000 leader elections, and can decrease only when
 * `restoreCount` increases.
 */
export function undeleteCount(topic: { readonly partitions: readonly { readonly leaderEpoch: number }[] }): number {
  return Math.floor((Math.max(0, topic.partitions[0]?.leaderEpoch ?? 0) % RESTORE_GAP) / UNDELETE_GAP)
}
