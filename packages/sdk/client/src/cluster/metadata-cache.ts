import { ErrorCode, getOrInsert, ZERO_UUID } from '@millrace/base'
import type { MetadataResponse } from '@millrace/protocol'
import type { KafkaError } from '../errors.ts'
import type { ClientWorld } from '../world.ts'
import { responseError } from './check-response.ts'
import { IdleNames } from './idle-names.ts'

/** The metadata of a partition. */
export interface PartitionMetadata {
  readonly partition: number
  /** The leader's broker ID, or -1 if the partition has no leader. */
  readonly leader: number
  /** Increases with every leader change; -1 if the broker does not report it. */
  readonly leaderEpoch: number
  readonly replicas: readonly number[]
  /** The in-sync replicas. */
  readonly isr: readonly number[]
  readonly offlineReplicas: readonly number[]
}

/** The metadata of a topic. */
export interface TopicMetadata {
  readonly name: string
  /** Changes when the topic is deleted and recreated. */
  readonly topicId: string
  readonly internal: boolean
  /** The partitions, indexed by partition number. */
  readonly partitions: readonly PartitionMetadata[]
  /** When the metadata was received, in milliseconds of `performance.now()`. */
  readonly fetchedAt: number
}

export type MetadataTopic = MetadataResponse['topics'][number]

/** A new topic propagates to all brokers within this time. */
const OLD_METADATA_MS = 2_000
/**
 * How many past topic IDs are remembered per name, in order to recognize stale metadata. No broker lags so far that it
 * has missed this many recreations of a topic.
 */
const MAX_IDS = 10
/**
 * How long the client ignores metadata that looks stale because it has a former topic ID or lower leader epochs than
 * the cache. If the brokers return nothing else for this long, the client accepts that metadata: either the cache is
 * wrong, or the cluster was restored from a backup.
 */
const ONLY_OLDER_MS = 60_000
/** A topic counts as unused if its metadata has not been requested for this long (a day). */
const IDLE_MS = 86_400_000
/**
 * If a leader epoch jumps by more than this, the topic is assumed to have been undeleted. Undeleting a topic raises its
 * epochs by about 1,000.
 */
const UNDELETED_EPOCHS = 500
const STEP_PARTITIONS = 10_000

/**
 * The topic metadata cache. Brokers learn of changes at different times, so a response may be older than the previous
 * one. The cache keeps such a response from undoing a leader change or a topic's recreation.
 */
export class MetadataCache {
  private readonly world: Pick<ClientWorld, 'now'>
  private readonly topics = new Map<string, TopicMetadata>()
  /** When each topic in use was first reported missing, in milliseconds on the client's clock. */
  private readonly missing = new Map<string, number>()
  /**
   * The IDs that each topic name has had, oldest first. Each comes with the highest leader epoch seen for partition 0.
   */
  private readonly ids = new Map<string, readonly { readonly topicId: string; readonly leaderEpoch: number }[]>()
  /** For each topic name, the broker that last reported the topic's ID, or reported that the topic does not exist. */
  private readonly sources = new Map<string, number>()
  /** For each topic, when brokers began to report a former topic ID. */
  private readonly formerSince = new Map<string, number>()
  /** For each topic, when brokers began to report older leaders or fewer partitions than the cache has. */
  private readonly olderSince = new Map<string, number>()
  private readonly idle = new IdleNames(IDLE_MS, (name) => {
    for (const byName of [this.topics, this.missing, this.ids, this.sources, this.formerSince, this.olderSince])
      byName.delete(name)
  })

  constructor(world: Pick<ClientWorld, 'now'>) {
    this.world = world
  }

  get(name: string): TopicMetadata | undefined {
    return this.topics.get(name)
  }

  /** Returns how long brokers have been reporting the topic as missing, or 0 if it exists or was never requested. */
  missingForMs(name: string): number {
    const since = this.missing.get(name)
    return since === undefined ? 0 : this.world.now() - since
  }

