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
import { withoutStopMark } from './stop-mark.ts'

/**
 * The format of the offset metadata that `GroupStart.mark` writes: the topic's initial partition count, optionally
 * followed by the group's start time and a checksum of the subscription.
 */
const MARK = /^partitions=(\d+)(?: since=(\d+) topics=(\w+))?$/
/** Offsets that version 0.4 stored have this in place of the checksum if the start time applies only to their topic. */
const OWN_TOPIC = 'own'

type IdentifiedTopic = Omit<IdentifiedPartition, 'partition'>

/** When a group began to read a topic. Commits spread it, and the lowest value of each field wins. */
interface Origin {
  /** How many partitions the topic had then. */
  readonly partitions: number
  /** The time in milliseconds since the Unix epoch, or infinity if it is not recorded. */
  readonly sinceMs: number
}

/** Whether the metadata of an offset is empty or comes from the client, rather than from the application. */
export function isClientMetadata(metadata: string): boolean {
  const rest = withoutStopMark(metadata)
  return rest === '' || MARK.test(rest)
}

/** Decides where a group starts in a partition without a committed offset, and records its start in commits. */
export class GroupStart {
  /** What the committed offsets say, by `topicKey`. A topic that is not in this map has no commits. */
  private readonly committed = new Map<string, Origin>()
  private readonly cluster: Cluster
  private readonly offsets: GroupOffsets
  private readonly settings: Pick<GroupSettings, 'from' | 'topics' | 'commitStart'>
  /** The topics as they were when this member started, by name. A topic that is not in this map was created later. */
  private readonly initialTopics = new Map<string, { readonly topicId: string; readonly partitions: number }>()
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

  /** With `from: 'latest'`, a partition starts at the first record that was written after the group began. */
  startPosition(topicPartition: IdentifiedPartition): StartPosition {
    const { topic, partition } = topicPartition
    if (this.from(topic) === 'earliest') return 'earliest'
    const { partitions, sinceMs } = this.origin(topicPartition)
    // Producers may write to an added partition before the group discovers it (KIP-1327).
    if (partition >= partitions) return 'earliest'
    // The group's start time applies to all topics, because one may have been created while no member was running.
    const timestamp = Math.min(sinceMs, this.since.group < this.since.member ? this.since.group : Infinity)
    if (timestamp < Infinity) return { timestamp }
    // Producers may write to the next leader before this member can look up the end.
    return this.cluster.leader(topic, partition) >= 0
      ? 'latest'
      : { timestamp: Math.floor(this.cluster.world.wallMs()) }
  }

  /** Starts a partition again after its topic was recreated, because the deleted topic's offsets do not apply. */
  restart(owner: OwnedPartition): void {
    owner.committed = -1
    owner.firstUncommitted = null
    owner.mustCommitStart = this.mustCommit(owner.topic)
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
  readMark(topic: IdentifiedTopic, { offset, metadata }: Pick<CommittedOffset, 'offset' | 'metadata'>): void {
    if (offset < 0) return
    const [, partitions = Infinity, since, subscription] = MARK.exec(withoutStopMark(metadata)) ?? []
    const origin = { partitions: Number(partitions), sinceMs: subscription === OWN_TOPIC ? Number(since) : Infinity }
    this.committed.set(topicKey(topic), earlierOrigin(origin, this.committed.get(topicKey(topic))))
    if (subscription === this.subscription) this.since.group = Math.min(this.since.group, Number(since))
  }

  /**
   * Returns offset metadata that tells later members when the group started and how many partitions the topic had then.
   * If the application commits its own metadata, this text is overwritten. That is harmless as long as the text
   * survives in one partition of the topic.
   */
  mark(topicPartition: IdentifiedPartition): { readonly metadata?: string } {
    if (this.from(topicPartition.topic) === 'earliest') return {}
    const { partitions } = this.origin(topicPartition)
    if (partitions === Infinity) return {}
    const sinceMs = Math.min(this.since.member, this.since.group)
    const since = sinceMs === Infinity ? '' : ` since=${sinceMs} topics=${this.subscription}`
    return { metadata: `partitions=${partitions}${since}` }
  }

  /**
   * Returns a topic's `from` option. Retry topics always use `earliest`, so that a group never skips its own retries.
   */
  private from(topic: string): 'earliest' | 'latest' {
    return isRetryTopic(topic) ? 'earliest' : forTopic(this.settings.from, topic)
  }

  /** All partitions of a topic count as added if it was created or recreated after this member started. */
  private origin(topic: IdentifiedTopic): Origin {
    const initial = this.initialTopics.get(topic.topic)
    const isNew = initial === undefined || areOfDifferentTopics(initial.topicId, topic.topicId)
    const own = { partitions: isNew ? 0 : initial.partitions, sinceMs: Infinity }
    return earlierOrigin(own, this.committed.get(topicKey(topic)))
  }
}

function topicKey({ topic, topicId }: IdentifiedTopic): string {
  return `${topic} ${topicId}`
}

function earlierOrigin(a: Origin, b: Origin = a): Origin {
  return { partitions: Math.min(a.partitions, b.partitions), sinceMs: Math.min(a.sinceMs, b.sinceMs) }
}
