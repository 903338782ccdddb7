/** What a restore adds to each leader epoch, for each owner that the bucket has had since the restore point. */
export const RESTORE_GAP = 100_000

/**
 * A number that rises whenever the cluster of a topic is restored from its bucket. The topic then keeps its ID, but reuses the offsets after the restore
 * point for other records. It also rises after 100,000 elections.
 */
export function restoreCount(topic: { readonly partitions: readonly { readonly leaderEpoch: number }[] }): number {
  return Math.floor(Math.max(0, topic.partitions[0]?.leaderEpoch ?? 0) / RESTORE_GAP)
}

/** More leader epochs and head versions than a partition uses between its last restore point and its deletion. */
export const UNDELETE_GAP = 1_000

/**
 * A number that rises whenever a topic is undeleted. The topic then keeps its ID, but can reuse the offsets of lost
 * records. It also rises after 1,000 elections, and can fall only when `restoreCount` rises.
 */
export function undeleteCount(topic: { readonly partitions: readonly { readonly leaderEpoch: number }[] }): number {
  return Math.floor((Math.max(0, topic.partitions[0]?.leaderEpoch ?? 0) % RESTORE_GAP) / UNDELETE_GAP)
}
