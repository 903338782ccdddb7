import { LIMITS, type Uuid } from '@millrace/base'
import type { TopicInfo, TopicsView } from '@millrace/groups'
import type { ClusterImage, TopicImage } from '@millrace/metadata'
import type { MetadataDelta } from '../../controller-link/metadata-delta.ts'

/**
 * The topic metadata that group assignors use. Leader and replica changes are ignored, because they do not affect
 * assignments.
 */
export class ImageTopics implements TopicsView {
  version = 1
  private readonly image: () => ClusterImage
  /** The number of partitions of each topic after the last change. */
  private counts = new Map<Uuid, number>()
  /** The names of recently changed topics, one for each increment of `version`. */
  private recent: string[] = []
  /** Caches the last lookup of changed topics, because all groups make the same lookup. */
  private asked: { readonly since: number; readonly names: ReadonlySet<string> } | null = null

  constructor(image: () => ClusterImage) {
    this.image = image
  }

  byName(name: string): TopicInfo | null {
    const topic = this.image().topicByName(name)
    return topic === null ? null : toTopicInfo(topic)
  }

  byId(id: Uuid): TopicInfo | null {
    const topic = this.image().topics.get(id)
    return topic === undefined ? null : toTopicInfo(topic)
  }

  *names(): Iterable<string> {
    for (const { name } of this.image().topics.values()) yield name
  }

  changedSince(since: number): ReadonlySet<string> | null {
    const from = this.recent.length - (this.version - since)
    if (from < 0) return null
    if (this.asked?.since !== since) this.asked = { since, names: new Set(this.recent.slice(from)) }
    return this.asked.names
  }

  /** Call this when the image has changed. Returns true when the change matters to groups. */
  applyChanges(changes: MetadataDelta): boolean {
    const before = this.version
    if (changes.all) this.restart()
    for (const [id, name] of changes.deletedTopics) {
      this.counts.delete(id)
      this.changed(name)
    }
    for (const id of changes.touchedTopics) {
      // Skip the topic unless it has gained partitions. Look up only the first new partition, because the image is
      // copy-on-write: reading the whole topic would force a copy on its next change.
      if (this.image().partition(id, this.counts.get(id) ?? 0) === null) continue
      const topic = this.image().topics.get(id)
      if (topic === undefined) continue
      this.counts.set(id, topic.partitions.length)
      this.changed(topic.name)
    }
    return this.version !== before
  }

  private restart(): void {
    this.version++
    this.recent = []
    this.asked = null
    this.counts = new Map()
    for (const { id, partitions } of this.image().topics.values()) this.counts.set(id, partitions.length)
  }

  private changed(name: string): void {
    this.version++
    this.asked = null
    this.recent.push(name)
    if (this.recent.length >= 2 * LIMITS.recentTopicChanges) this.recent = this.recent.slice(-LIMITS.recentTopicChanges)
  }
}

function toTopicInfo({ id, name, partitions }: TopicImage): TopicInfo {
  return { id, name, partitions: partitions.length }
}
