import { getOrInsert } from '@millrace/base'
import type { NewOffset } from '@millrace/client'

/** What the transactions of one `Kafka` have committed, so that `uncommittedOffsets()` of its consumers can leave it out. */
export class TransactionOffsets {
  private readonly byGroup = new Map<string, Map<string, number>>()

  add(group: string, offsets: Iterable<NewOffset>): void {
    const committed = getOrInsert(this.byGroup, group, () => new Map<string, number>())
    for (const { topic, partition, offset } of offsets) committed.set(`${topic}/${partition}`, offset)
  }

  has(group: string, { topic, partition, offset }: NewOffset): boolean {
    return this.byGroup.get(group)?.get(`${topic}/${partition}`) === offset
  }

  /** Call it whenever other commits may have replaced them. Forgetting is safe: an offset is merely committed again. */
  forget(group: string): void {
    this.byGroup.delete(group)
  }
}
