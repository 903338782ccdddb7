import type { Uuid } from '@millrace/base'
import { RebalanceHistory } from '../rebalance-history.ts'
import { Moves } from '../moves.ts'
import type { Rebalance } from '../shard-interface.ts'

/** Maps each partition to its owner's instance id or member id, or to null if it had no owner. */
type Owners = ReadonlyMap<Uuid, Map<number, string | null>>

/** The rebalances of a consumer group. A rebalance completes when all members have reached their target assignment. */
export class ConsumerRebalances extends RebalanceHistory {
  /** The former owners of the partitions that have moved in the current rebalance. */
  private owners = new Map<Uuid, Map<number, string | null>>()

  /** Records that a partition is moving away from `owner`. */
  ownerChanged(topic: Uuid, partition: number, owner: string | null): void {
    if (!this.inProgress) return
    const partitions = this.owners.get(topic)
    if (partitions === undefined) this.owners.set(topic, new Map([[partition, owner]]))
    else if (!partitions.has(partition)) partitions.set(partition, owner)
  }

  /** Completes the rebalance; null when none is in progress. */
  finish(
    what: Pick<Rebalance, 'groupId' | 'generation' | 'members' | 'endedMs'>,
    ownerOf: (topic: Uuid, partition: number) => string | null,
  ): Rebalance | null {
    const { count, list } = computeMoves(this.owners, ownerOf)
    this.owners = new Map()
    return this.complete({ ...what, moved: count, moves: list })
  }
}

/** Returns the partitions whose owner has changed. Partitions that now have no owner are not counted. */
function computeMoves(owners: Owners, ownerOf: (topic: Uuid, partition: number) => string | null): Moves {
  const moves = new Moves()
  for (const [topic, partitions] of owners) {
    for (const [partition, before] of partitions) {
      const now = ownerOf(topic, partition)
      if (now !== null && now !== before) moves.add({ topicId: topic }, partition, { from: before, to: now })
    }
  }
  return moves
}
