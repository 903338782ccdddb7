import type { Uuid } from '@millrace/base'
import type { ClusterImage, ConfigResource, ImageChanges, PartitionImage, TopicImage } from './image.ts'
import { partitionIdKey } from './image.ts'
import type { TableName } from '../records/table-records.ts'

/**
 * Identifies a changed partition. The partition's state is left out on purpose: holding on to thousands of state
 * objects would promote them to V8's old generation and cause frequent full garbage collections.
 */
type Changed = Pick<PartitionImage, 'topicId' | 'partition'>

/** Collects the changes made by one batch of metadata records. The result reflects the state after the batch. */
export class ChangeCollector {
  private readonly changed = new Map<number, Changed>()
  private readonly heads: Changed[] = []
  private readonly created = new Set<Uuid>()
  private readonly deleted: TopicImage[] = []
  private readonly brokers = new Set<number>()
  private readonly configs = new Map<string, ConfigResource>()
  private readonly tables = new Set<TableName>()

  topicCreated(id: Uuid): void {
    this.created.add(id)
  }

  /** Records a topic deletion. The topic's partitions have consecutive keys, starting at `firstKey`. */
  topicDeleted(topic: TopicImage, firstKey: number): void {
    for (let at = 0; at < topic.partitions.length; at++) this.changed.delete(firstKey + at)
    if (!this.created.delete(topic.id)) this.deleted.push(topic)
  }

  partition(key: number, { topicId, partition }: Changed): void {
    this.changed.set(key, { topicId, partition })
  }

  head(topicId: Uuid, partition: number): void {
    this.heads.push({ topicId, partition })
  }

  broker(id: number): void {
    this.brokers.add(id)
  }

  config(resource: ConfigResource): void {
    this.configs.set(`${resource.kind}/${resource.name}`, resource)
  }

  table(name: TableName): void {
    this.tables.add(name)
  }

  asOf(image: ClusterImage): ImageChanges {
    return {
      all: false,
      partitions: this.changedPartitions(image),
      createdTopics: [...this.created].map((id) => image.topics.get(id) as TopicImage),
      deletedTopics: this.deleted,
      brokers: [...this.brokers],
      configs: [...this.configs.values()],
      ...(this.tables.size > 0 && { tables: [...this.tables] }),
    }
  }

  private changedPartitions(image: ClusterImage): readonly Changed[] {
    const changed = [...this.changed.values()]
    if (this.heads.length === 0) return changed
    const withHeads = this.heads.filter(({ topicId, partition }) => image.partition(topicId, partition) !== null)
    return [...new Map([...changed, ...withHeads].map((one) => [partitionIdKey(one), one])).values()]
  }
}

/** The result of loading a snapshot, after which anything may have changed. */
export const EVERYTHING: ImageChanges = Object.freeze({
  all: true,
  partitions: [],
  createdTopics: [],
  deletedTopics: [],
  brokers: [],
  configs: [],
})

/** For records that change no partition, this many bytes cost about as much to apply as one partition change. */
const CHANGE_BYTES = 64

/**
 * Estimates the cost of applying an entry, in partition changes. Size alone is misleading, because one short record can
 * change thousands of partitions.
 */
export function applyCost(payload: Uint8Array, { partitions, deletedTopics }: ImageChanges): number {
  const changed = deletedTopics.reduce((sum, topic) => sum + topic.partitions.length, partitions.length)
  return Math.max(1, changed, Math.floor(payload.length / CHANGE_BYTES))
}
