// Fetching from followers (KIP-392). A consumer names its rack, and the leader refers it to a follower there. Only records are taken from a follower.
// After any other outcome the consumer asks the leader, because a follower's log may lag or diverge, and must never move a consumer's position.
import type { Cluster } from '../cluster/cluster.ts'
import type { PartitionMetadata } from '../cluster/metadata-cache.ts'
import type { TopicPartition } from '../records/topic-partition.ts'

/** A follower that is cut off from its leader keeps responding, without records. Only the metadata shows that it has left the in-sync replicas. */
export const IN_SYNC_CHECK_MS = 10_000
/** A follower may fail for this long, for example until it has learned a new leader epoch or high watermark. */
const TOLERANCE_MS = 2_000
/** How long the consumer then reads from the leader, which may not know of the problem and would refer it to the same follower. */
const SUSPENSION_MS = 30_000

interface Selection {
  follower: { readonly id: number; readonly leaderEpoch: number | undefined } | null
  /** When the first failure since a follower's last good response happened. */
  failingSince: number | null
  suspendedUntil: number
}

/** The replica from which a consumer reads each partition. Partitions are compared by identity, so that their state ends with their assignment. */
export class ReadReplicas {
  private readonly cluster: Cluster
  private readonly selections = new WeakMap<TopicPartition, Selection>()

  constructor(cluster: Cluster) {
    this.cluster = cluster
  }

  /** The follower to fetch from; null for the leader. Forgets one that is out of sync, or that an earlier leader chose. */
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

  /** Switches to the preferred read replica. Returns false if the cached metadata contradicts it. */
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
