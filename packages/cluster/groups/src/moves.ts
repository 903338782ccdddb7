import type { Uuid } from '@millrace/base'
import type { PartitionMoves } from './shard-interface.ts'

/**
 * The maximum number of moved partitions listed for a rebalance. The list stays in memory for every group, and a longer
 * one would not be useful.
 */
const MAX_PARTITIONS = 100

/** Collects the partitions that changed owner, grouped by topic, old owner and new owner. */
export class Moves {
  /** The total number of moved partitions, including those that are not listed. */
  count = 0
  private readonly found = new Map<string, PartitionMoves & { readonly partitions: number[] }>()

  get list(): readonly PartitionMoves[] {
    return [...this.found.values()]
  }

  add(
    { topic = null, topicId = null }: { readonly topic?: string | null; readonly topicId?: Uuid | null },
    partition: number,
    { from, to }: { readonly from: string | null; readonly to: string },
  ): void {
    if (++this.count > MAX_PARTITIONS) return
    const key = JSON.stringify([topic, topicId, from, to])
    const alike = this.found.get(key)
    if (alike !== undefined) alike.partitions.push(partition)
    else this.found.set(key, { topic, topicId, partitions: [partition], from, to })
  }
}
