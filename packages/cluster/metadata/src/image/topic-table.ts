import { assert, topicCollisionKey, type Uuid } from '@millrace/base'
import type { ChangeCollector } from './changes.ts'
import type { ImageChanges, PartitionImage, PartitionSet } from './image.ts'
import { PartitionPacker } from './packed-partition.ts'
import type { RecordValue } from '../records/records.ts'
import { ReplicaIndex } from './replica-index.ts'
import { ShardedMap } from './sharded-map.ts'
import type { SortedKeys } from './sorted-keys.ts'
import { StoredTopic } from './stored-topic.ts'
import { shardOfName, TopicMap } from './topic-map.ts'

/** A partition's key is `serial * KEYS_PER_TOPIC + partition`, where `serial` is its topic's serial number. */
const KEYS_PER_TOPIC = 2 ** 22
/**
 * Up to this many partitions, it is cheaper to remove a topic from the index partition by partition than to visit every
 * broker's set.
 */
const SMALL_TOPIC = 100

/**
 * A range of consecutive topics, given as the partition keys [`from`, `to`). The keys are valid only in the
 * `TopicTable` that produced them.
 */
export interface TopicRange {
  readonly from: number
  readonly to: number
}

/**
 * A set of partitions whose order is the same on all nodes, even after loading a snapshot. `brokersLeave` records rely
 * on this, because they identify partitions by position.
 */
export interface IndexedPartitions extends PartitionSet {
  /** Iterates over the set, starting at this partition. The topic must exist. */
  from(topicId: Uuid, partition: number): Iterable<PartitionImage>
  within(range: TopicRange): Iterable<PartitionImage>
}

/** The topics and partitions of an image, with their indexes. */
export class TopicTable {
  readonly topics: TopicMap
  readonly index: ReplicaIndex
  partitionCount: number
  /** An optional collector that is notified of each change. */
  changes: ChangeCollector | null = null
  /** The topic names that contain "." or "_", grouped by `topicCollisionKey`. For example, "a.b" has the key "a_b". */
  private readonly similar: ShardedMap<string, readonly string[]>
  private readonly packer: PartitionPacker
  private nextSerial: number
  /** Marks the topic versions that this table does not share with a clone, and so may modify in place. */
  private token = Symbol()

  /** Creates an empty table, or an independent one with the state of `from`. */
  constructor(from?: TopicTable) {
    if (from !== undefined) from.token = Symbol()
    this.topics = new TopicMap(from?.topics)
    this.similar = from?.similar.clone() ?? new ShardedMap(shardOfName)
    this.index = from?.index.clone() ?? new ReplicaIndex()
    this.packer = from?.packer ?? new PartitionPacker()
    this.partitionCount = from?.partitionCount ?? 0
    this.nextSerial = from?.nextSerial ?? 0
  }

  named(name: string): StoredTopic | null {
    return this.topics.named(name) ?? null
  }

  collision(name: string): string | null {
    return this.similar.get(topicCollisionKey(name))?.find((other) => other !== name) ?? null
  }

  /**
   * Returns a live view of one set of the index. The set is looked up again at each iteration step, because the table
   * may have changed.
   */
  select(keysOf: (index: ReplicaIndex) => SortedKeys | undefined): IndexedPartitions {
    const keys = (): SortedKeys | undefined => keysOf(this.index)
    return {
      get size() {
        return keys()?.size ?? 0
      },
      [Symbol.iterator]: () => this.visit(keys, 0),
      from: (topicId, partition) => this.visit(keys, keyOf(this.requireTopic(topicId), partition)),
      within: ({ from, to }) => this.visit(keys, from, to),
    }
  }

  /** Divides the topics into ranges. Each but the last has at least this many partitions. */
  *ranges(partitions: number): Iterable<TopicRange> {
    let from = 0
    let count = 0
    for (const topic of this.topics.peekAll()) {
      if (count >= partitions) {
        const to = keyOf(topic, 0)
        yield { from, to }
        from = to
        count = 0
      }
      count += topic.size
    }
    yield { from, to: Infinity }
  }

  addTopic({ topicId, name }: RecordValue<'topic'>): void {
    assert(!this.topics.has(topicId) && this.named(name) === null, `topic ${name} already exists`)
    this.topics.put(new StoredTopic({ id: topicId, name, serial: this.nextSerial++ }, this.token))
    const key = topicCollisionKey(name)
    if (key.includes('_')) this.similar.set(key, (this.similar.get(key) ?? []).concat(name))
    this.changes?.topicCreated(topicId)
  }

  /** Removes a topic and returns its name. */
  removeTopic(topicId: Uuid): string {
    const topic = this.requireTopic(topicId)
    const first = keyOf(topic, 0)
    if (topic.size > SMALL_TOPIC) this.index.deleteRange(first, topic.partitions)
    else for (const old of topic.partitions) this.index.update(first + old.partition, old, null)
    this.partitionCount -= topic.size
    this.topics.remove(topic)
    const key = topicCollisionKey(topic.name)
    const rest = this.similar.get(key)?.filter((name) => name !== topic.name) ?? []
    if (rest.length > 0) this.similar.set(key, rest)
    else this.similar.delete(key)
    this.changes?.topicDeleted(topic, first)
    return topic.name
  }

