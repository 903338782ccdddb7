import type { Uuid } from '@millrace/base'
import type { TopicFacts, TopicsView } from '@millrace/groups'
import type { ClusterImage, PartitionImage, TopicImage } from '@millrace/metadata'
import type { CollectedChanges } from '../../controller-link/image-changes.ts'

const NO_RACKS: readonly string[] = Object.freeze([])

/** The topics that groups see. Changes of leaders and in-sync replicas are ignored. */
export class ImageTopics implements TopicsView {
  version = 1
  private readonly image: () => ClusterImage
  /** The partitions of each topic after the last change. */
  private known = new Map<Uuid, readonly PartitionImage[]>()
  private racks = new Map<number, string | null>()

  constructor(image: () => ClusterImage) {
    this.image = image
  }

  byName(name: string): TopicFacts | null {
    const topic = this.image().topicByName(name)
    return topic === null ? null : this.factsOf(topic)
  }

  byId(id: Uuid): TopicFacts | null {
    const topic = this.image().topics.get(id)
    return topic === undefined ? null : this.factsOf(topic)
  }

  *names(): Iterable<string> {
    for (const { name } of this.image().topics.values()) yield name
  }

  /** Call this when the image has changed. Returns true when the change matters to groups. */
  follow(changes: CollectedChanges): boolean {
    const before = this.version
    if (changes.all) {
      this.version++
      this.known = new Map()
      for (const { id, partitions } of this.image().topics.values()) this.known.set(id, partitions)
    }
    for (const id of changes.deletedTopics.keys()) if (this.known.delete(id)) this.version++
    for (const id of changes.touchedTopics) this.checkTopic(id)
    if (changes.all || changes.brokers.size > 0) this.checkRacks()
    return this.version !== before
  }

  private checkTopic(id: Uuid): void {
    const now = this.image().topics.get(id)?.partitions
    if (now === undefined) return
    const before = this.known.get(id)
    this.known.set(id, now)
    if (before === undefined || before.length !== now.length || !now.every((one, at) => sameReplicas(one, before[at])))
      this.version++
  }

  private checkRacks(): void {
    const now = new Map<number, string | null>()
    for (const { id, rack } of this.image().brokers.values()) now.set(id, rack)
    const same = now.size === this.racks.size && [...now].every(([id, rack]) => this.racks.get(id) === rack)
    this.racks = now
    if (!same) this.version++
  }

  private factsOf({ id, name, partitions }: TopicImage): TopicFacts {
    return { id, name, partitions: partitions.length, racksOf: (partition) => this.racksOf(partitions[partition]) }
  }

  private racksOf(partition: PartitionImage | undefined): readonly string[] {
    if (partition === undefined) return NO_RACKS
    const racks = new Set<string>()
    for (const id of partition.replicas) {
      const rack = this.image().brokers.get(id)?.rack ?? null
      if (rack !== null) racks.add(rack)
    }
    return racks.size === 0 ? NO_RACKS : [...racks]
  }
}

function sameReplicas(one: PartitionImage, other: PartitionImage | undefined): boolean {
  if (one === other || one.replicas === other?.replicas) return true
  return one.replicas.length === other?.replicas.length && one.replicas.every((id, at) => id === other.replicas[at])
}
