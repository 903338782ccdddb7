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
import type { StartHandover } from './start-handover.ts'

/**
 * The format of the offset metadata that `GroupStart.mark` writes: the topic's initial partition count, optionally
 * followed by the group's start time and a checksum of the subscription.
 */
const MARK = /^partitions=(\d+)(?: since=(\d+) topics=(\w+))?$/
/** Replaces the checksum if the start time applies only to the offset's own topic. */
const OWN_TOPIC = 'own'

/** Whether the metadata of an offset comes from the client rather than from the application. */
export function isStartMark(metadata: string): boolean {
  return MARK.test(metadata)
}

interface InitialTopic {
  readonly topicId: string
  /** How many partitions the topic had when the group began to read it. */
  readonly partitions: number
}

/**
 * Decides where a group starts in partitions without a committed offset.
 *
 * `latest` applies only to the partitions that existed when the group began to read the topic. A partition that is
 * added later is read from the beginning, because producers may write to it before the group discovers it. Kafka's own
 * consumers skip those first records (KIP-1327).
 */
export class GroupStart {
  /**
   * Set if only the application may commit. Its commits then carry the start time for the topic's other partitions,
   * and until the first commit, the members pass their start offsets on.
   */
  handover: StartHandover | null = null
  /** The start times that such commits carry, by topic. */
  private readonly topicSince = new Map<string, number>()
  private beganMs = 0
  private readonly cluster: Cluster
  private readonly offsets: GroupOffsets
  private readonly settings: Pick<GroupSettings, 'from' | 'topics' | 'commitStart'>
  /** The topics as they were when this member started, by name. A topic that is not in this map was created later. */
  private readonly initialTopics = new Map<string, InitialTopic>()
  /**
   * When this member and the group started, in milliseconds since the Unix epoch. The times are recorded only if the
   * subscription can gain topics, because it has a pattern or names a topic that does not exist yet.
   */
  private since = { member: Number.POSITIVE_INFINITY, group: Number.POSITIVE_INFINITY }
  /**
   * A checksum of the subscribed names and patterns. A stored group start time is used only if it was stored with the
   * same checksum. Otherwise, adding an existing topic to the subscription would make it look newly created, and its
   * old records would be read.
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
    this.beganMs = Math.floor(this.cluster.world.wallMs())
    const errors = await withRetries('topics', this.cluster.retryPolicy(signal), () => this.cluster.update(topics))
    for (const topic of topics) {
      const { topicId = ZERO_UUID, partitions = null } = this.cluster.cachedTopic(topic) ?? {}
      // If this client may not describe the topic yet, assume that all its partitions already existed.
      const unknown = errors.has(topic) ? Number.POSITIVE_INFINITY : 0
      this.initialTopics.set(topic, { topicId, partitions: partitions?.length ?? unknown })
    }
    if (this.settings.topics.some((topic) => topic instanceof RegExp || this.cluster.cachedTopic(topic) === null))
      this.since.member = this.beganMs
  }

  /**
   * Loads the group's start time and initial partition counts from the offset metadata that earlier members committed
   * (see `mark`). Called before `startPosition`.
   */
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
    const since = this.topicSince.get(topicPartition.topic)
    if (since !== undefined) return { timestamp: since }
    const offset = this.handover?.find(topicPartition)
    if (offset !== undefined) return { offset }
    // If the partition has no leader, start at the current time instead of `latest`. Producers may write to the next
    // leader before this member looks up the end, and those records would be skipped.
    const hasLeader = this.cluster.leader(topicPartition.topic, topicPartition.partition) >= 0
    return hasLeader ? 'latest' : { timestamp: Math.floor(this.cluster.world.wallMs()) }
  }

  /** Whether this topic's partitions must have their start offset committed before their first record is delivered. */
  mustCommit(topic: string): boolean {
    return forTopic(this.settings.commitStart, topic) && this.from(topic) === 'latest'
  }

  /**
   * Whether a partition's position may be committed. With `commitStart: false`, the initial position is not committed.
   */
  mayCommit({ startOffset, committed, reached, cursor }: OwnedPartition): boolean {
    return (
      forTopic(this.settings.commitStart, cursor.topic) ||
      cursor.queue.handled !== startOffset ||
      (committed !== -1 && reached > cursor.queue.handled)
    )
  }

  /**
   * Reads the group's start time and the topic's initial partition count from the metadata of a committed offset (see
   * `mark`).
   */
  readMark(topicPartition: IdentifiedPartition, { metadata }: Pick<CommittedOffset, 'metadata'>): void {
    const { topic, topicId } = topicPartition
    const [, partitions = 'Infinity', since, subscription] = MARK.exec(metadata) ?? []
    if (Number(partitions) < this.initialPartitionCount(topicPartition))
      this.initialTopics.set(topic, { topicId, partitions: Number(partitions) })
    if (subscription === this.subscription) this.since.group = Math.min(this.since.group, Number(since))
    if (subscription === OWN_TOPIC) this.topicSince.set(topic, Math.min(this.sinceOf(topic), Number(since)))
  }

  /**
   * Returns offset metadata that tells later members when the group started and how many partitions the topic had then.
   * If the application commits its own metadata, this text is overwritten. That is harmless as long as the text
   * survives in one partition of the topic.
   */
  mark(topicPartition: IdentifiedPartition): { readonly metadata?: string } {
    const partitions =
      this.from(topicPartition.topic) === 'latest'
        ? this.initialPartitionCount(topicPartition)
        : Number.POSITIVE_INFINITY
    if (partitions === Number.POSITIVE_INFINITY) return {}
    const since = Math.min(this.since.member, this.since.group)
    const own = this.handover === null ? '' : ` since=${this.sinceOf(topicPartition.topic)} topics=${OWN_TOPIC}`
    const time = since === Number.POSITIVE_INFINITY ? own : ` since=${since} topics=${this.subscription}`
    return { metadata: `partitions=${partitions}${time}` }
  }

  private sinceOf(topic: string): number {
    return this.topicSince.get(topic) ?? this.beganMs
  }

  /**
   * Returns a topic's `from` option. Retry topics always use `earliest`, so that a group never skips its own retries.
   */
  private from(topic: string): 'earliest' | 'latest' {
    return isRetryTopic(topic) ? 'earliest' : forTopic(this.settings.from, topic)
  }

  /**
   * Returns how many partitions a topic had when the group started. Returns 0 if the topic has been created or
   * recreated since, so that all its partitions count as new.
   */
  private initialPartitionCount({ topic, topicId }: IdentifiedPartition): number {
    const known = this.initialTopics.get(topic)
    if (known === undefined) return 0
    return areOfDifferentTopics(known.topicId, topicId) ? 0 : known.partitions
  }
}
