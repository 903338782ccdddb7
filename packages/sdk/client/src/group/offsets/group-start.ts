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

/** The metadata that is committed with the offsets. */
const MARK = /^partitions=(\d+)(?: since=(\d+) topics=(\w+))?$/

interface InitialTopic {
  readonly topicId: string
  /** How many partitions the topic had when the group began to read it. */
  readonly partitions: number
}

/**
 * Where a group starts in partitions without a committed offset. With `latest` it starts at the end of those that existed when it began to read their
 * topic. The others are new, and are read from their first record: producers discover new partitions sooner than a group does. Kafka's own consumers skip what is
 * written in between (KIP-1327).
 */
export class GroupStart {
  private readonly cluster: Cluster
  private readonly offsets: GroupOffsets
  private readonly settings: Pick<GroupSettings, 'from' | 'topics' | 'commitStart'>
  /** By topic. Those that are missing were created after this member had begun. */
  private readonly initialTopics = new Map<string, InitialTopic>()
  /** When this member and the group began, in milliseconds since the Unix epoch. Recorded only if topics can be added. */
  private since = { member: Number.POSITIVE_INFINITY, group: Number.POSITIVE_INFINITY }
  /** A checksum of the names and patterns. The group's start time applies only to these: a topic that the application adds later is not a new one. */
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
      // A topic that this client is not yet authorized to describe can be an old one.
      const unknown = errors.has(topic) ? Number.POSITIVE_INFINITY : 0
      this.initialTopics.set(topic, { topicId, partitions: partitions?.length ?? unknown })
    }
    if (this.settings.topics.some((topic) => topic instanceof RegExp || this.cluster.cachedTopic(topic) === null))
      this.since.member = beganMs
  }

  /** Loads what earlier members have recorded. Called before `startPosition`. */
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
    // The topic may have been created while no member ran.
    const { group: timestamp, member } = this.since
    if (timestamp < member) return { timestamp }
    // Producers may find the next leader before this member does.
    const hasLeader = this.cluster.leader(topicPartition.topic, topicPartition.partition) >= 0
    return hasLeader ? 'latest' : { timestamp: Math.floor(this.cluster.world.wallMs()) }
  }

  /** Whether the start offset in a topic is committed before the first record. */
  mustCommit(topic: string): boolean {
    return this.settings.commitStart && this.from(topic) === 'latest'
  }

  /** False while a partition is at a start offset that the application does not want committed. */
  mayCommit({ startOffset, committed, reached, cursor }: OwnedPartition): boolean {
    return (
      this.settings.commitStart ||
      cursor.queue.handled !== startOffset ||
      (committed !== -1 && reached > cursor.queue.handled)
    )
  }

  /** Reads what earlier members have recorded from a committed offset. */
  readMark(topicPartition: IdentifiedPartition, { metadata }: Pick<CommittedOffset, 'metadata'>): void {
    const { topic, topicId } = topicPartition
    const [, partitions = 'Infinity', since, subscription] = MARK.exec(metadata) ?? []
    if (Number(partitions) < this.initialPartitionCount(topicPartition))
      this.initialTopics.set(topic, { topicId, partitions: Number(partitions) })
    if (subscription === this.subscription) this.since.group = Math.min(this.since.group, Number(since))
  }

  /**
   * The metadata to commit with an offset, for members that start later. An application's own metadata replaces it, but one offset per topic that has it is
   * enough.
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

  /** A group must not skip its own retries. */
  private from(topic: string): 'earliest' | 'latest' {
    return isRetryTopic(topic) ? 'earliest' : forTopic(this.settings.from, topic)
  }

  /** A recreated topic has none of the partitions of the previous one. */
  private initialPartitionCount({ topic, topicId }: IdentifiedPartition): number {
    const known = this.initialTopics.get(topic)
    if (known === undefined) return 0
    return areOfDifferentTopics(known.topicId, topicId) ? 0 : known.partitions
  }
}
