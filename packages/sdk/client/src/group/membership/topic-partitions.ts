import { getOrInsert } from '@millrace/base'
import { type Cluster, UNKNOWN_TOPIC_TIMEOUT_MS } from '../../cluster/cluster.ts'
import { denialsAmong } from '../../cluster/metadata-refresher.ts'
import { byTopic, type TopicPartition } from '../../records/topic-partition.ts'
import type { SharedWork } from './assignors.ts'
import { CONSUMER_PROTOCOL } from './subscription-messages.ts'

interface Topic {
  /** The partition count that the brokers report. */
  known: number
  /**
   * The partitions that are absent from the metadata, although they were listed earlier or a member owns them. Sorted.
   */
  missing: readonly number[]
  /** The time since which `missing` has been non-empty. */
  missingSince: number | null
  /**
   * The partitions that stayed absent from the metadata for so long that they are assumed not to exist, even if a
   * member claims to own them.
   */
  refuted: ReadonlySet<number>
}

/**
 * The topic partitions that the leader of a classic group assigns. The leader's metadata may be stale and lack a
 * partition that a member already owns. Such a partition is still assigned, until it has been missing from the metadata
 * for a while. If a member reports that it owns partition 7, the leader does not infer that partitions 0 to 6 exist.
 */
export class TopicPartitions implements SharedWork {
  readonly protocolType = CONSUMER_PROTOCOL
  private readonly cluster: Cluster
  private readonly topics = new Map<string, Topic>()
  /**
   * The topics that other members subscribe to, but that this client may not describe. They are remembered to avoid
   * repeating the warning.
   */
  private readonly denied = new Set<string>()

  constructor(cluster: Cluster) {
    this.cluster = cluster
  }

  async refresh(topics: readonly string[], owned: readonly TopicPartition[] = []): Promise<void> {
    for (const [name, own] of byTopic(owned)) {
      const topic = this.topic(name)
      const claimed = own.map(({ partition }) => partition)
      const missing = claimed.filter((partition) => !topic.refuted.has(partition))
      topic.refuted = new Set(claimed.filter((partition) => topic.refuted.has(partition)))
      topic.missing = [...new Set([...topic.missing, ...missing])].toSorted((a, b) => a - b)
    }
    const denials = denialsAmong(topics, await this.cluster.update(topics))
    for (const name of topics) {
      const denial = denials
        .get(name)
        ?.with({ what: `this member leads its group, and cannot assign all partitions of topic ${name}` })
      if (denial === undefined) this.denied.delete(name)
      else if (!this.denied.has(name)) this.cluster.world.warn('MILLRACE_NOT_AUTHORIZED', denial.message)
    }
    for (const name of denials.keys()) this.denied.add(name)
  }

  isStale(topic: string): boolean {
    return this.cluster.isStale(topic) || this.topic(topic).missingSince !== null
  }

  listPartitions(name: string): readonly number[] {
    const topic = this.topic(name)
    const known = this.cluster.cachedTopic(name)?.partitions.length ?? 0
    const all = [...Array(Math.max(known, topic.known)).keys()]
    topic.missing = [...all.slice(known), ...topic.missing.filter((partition) => partition >= all.length)]
    topic.known = known
    this.dropMissing(topic)
    return [...all.slice(0, known), ...topic.missing]
  }

  costOf(): number {
    return 0
  }

  memberData(): null {
    return null
  }

  groupData(): null {
    return null
  }

  assigned(): void {}

  lost(): void {}

  private dropMissing(topic: Topic): void {
    const now = this.cluster.world.now()
    if (topic.missing.length > 0) topic.missingSince ??= now
    else topic.missingSince = null
    if (topic.missingSince === null || now - topic.missingSince < UNKNOWN_TOPIC_TIMEOUT_MS) return
    topic.refuted = new Set([...topic.refuted, ...topic.missing])
    topic.missing = []
    topic.missingSince = null
  }

  private topic(name: string): Topic {
    return getOrInsert(this.topics, name, () => ({ known: 0, missing: [], missingSince: null, refuted: new Set() }))
  }
}
