import { getOrInsert, type Uuid } from '@millrace/base'
import type { OwnedPartitions } from './owned-partitions.ts'

/** Called when a partition gets another owner or none; `before` is the member id of the former owner. */
export type OnOwnerChange = (topic: Uuid, partition: number, before: string | null) => void

/** The member that owns each partition. A partition that is being revoked still has its owner. */
export class PartitionOwners {
  private readonly topics = new Map<Uuid, Map<number, string>>()
  private readonly onChange: OnOwnerChange

  constructor(onChange: OnOwnerChange) {
    this.onChange = onChange
  }

  /** The number of partitions with an owner. */
  get size(): number {
    return [...this.topics.values()].reduce((sum, { size }) => sum + size, 0)
  }

  of(topic: Uuid, partition: number): string | null {
    return this.topics.get(topic)?.get(partition) ?? null
  }

  /** Changes the partitions of a member from `before` to `after`. */
  move(memberId: string, before: readonly OwnedPartitions[], after: readonly OwnedPartitions[]): void {
    for (const owned of after) this.take(memberId, owned)
    for (const owned of before) this.release(memberId, owned, after)
  }

  private take(memberId: string, owned: OwnedPartitions): void {
    for (const [topic, partitions] of owned) {
      const owners = this.topicOwners(topic)
      for (const partition of partitions.keys()) {
        const before = owners.get(partition) ?? null
        if (before === memberId) continue
        this.onChange(topic, partition, before)
        owners.set(partition, memberId)
      }
    }
  }

  /**
   * Frees a member's partitions, except those that another member now owns. Two members can claim the same partition
   * during replay, if compaction removes the record that freed it:
   *
   * 1. The log says: A has partition 0; A has nothing; B has partition 0; A has partition 1.
   * 2. Replay reads the first record. Compaction then removes the second, so B takes a partition that A still has.
   * 3. A's last record releases partition 0. If it became free, a third member could get it while B is reading it.
   */
  private release(memberId: string, owned: OwnedPartitions, except: readonly OwnedPartitions[]): void {
    for (const [topic, partitions] of owned) {
      const owners = this.topics.get(topic)
      if (owners === undefined) continue
      for (const partition of partitions.keys()) {
        if (owners.get(partition) !== memberId || except.some((kept) => kept.get(topic)?.has(partition))) continue
        this.onChange(topic, partition, memberId)
        owners.delete(partition)
      }
      if (owners.size === 0) this.topics.delete(topic)
    }
  }

  private topicOwners(topic: Uuid): Map<number, string> {
    return getOrInsert(this.topics, topic, () => new Map<number, string>())
  }
}
