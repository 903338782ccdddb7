import { isRetryTopic, partitionKey, ZERO_UUID } from '@millrace/base'
import { crc32c } from '@millrace/records'
import { areOfDifferentTopics, type Cluster } from '../../cluster/cluster.ts'
import type { CommittedOffset, IdentifiedPartition } from '../../cluster/committed-offsets.ts'
import type { StartPosition } from '../../cluster/list-offsets.ts'
import type { OwnedPartition } from '../../consumer/cursor.ts'
import { forTopic } from '../../consumer/fetch-requests.ts'
import { KafkaError } from '../../errors.ts'
import { withRetries } from '../../retry.ts'
import type { GroupSettings } from '../options.ts'
import type { GroupOffsets } from './group-offsets.ts'

/** The format of the offset metadata in which members record the group's start. */
const MARK = /^partitions=(\d+)(?: since=(\d+) topics=(\w+))?$/

interface InitialTopic {
  readonly topicId: string
  /** How many partitions the topic had when the group began to read it. */
  readonly partitions: number
}

/**
 * Decides where a group starts in partitions without a committed offset. With `latest`, it starts at the end of the
 * partitions that existed when it began to read the topic. Partitions added later are read from the beginning, because
 * producers discover them before the group does. Kafka's own consumers skip the records written in between (KIP-1327).
 */
export class GroupStart {
  private readonly cluster: Cluster
  private readonly offsets: GroupOffsets
  private readonly settings: Pick<GroupSettings, 'from' | 'topics' | 'commitStart'>
  /** The topics as they were when this member started, by name. A missing topic was created later. */
  private readonly initialTopics = new Map<string, InitialTopic>()
  /**
   * When this member and the group began, in milliseconds since the Unix epoch. Recorded only if topics can be added.
   */
  private since = { member: Number.POSITIVE_INFINITY, group: Number.POSITIVE_INFINITY }
  /**
   * A checksum of the subscribed names and patterns. The group's start time applies only to this subscription, so an
   * old topic that the application subscribes to later is not mistaken for a new topic.
   */
  private readonly subscription: string

  constructor(cluster: Cluster, offsets: GroupOffsets, settings: GroupStart['settings']) {
    this.cluster = cluster
    this.offsets = offsets
    this.settings = settings
    this.subscription = crc32c(Buffer.from(settings.topics.map(String).toSorted().join())).toString(16)
  }

  /** Records which partitions exist. Called before the member joins its group. */
  async recordPartitions(topics: readonly string[], signal: AbortSignal): Promise<void> {
    if (this.settings.from === 'earliest') return
    const beganMs = Math.floor(this.cluster.world.wallMs())
    const errors = await withRetries('topics', this.cluster.retryPolicy(signal), () => this.cluster.update(topics))
    for (const topic of topics) {
      const { topicId = ZERO_UUID, partitions = null } = this.cluster.cachedTopic(topic) ?? {}
      // If this client may not describe the topic yet, assume that all its partitions already existed.
      const unknown = errors.has(topic) ? Number.POSITIVE_INFINITY : 0
      this.initialTopics.set(topic, { topicId, partitions: partitions?.length ?? unknown })
    }
    if (this.settings.topics.some((topic) => topic instanceof RegExp || this.cluster.cachedTopic(topic) === null))
      this.since.member = beganMs
  }

  /** Loads the start metadata that earlier members committed. Called before `startPosition`. */
  async loadMarks(): Promise<void> {
    const partitions = [...this.initialTopics.keys()].flatMap((topic) => {
      const { topicId = ZERO_UUID, partitions = [] } = this.cluster.cachedTopic(topic) ?? {}
      return partitions.map(({ partition }) => ({ topic, partition, topicId }))
    })
    if (partitions.length === 0) return
    const committed = await this.offsets.fetch(partitions, { requireStable: false })
    for (const topicPartition of partitions) {
      const response = committed.get(partitionKey(topicPartition)) as CommittedOffset | KafkaError
      if (!(response instanceof KafkaError)) this.readMark(topicPartition, response)
    }
  }

  startPosition(topicPartition: IdentifiedPartition): StartPosition {
    if (
      this.from(topicPartition.topic) === 'earliest' ||
      topicPartition.partition >= this.initialPartitionCount(topicPartition)
    )
      return 'earliest'
    // Use the group's start time, because the topic may have been created while no member was running.
    const { group: timestamp, member } = this.since
    if (timestamp < member) return { timestamp }
    // If the partition has no leader, start at the current time instead of `latest`. Producers may write to the next
    // leader before this member looks up the end, and those records would be skipped.
    const hasLeader = this.cluster.leader(topicPartition.topic, topicPartition.partition) >= 0
    return hasLeader ? 'latest' : { timestamp: Math.floor(this.cluster.world.wallMs()) }
  }

  /** Whether the start offset in a topic is committed before the first record. */
  mustCommit(topic: string): boolean {
    return this.settings.commitStart && this.from(topic) === 'latest'
  }

  /**
   * Whether a partition's position may be committed. With `commitStart: false`, the initial position is not committed.
   */
  mayCommit({ startOffset, committed, reached, cursor }: OwnedPartition): boolean {
    return (
      this.settings.commitStart ||
      cursor.queue.handled !== startOffset ||
      (committed !== -1 && reached > cursor.queue.handled)
    )
  }

  /** Parses the start metadata that an earlier member stored with a committed offset. */
  readMark(topicPartition: IdentifiedPartition, { metadata }: Pick<CommittedOffset, 'metadata'>): void {
    const { topic, topicId } = topicPartition
    const [, partitions = 'Infinity', since, subscription] = MARK.exec(metadata) ?? []
    if (Number(partitions) < this.initialPartitionCount(topicPartition))
      this.initialTopics.set(topic, { topicId, partitions: Number(partitions) })
    if (subscription === this.subscription) this.since.group = Math.min(this.since.group, Number(since))
  }

  /**
   * Returns the start metadata to commit with an offset, for members that start later. The application's own metadata
   * replaces it, but it only has to survive in one offset per topic.
   */
  mark(topicPartition: IdentifiedPartition): { readonly metadata?: string } {
    const partitions = this.mustCommit(topicPartition.topic)
      ? this.initialPartitionCount(topicPartition)
      : Number.POSITIVE_INFINITY
    if (partitions === Number.POSITIVE_INFINITY) return {}
    const since = Math.min(this.since.member, this.since.group)
    const time = since === Number.POSITIVE_INFINITY ? '' : ` since=${since} topics=${this.subscription}`
    return { metadata: `partitions=${partitions}${time}` }
  }

  /**
   * Returns a topic's `from` option. Retry topics always use `earliest`, so that a group never skips its own retries.
   */
  private from(topic: string): 'earliest' | 'latest' {
    return isRetryTopic(topic) ? 'earliest' : forTopic(this.settings.from, topic)
  }

  /** Returns a topic's partition count at the group's start. All partitions of a recreated topic count as new. */
  private initialPartitionCount({ topic, topicId }: IdentifiedPartition): number {
    const known = this.initialTopics.get(topic)
    if (known === undefined) return 0
    return areOfDifferentTopics(known.topicId, topicId) ? 0 : known.partitions
  }
}
