/** What a restore adds to each leader epoch, for each owner that the bucket has had since the restore point. */
export const RESTORE_GAP = 100_000

/**
 * A number that rises whenever the cluster of a topic is restored from its bucket. The topic then keeps its ID, but reuses the offsets after the restore
 * point for other records. It also rises after 100,000 elections.
 */
export function restoreCount(topic: { readonly partitions: readonly { readonly leaderEpoch: number }[] }): number {
  return Math.floor(Math.max(0, topic.partitions[0]?.leaderEpoch ?? 0) / RESTORE_GAP)
}
