// Fetching from followers (KIP-392). The consumer sends its rack, and the leader redirects the consumer to a follower
// in that rack. A follower's log may lag or diverge, so a follower's response must never cause an offset reset. If a
// follower returns anything other than records, the consumer goes back to the leader.
import type { Cluster } from '../cluster/cluster.ts'
import type { PartitionMetadata } from '../cluster/metadata-cache.ts'
import type { TopicPartition } from '../records/topic-partition.ts'

/**
 * How often the consumer checks in the metadata that the follower it reads from is still in the ISR. Fetches would not
 * reveal this: a follower that is cut off from its leader returns empty responses without an error.
 */
export const IN_SYNC_CHECK_MS = 10_000
/**
 * How long a follower's errors are tolerated before the consumer gives up on it. The follower may just need time to
 * learn a new leader epoch or high watermark.
 */
const TOLERANCE_MS = 2_000
/**
 * How long the consumer reads from the leader after giving up on a follower. The leader may not know of the problem,
 * and would otherwise redirect the consumer to the same follower.
 */
const SUSPENSION_MS = 30_000

interface Selection {
  follower: { readonly id: number; readonly leaderEpoch: number | undefined } | null
  /** The time of the first failure since the follower's last successful response. */
  failingSince: number | null
  suspendedUntil: number
}

/**
 * Tracks the replica from which each partition is read. The state is keyed by the partition object, so it is dropped
 * when the assignment ends.
 */
export class ReadReplicas {
  private readonly cluster: Cluster
  private readonly selections = new WeakMap<TopicPartition, Selection>()

  constructor(cluster: Cluster) {
    this.cluster = cluster
  }

  /**
   * Returns the follower to fetch from, or null to use the leader. A follower is dropped if it is out of sync or was
   * chosen by an earlier leader.
   */
  follower(partition: TopicPartition): number | null {
    const selection = this.selections.get(partition)
    if (selection === undefined || selection.follower === null) return null
    const { id, leaderEpoch } = selection.follower
    const known = this.metadata(partition)
    if (known === undefined || known.leaderEpoch !== leaderEpoch || known.leader === id) selection.follower = null
    else if (known.isr.includes(id)) return id
    else this.failed(partition)
    return null
  }

  /** Whether a request for this partition must omit the rack, so that the leader serves it. */
  isSuspended(partition: TopicPartition, nowMs: number): boolean {
    return nowMs < (this.selections.get(partition)?.suspendedUntil ?? nowMs)
  }

  /**
   * Switches to the read replica that the leader has recommended. Returns false if the cached metadata does not list
   * that replica as an in-sync follower.
   */
  setPreferred(partition: TopicPartition, id: number): boolean {
    const earlier = this.selections.get(partition) ?? { failingSince: null, suspendedUntil: Number.NEGATIVE_INFINITY }
    this.selections.set(partition, { ...earlier, follower: { id, leaderEpoch: this.metadata(partition)?.leaderEpoch } })
    return this.follower(partition) === id
  }

  succeeded(partition: TopicPartition): void {
    const selection = this.selections.get(partition)
    if (selection !== undefined) selection.failingSince = null
  }

  failed(partition: TopicPartition): void {
    const selection = this.selections.get(partition)
    if (selection === undefined) return
    const nowMs = this.cluster.world.now()
    selection.follower = null
    selection.failingSince ??= nowMs
    if (nowMs - selection.failingSince >= TOLERANCE_MS) selection.suspendedUntil = nowMs + SUSPENSION_MS
  }

  private metadata({ topic, partition }: TopicPartition): PartitionMetadata | undefined {
    return this.cluster.cachedTopic(topic)?.partitions[partition]
  }
}
