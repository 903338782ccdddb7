import type { Uuid } from '@millrace/base'
import type { ClusterImage, ConfigResource, ImageChanges, PartitionImage, TopicImage } from './image.ts'
import { partitionKey } from './image.ts'

/** Collects what one batch changes. The result is made from the state after the batch. */
export class ChangeLog {
  private readonly changed = new Map<number, PartitionImage>()
  private readonly heads: { readonly topicId: Uuid; readonly partition: number }[] = []
  private readonly created = new Set<Uuid>()
  private readonly deleted: TopicImage[] = []
  private readonly brokers = new Set<number>()
  private readonly configs = new Map<string, ConfigResource>()

  topicCreated(id: Uuid): void {
    this.created.add(id)
  }

  topicDeleted(topic: TopicImage): void {
    if (!this.created.delete(topic.id)) this.deleted.push(topic)
  }

  /** `key` identifies the partition. */
  partition(key: number, state: PartitionImage): void {
    this.changed.set(key, state)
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

  asOf(image: ClusterImage): ImageChanges {
    return {
      all: false,
      partitions: this.partitionsIn(image),
      createdTopics: [...this.created].map((id) => image.topics.get(id) as TopicImage),
      deletedTopics: this.deleted,
      brokers: [...this.brokers],
      configs: [...this.configs.values()],
    }
  }

  private partitionsIn(image: ClusterImage): readonly PartitionImage[] {
    const changed = [...this.changed.values()].filter(({ topicId }) => image.topics.has(topicId))
    if (this.heads.length === 0) return changed
    const withHeads = this.heads.flatMap(({ topicId, partition }) => image.partition(topicId, partition) ?? [])
    return [...new Map([...changed, ...withHeads].map((one) => [partitionKey(one), one])).values()]
  }
}

/** The changes after a snapshot was loaded. */
export const EVERYTHING: ImageChanges = Object.freeze({
  all: true,
  partitions: [],
  createdTopics: [],
  deletedTopics: [],
  brokers: [],
  configs: [],
})

/** Applying this many bytes of other records is about as much work as changing a partition. */
const CHANGE_BYTES = 64

/** The work of applying an entry, in changed partitions. Its size alone does not tell, because a short record may change thousands. */
export function applyingWork(payload: Uint8Array, { partitions, deletedTopics }: ImageChanges): number {
  const changed = deletedTopics.reduce((sum, topic) => sum + topic.partitions.length, partitions.length)
  return Math.max(1, changed, Math.floor(payload.length / CHANGE_BYTES))
}
