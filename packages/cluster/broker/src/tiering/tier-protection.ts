import type { Uuid } from '@millrace/base'
import { type ClusterImage, NO_TIER_HEAD, type TierHead } from '@millrace/metadata'
import type { KeptHeads } from '@millrace/tiering'

/**
 * Tracks the tiered data that must not be deleted because restore points still need it. The broker that takes restore
 * points reports this information. Until its first report arrives, all data is protected.
 */
export class TierProtection {
  private readonly image: ClusterImage
  private readonly heads = new Map<Uuid, (readonly TierHead[] | undefined)[]>()
  private readonly purgeable = new Set<Uuid>()
  private isEnabled = false

  constructor(image: ClusterImage) {
    this.image = image
  }

  enable(): void {
    this.isEnabled = true
  }

  update(kept: readonly KeptHeads[], purgeable: readonly Uuid[]): void {
    const { image } = this
    for (const topicId of this.heads.keys()) if (!image.topics.has(topicId)) this.heads.delete(topicId)
    for (const topicId of this.purgeable) if (!image.deletedTieredTopics.has(topicId)) this.purgeable.delete(topicId)
    for (const topicId of purgeable) this.purgeable.add(topicId)
    for (const { topicId, partition, heads } of kept) {
      const partitions = this.heads.get(topicId) ?? []
      partitions[partition] = heads
      this.heads.set(topicId, partitions)
    }
  }

  keptHeads(topicId: Uuid, partition: number): readonly TierHead[] {
    return this.isEnabled ? (this.heads.get(topicId)?.[partition] ?? [NO_TIER_HEAD]) : []
  }

  mayPurge(topicId: Uuid): boolean {
    return !this.isEnabled || this.purgeable.has(topicId)
  }
}