  /** The broker that reported the topic as present or missing; -1 if unknown. */
  sourceOf(name: string): number {
    return this.sources.get(name) ?? -1
  }

  /**
   * Whether this broker contradicts what another broker reported about a topic's ID or existence. Topic IDs are not
   * ordered, so there is no telling which broker is stale. There is no dispute if the same broker reported both the old
   * and the new state.
   */
  isDisputed(topic: MetadataTopic, broker: number): boolean {
    const name = topic.name ?? ''
    if (broker >= 0 && broker === this.sourceOf(name)) return false
    const known = this.topics.get(name)
    if (topic.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return known !== undefined
    if (topic.errorCode !== ErrorCode.NONE || topic.topicId === ZERO_UUID) return false
    if (known === undefined) return this.ids.get(name)?.some(({ topicId }) => topicId === topic.topicId) === true
    return known.topicId !== ZERO_UUID && known.topicId !== topic.topicId
  }

  /** Whether a response reports a leader that is known to be stale. */
  isOutdated({ name, topicId, partitions }: MetadataTopic): boolean {
    const known = this.topics.get(name ?? '')
    if (topicId === ZERO_UUID || known?.topicId !== topicId) return false
    return partitions.some(
      ({ partitionIndex, leaderEpoch }) =>
        leaderEpoch >= 0 && leaderEpoch < (known.partitions[partitionIndex]?.leaderEpoch ?? -1),
    )
  }

  /**
   * Applies a broker's metadata for a topic. If the topic does not exist, it is removed from the cache. Any other error
   * for the topic is returned.
   */
  apply(topic: MetadataTopic, broker = -1): KafkaError | null {
    const name = topic.name ?? ''
    this.idle.touch(name, this.world.now())
    if (topic.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) this.remove(name)
    else if (topic.errorCode !== ErrorCode.NONE) return responseError(topic, `topic ${name}`)
    else if (!this.update(name, toMetadata(topic, this.world.now()))) return null
    this.sources.set(name, broker)
    return null
  }

  /** Marks a topic's cached metadata as fresh after a response was ignored, to avoid an immediate new request. */
  keep(name: string): void {
    const known = this.topics.get(name)
    if (known !== undefined) this.topics.set(name, { ...known, fetchedAt: this.world.now() })
  }

  /** Applies a newer leader of a partition. Returns false if it is not newer than the known one. */
  updateLeader(
    topic: string,
    partition: number,
    { leaderId: leader, leaderEpoch }: { readonly leaderId: number; readonly leaderEpoch: number },
  ): boolean {
    const known = this.topics.get(topic)
    const before = known?.partitions[partition]
    if (known === undefined || before === undefined || leaderEpoch <= before.leaderEpoch) return false
    this.topics.set(topic, {
      ...known,
      partitions: known.partitions.with(partition, { ...before, leader, leaderEpoch }),
    })
    return true
  }

  /**
   * Stores newly fetched metadata of a topic. Returns false if the metadata is ignored because it describes an earlier,
   * deleted topic of the same name.
   */
  private update(name: string, fresh: TopicMetadata): boolean {
    const ids = this.ids.get(name) ?? []
    const present = ids.at(-1)?.topicId ?? ZERO_UUID
    // Keep the known ID if the response has none. During an upgrade that introduces topic IDs, the old brokers omit
    // them.
    const topicId = fresh.topicId === ZERO_UUID ? present : fresh.topicId
    const known = this.topics.get(name)
    const seen = ids.find((entry) => entry.topicId === topicId)?.leaderEpoch
    const leaderEpoch = Math.max(seen ?? -1, fresh.partitions[0]?.leaderEpoch ?? -1)
    // An undeleted topic looks like stale metadata, because it has a former ID and may have fewer partitions. Recognize
    // it by the large jump in its leader epoch, and accept it as current.
    const isUndeleted = seen !== undefined && seen >= 0 && leaderEpoch > seen + UNDELETED_EPOCHS
    const isFormer = topicId !== present && seen !== undefined && !isUndeleted
    if (isFormer && this.elapsedMs(this.formerSince, name) < ONLY_OLDER_MS) {
      this.keep(name)
      return false
    }
    if (topicId !== ZERO_UUID) {
      this.formerSince.delete(name)
      this.ids.set(
        name,
        [...ids.filter((entry) => entry.topicId !== topicId), { topicId, leaderEpoch }].slice(-MAX_IDS),
      )
    }
    this.missing.delete(name)
    const isSame = known !== undefined && !isUndeleted && (known.topicId === topicId || known.topicId === ZERO_UUID)
    if (!isSame) this.olderSince.delete(name)
    const partitions = isSame ? this.newest(known, { ...fresh, topicId }) : fresh.partitions
    this.topics.set(name, { ...fresh, topicId, partitions })
    return true
  }

  /** Returns how long a topic's responses have looked older than the cache. The first call starts the clock. */
  private elapsedMs(starts: Map<string, number>, name: string): number {
    const since = getOrInsert(starts, name, () => this.world.now())
    return this.world.now() - since
  }

  /** Merges cached and fresh metadata, taking the newer version of each partition. */
  private newest(known: TopicMetadata, fresh: TopicMetadata): readonly PartitionMetadata[] {
    const { name } = fresh
    const newest = Array.from({ length: Math.max(known.partitions.length, fresh.partitions.length) }, (_, at) =>
      newer(known.partitions[at], fresh.partitions[at]),
    )
    if (newest.every((partition, at) => partition === fresh.partitions[at])) {
      this.olderSince.delete(name)
      return newest
    }
    // Without topic IDs, a recreated topic cannot be told from stale metadata, because both have lower leader epochs
    // than the cache. So ignore such metadata only for a short time.
    const limitMs = fresh.topicId === ZERO_UUID ? OLD_METADATA_MS : ONLY_OLDER_MS
    if (this.elapsedMs(this.olderSince, name) < limitMs) return newest
    this.olderSince.delete(name)
    return fresh.partitions
  }

  /** Called when the brokers report that the topic does not exist. */
  private remove(name: string): void {
    this.topics.delete(name)
    this.formerSince.delete(name)
    this.olderSince.delete(name)
    if (!this.missing.has(name)) this.missing.set(name, this.world.now())
  }
}

/**
 * Chooses between a partition's cached and fetched metadata by the higher leader epoch. If only one of the two is
 * given, returns that one, because partitions are never removed from a topic.
 */
function newer(known: PartitionMetadata | undefined, fresh: PartitionMetadata | undefined): PartitionMetadata {
  if (known === undefined || fresh === undefined) return (fresh ?? known) as PartitionMetadata
  return fresh.leaderEpoch >= 0 && known.leaderEpoch > fresh.leaderEpoch ? known : fresh
}

/** Converts the metadata of all topics that have no error. Yields between topics every few milliseconds. */
export function* listedTopics(topics: readonly MetadataTopic[], fetchedAt: number): Generator<void, TopicMetadata[]> {
  const listed: TopicMetadata[] = []
  let partitions = 0
  for (const topic of topics) {
    if (topic.errorCode !== ErrorCode.NONE) continue
    listed.push(toMetadata(topic, fetchedAt))
    partitions += topic.partitions.length
    if (partitions < STEP_PARTITIONS) continue
    partitions = 0
    yield
  }
  return listed
}

export function toMetadata(topic: MetadataTopic, fetchedAt: number): TopicMetadata {
  const partitions = topic.partitions.toSorted((a, b) => a.partitionIndex - b.partitionIndex)
  return {
    name: topic.name ?? '',
    topicId: topic.topicId,
    internal: topic.isInternal,
    fetchedAt,
    partitions: partitions.map(
      ({ partitionIndex, leaderId, leaderEpoch, replicaNodes, isrNodes, offlineReplicas }) => ({
        partition: partitionIndex,
        leader: leaderId,
        leaderEpoch,
        replicas: replicaNodes,
        isr: isrNodes,
        offlineReplicas,
      }),
    ),
  }
}
