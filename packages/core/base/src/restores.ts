/**
 * How much a cluster restore adds to leader epochs, so that they exceed all epochs that clients have seen. Other
 * clusters may have taken over the same backup bucket since the restore point. In that case, the amount is added once
 * more for each of them.
 */
export const RESTORE_GAP = 100_000

/**
 * Returns a counter that increases whenever the topic's cluster is restored from its bucket. The topic ID does not
 * reveal a restore: the topic keeps its ID, although the offsets after the restore point are reused.
 *
 * The counter is derived from the leader epoch, so it also increases after 100,000 leader elections.
 */
export function restoreCount(topic: { readonly partitions: readonly { readonly leaderEpoch: number }[] }): number {
  return Math.floor(Math.max(0, topic.partitions[0]?.leaderEpoch ?? 0) / RESTORE_GAP)
}

/**
 * How much an undelete adds to a partition's leader epoch, and to the version of its tier head (the metadata that
 * points to its tiered segments). The gap is large enough to skip all values that were used between the last restore
 * point and the deletion.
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
