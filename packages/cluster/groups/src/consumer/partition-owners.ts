import type { Uuid } from '@millrace/base'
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

  of(topic: Uuid, partition: number): string | null {
    return this.topics.get(topic)?.get(partition) ?? null
  }

  /** Changes the partitions of a member from `before` to `after`. */
  move(memberId: string, before: readonly OwnedPartitions[], after: readonly OwnedPartitions[]): void {
    for (const holding of after) this.take(memberId, holding)
    for (const holding of before) this.release(memberId, holding, after)
  }

  private take(memberId: string, holding: OwnedPartitions): void {
    for (const [topic, partitions] of holding) {
      const owners = this.ownersOf(topic)
      for (const partition of partitions.keys()) {
        const before = owners.get(partition) ?? null
        if (before === memberId) continue
        this.onChange(topic, partition, before)
        owners.set(partition, memberId)
      }
    }
  }

  /**
   * Keeps partitions that belong to another member by now: the replay may apply the records of two members in another
   * order than they were written.
   */
  private release(memberId: string, holding: OwnedPartitions, except: readonly OwnedPartitions[]): void {
    for (const [topic, partitions] of holding) {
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

  private ownersOf(topic: Uuid): Map<number, string> {
    const known = this.topics.get(topic)
    if (known !== undefined) return known
    const owners = new Map<number, string>()
    this.topics.set(topic, owners)
    return owners
  }
}
