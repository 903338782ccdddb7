import { assert, topicCollisionKey, type Uuid } from '@millrace/base'
import type { ChangeLog } from './changes.ts'
import type { PartitionImage, PartitionSet } from './image.ts'
import { PartitionPacker } from './packed-partition.ts'
import type { RecordValue } from './records.ts'
import { ReplicaIndex } from './replica-index.ts'
import { ShardedMap } from './sharded-map.ts'
import type { SortedKeys } from './sorted-keys.ts'
import { StoredTopic } from './stored-topic.ts'
import { shardOfName, TopicMap } from './topic-map.ts'

/** The key of a partition is its topic's serial number times this, plus its own number. */
const KEYS_PER_TOPIC = 2 ** 22
/** Up to this size, deleting a topic from the index partition by partition is cheaper than asking every broker's set. */
const SMALL_TOPIC = 100

/** Its order is the same on all nodes, also after a snapshot, and records rely on that. */
export interface IndexedPartitions extends PartitionSet {
  /** The members from this partition on. The topic must exist. */
  from(topicId: Uuid, partition: number): Iterable<PartitionImage>
}

/** The topics and partitions of an image, with their indexes. */
export class TopicTable {
  readonly topics: TopicMap
  readonly index: ReplicaIndex
  partitionCount: number
  /** Is told of each change, if set. */
  changes: ChangeLog | null = null
  /** Topic names with "." or "_", by their collision key. */
  private readonly similar: ShardedMap<string, readonly string[]>
  private readonly packer: PartitionPacker
  private nextSerial: number
  /** The versions that the current batch is building and may modify in place, each with the version before it. */
  private readonly drafts = new Map<StoredTopic, StoredTopic | undefined>()

  /** Creates an empty table, or an independent one with the state of `from`. */
  constructor(from?: TopicTable) {
    from?.seal()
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

  /** The partitions in one set of the index. It is looked up at each step, because the table may change between them. */
  select(keysOf: (index: ReplicaIndex) => SortedKeys | undefined): IndexedPartitions {
    const keys = (): SortedKeys | undefined => keysOf(this.index)
    return {
      get size() {
        return keys()?.size ?? 0
      },
      [Symbol.iterator]: () => this.visit(keys, 0),
      from: (topicId, partition) => this.visit(keys, keyOf(this.existing(topicId), partition)),
    }
  }

  /** Ends a batch. The topics as they are now never change. */
  seal(): void {
    if (this.drafts.size > 0) this.drafts.clear()
  }

  addTopic({ topicId, name }: RecordValue<'topic'>): void {
    assert(!this.topics.has(topicId) && this.named(name) === null, `topic ${name} already exists`)
    this.store(new StoredTopic({ id: topicId, name, serial: this.nextSerial++ }), undefined)
    const key = topicCollisionKey(name)
    if (key.includes('_')) this.similar.set(key, (this.similar.get(key) ?? []).concat(name))
    this.changes?.topicCreated(topicId)
  }

  /** Returns the name of the topic. */
  removeTopic(topicId: Uuid): string {
    const topic = this.existing(topicId)
    const first = keyOf(topic, 0)
    if (topic.size > SMALL_TOPIC) this.index.deleteRange(first, topic.partitions)
    else for (const old of topic.partitions) this.index.update(first + old.partition, old, null)
    this.partitionCount -= topic.size
    this.topics.remove(topic)
    const key = topicCollisionKey(topic.name)
    const rest = this.similar.get(key)?.filter((name) => name !== topic.name) ?? []
    if (rest.length > 0) this.similar.set(key, rest)
    else this.similar.delete(key)
    this.changes?.topicDeleted(topic)
    return topic.name
  }

  addPartition(value: RecordValue<'partition'>): void {
    const topic = this.existing(value.topicId)
    if (value.partition !== topic.size || value.partition >= KEYS_PER_TOPIC)
      assert(false, `partition ${value.partition} of topic ${topic.name} was not created in order`)
    this.put(topic, null, partitionOf(topic, value, value))
    this.partitionCount++
  }

  changePartition(value: RecordValue<'partitionChange'>): void {
    const topic = this.topics.get(value.topicId)
    const old = topic?.partition(value.partition)
    // The messages are built only if they are needed: they would cost as much as the change.
    if (topic === undefined || old === undefined)
      assert(false, `partition ${value.topicId}-${value.partition} does not exist`)
    if (value.partitionEpoch <= old.partitionEpoch)
      assert(false, `${old.topic}-${old.partition}: the partition epoch must increase`)
    if (value.leaderEpoch < old.leaderEpoch)
      assert(false, `${old.topic}-${old.partition}: the leader epoch must not decrease`)
    this.put(topic, old, partitionOf(topic, value, old))
  }

  /** Replaces the current state of a partition, `old`. */
  update(old: PartitionImage, next: PartitionImage): void {
    this.put(this.existing(old.topicId), old, next)
  }

  /** Frees this table's copy of those partitions that are equal in `other`. */
  share(partitions: readonly PartitionImage[], other: TopicTable): void {
    for (const { topicId, partition } of partitions) {
      const theirs = other.topics.get(topicId)
      if (theirs !== undefined) this.topics.get(topicId)?.share(partition, theirs)
    }
  }

  private put(topic: StoredTopic, old: PartitionImage | null, next: PartitionImage): void {
    const draft = this.drafts.has(topic) ? topic : this.store(new StoredTopic(topic, topic), topic)
    draft.put(next.partition, this.packer.pack(next), this.drafts.get(draft))
    const key = keyOf(topic, next.partition)
    this.index.update(key, old, next)
    this.changes?.partition(key, next)
  }

  private store(draft: StoredTopic, before: StoredTopic | undefined): StoredTopic {
    this.drafts.set(draft, before)
    this.topics.put(draft)
    return draft
  }

  private existing(topicId: Uuid): StoredTopic {
    const topic = this.topics.get(topicId)
    if (topic === undefined) assert(false, `topic ${topicId} does not exist`)
    return topic
  }

  private *visit(keys: () => SortedKeys | undefined, first: number): IterableIterator<PartitionImage> {
    for (let key = keys()?.next(first) ?? -1; key !== -1; key = keys()?.next(key + 1) ?? -1) {
      const topic = this.topics.withSerial(Math.floor(key / KEYS_PER_TOPIC)) as StoredTopic
      // `| 0` keeps the number a small integer for V8, which would otherwise box it in every PartitionImage.
      yield topic.partition((key - keyOf(topic, 0)) | 0) as PartitionImage
    }
  }
}

function keyOf(topic: StoredTopic, partition: number): number {
  return topic.serial * KEYS_PER_TOPIC + partition
}

/** The state of a partition after a record. What the record leaves out comes from `old`. */
function partitionOf(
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
    lineEpoch: value.lineEpoch === -1 ? old.lineEpoch : value.lineEpoch,
    lostFromEpoch: value.lostFromEpoch === -1 ? old.lostFromEpoch : value.lostFromEpoch,
    lostToEpoch: value.lostToEpoch === -1 ? old.lostToEpoch : value.lostToEpoch,
    keptEpochs: value.keptEpochs,
    doubtEpoch: value.doubtEpoch,
    uncompared: value.uncompared,
    rebuilding: value.rebuilding,
  }
}