  addPartition(value: RecordValue<'partition'>): void {
    const topic = this.requireTopic(value.topicId)
    if (value.partition !== topic.size || value.partition >= KEYS_PER_TOPIC)
      assert(false, `partition ${value.partition} of topic ${topic.name} was not created in order`)
    this.put(topic, null, mergePartition(topic, value, value))
    this.partitionCount++
  }

  /** Applies a `partitionChange` record. A caller that has just read the partition can pass it as `current`. */
  changePartition(value: RecordValue<'partitionChange'>, current?: PartitionImage): void {
    const topic = this.topics.peek(value.topicId)
    const old = current ?? topic?.partition(value.partition)
    // Build the assertion messages only on failure, because formatting them costs as much as the change itself.
    if (topic === undefined || old === undefined)
      assert(false, `partition ${value.topicId}-${value.partition} does not exist`)
    if (value.partitionEpoch <= old.partitionEpoch)
      assert(false, `${old.topic}-${old.partition}: the partition epoch must increase`)
    if (value.leaderEpoch < old.leaderEpoch)
      assert(false, `${old.topic}-${old.partition}: the leader epoch must not decrease`)
    this.put(topic, old, mergePartition(topic, value, old))
  }

  /** Saves memory by sharing each of these partitions with `other`, if it is equal in both tables. */
  share(partitions: ImageChanges['partitions'], other: TopicTable): void {
    for (const { topicId, partition } of partitions) {
      const theirs = other.topics.peek(topicId)
      if (theirs !== undefined) this.topics.peek(topicId)?.share(partition, theirs)
    }
  }

  private put(topic: StoredTopic, old: PartitionImage | null, next: PartitionImage): void {
    this.mutable(topic).put(next.partition, this.packer.pack(next, old))
    const key = keyOf(topic, next.partition)
    this.index.update(key, old, next)
    this.changes?.partition(key, next)
  }

  private mutable(topic: StoredTopic): StoredTopic {
    if (topic.isOwnedBy(this.token)) return topic
    const next = new StoredTopic(topic, this.token, topic)
    this.topics.put(next)
    return next
  }

  private requireTopic(topicId: Uuid): StoredTopic {
    const topic = this.topics.peek(topicId)
    if (topic === undefined) assert(false, `topic ${topicId} does not exist`)
    return topic
  }

  private *visit(keys: () => SortedKeys | undefined, first: number, end = Infinity): IterableIterator<PartitionImage> {
    for (let key = keys()?.next(first) ?? -1; key !== -1 && key < end; key = keys()?.next(key + 1) ?? -1) {
      const topic = this.topics.peekSerial(Math.floor(key / KEYS_PER_TOPIC)) as StoredTopic
      // `| 0` keeps the number a small integer for V8, which would otherwise box it in every PartitionImage.
      yield topic.partition((key - keyOf(topic, 0)) | 0) as PartitionImage
    }
  }
}

function keyOf(topic: StoredTopic, partition: number): number {
  return topic.serial * KEYS_PER_TOPIC + partition
}

/** Returns a partition's state after a record is applied. Fields that the record omits come from `old`. */
function mergePartition(
  topic: StoredTopic,
  value: RecordValue<'partition' | 'partitionChange'>,
  old: Omit<PartitionImage, 'topic' | 'leaderRecovery'>,
): PartitionImage {
  return {
    topicId: topic.id,
    topic: topic.name,
    partition: value.partition,
    replicas: value.replicas ?? old.replicas,
    directories: value.directories ?? old.directories,
    isr: value.isr ?? old.isr,
    elr: value.elr ?? old.elr,
    lastKnownElr: value.lastKnownElr ?? old.lastKnownElr,
    addingReplicas: value.addingReplicas ?? old.addingReplicas,
    removingReplicas: value.removingReplicas ?? old.removingReplicas,
    leader: value.leader,
    leaderEpoch: value.leaderEpoch,
    partitionEpoch: value.partitionEpoch,
    leaderRecovery: value.leaderRecovery === 0 ? 'recovered' : 'recovering',
    lastNonIsrElectionEpoch:
      value.lastNonIsrElectionEpoch === -1 ? old.lastNonIsrElectionEpoch : value.lastNonIsrElectionEpoch,
    lostFromEpoch: value.lostFromEpoch === -1 ? old.lostFromEpoch : value.lostFromEpoch,
    lostToEpoch: value.lostToEpoch === -1 ? old.lostToEpoch : value.lostToEpoch,
    keptEpochs: value.keptEpochs,
    staleLeaderEpoch: value.staleLeaderEpoch,
    uncompared: value.uncompared,
    rebuilding: value.rebuilding,
  }
}
