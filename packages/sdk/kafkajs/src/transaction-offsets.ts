import { getOrInsert } from '@millrace/base'
import type { GroupConsumer, NewOffset, TopicPartition } from '@millrace/client'
import { internalsOf } from '@millrace/client/internal'

/** The offsets that a `Kafka` instance's transactions have committed, so that `uncommittedOffsets()` can omit them. */
export class TransactionOffsets {
  /** The running consumers, each with its group. */
  readonly members: Map<GroupConsumer, string> = new Map()
  private readonly byGroup = new Map<string, Map<string, number>>()

  add(group: string, offsets: Iterable<NewOffset>): void {
    const committed = getOrInsert(this.byGroup, group, () => new Map<string, number>())
    for (const { topic, partition, offset } of offsets) committed.set(`${topic}/${partition}`, offset)
  }

  /** Returns the metadata with which the partition's owner would commit. Later members find added partitions by it. */
  startMark(group: string, partition: TopicPartition): string | undefined {
    return [...this.members].flatMap(
      ([member, own]) => (own === group && internalsOf(member).startMark(partition)) || [],
    )[0]
  }

  has(group: string, { topic, partition, offset }: NewOffset): boolean {
    return this.byGroup.get(group)?.get(`${topic}/${partition}`) === offset
  }

  /**
   * Forgets the offsets that transactions committed for a group. Call it when another commit may have overwritten them.
   * Forgetting is always safe: at worst, the same offset is committed twice.
   */
  forget(group: string): void {
    this.byGroup.delete(group)
  }
}
