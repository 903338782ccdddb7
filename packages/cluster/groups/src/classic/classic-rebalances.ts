import { RebalanceHistory } from '../rebalance-history.ts'
import { Moves } from '../moves.ts'
import type { Rebalance } from '../shard-interface.ts'
import { assignedPartitions } from './consumer-protocol.ts'
import type { ClassicMember } from './member.ts'

/** The encoded assignment of each member. */
type EncodedAssignments = readonly { readonly identity: string; readonly assignment: Uint8Array }[]

/** The rebalances of a classic group. A rebalance completes when the group is stable or empty. */
export class ClassicRebalances extends RebalanceHistory {
  /** The assignments of the last completed generation that was not empty. */
  private before: EncodedAssignments = []

  /** Saves the current assignments, so that the next rebalance can report which partitions moved. */
  startFrom(members: Iterable<ClassicMember>): void {
    this.before = encodedAssignments(members)
  }

  /**
   * Completes the current rebalance and returns its summary, or null if none is in progress. `readable` says whether
   * the coordinator can decode the assignments.
   */
  finish(
    what: Pick<Rebalance, 'groupId' | 'generation' | 'endedMs'>,
    members: Iterable<ClassicMember>,
    readable: boolean,
  ): Rebalance | null {
    const { before, inProgress } = this
    this.before = encodedAssignments(members)
    const moves = inProgress && readable ? computeMoves(before, this.before) : null
    return this.complete({
      ...what,
      members: this.before.length,
      moved: moves?.count ?? null,
      moves: moves?.list ?? [],
    })
  }
}

function encodedAssignments(members: Iterable<ClassicMember>): EncodedAssignments {
  return Array.from(members, ({ identity, assignment }) => ({ identity, assignment }))
}

/**
 * Returns the partitions that changed owner, ignoring unowned partitions. Returns null if an assignment cannot be
 * decoded.
 */
function computeMoves(before: EncodedAssignments, after: EncodedAssignments): Moves | null {
  const old = partitionOwners(before)
  const now = partitionOwners(after)
  if (old === null || now === null) return null
  const moves = new Moves()
  for (const [key, { topic, partition, owner }] of now) {
    const from = old.get(key)?.owner ?? null
    if (from !== owner) moves.add({ topic }, partition, { from, to: owner })
  }
  return moves
}

interface Owned {
  readonly topic: string
  readonly partition: number
  readonly owner: string
}

function partitionOwners(assignments: EncodedAssignments): Map<string, Owned> | null {
  const owners = new Map<string, Owned>()
  for (const { identity, assignment } of assignments) {
    const topics = assignedPartitions(assignment)
    if (topics === null) return null
    for (const { topic, partitions } of topics)
      for (const partition of partitions) owners.set(`${topic}-${partition}`, { topic, partition, owner: identity })
  }
  return owners
}
