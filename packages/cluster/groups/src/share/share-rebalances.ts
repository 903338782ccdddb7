import type { Assignment } from '../assignors/assignment.ts'
import { Moves } from '../moves.ts'
import { RebalanceHistory } from '../rebalance-history.ts'
import type { Rebalance } from '../shard-interface.ts'

/** The rebalances of a share group. Partitions have no single owner there, so a move is a partition that a member has gained. */
export class ShareRebalances extends RebalanceHistory {
  private moves = new Moves()

  assigned(memberId: string, before: Assignment, now: Assignment): void {
    if (!this.inProgress) return
    for (const [topicId, partitions] of now) {
      const had = new Set(before.get(topicId))
      for (const partition of partitions)
        if (!had.has(partition)) this.moves.add({ topicId }, partition, { from: null, to: memberId })
    }
  }

  /** Completes the rebalance; null when none is in progress. */
  finish(what: Pick<Rebalance, 'groupId' | 'generation' | 'members' | 'endedMs'>): Rebalance | null {
    const { count, list } = this.moves
    this.moves = new Moves()
    return this.complete({ ...what, moved: count, moves: list })
  }
}
