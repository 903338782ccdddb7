import type { Uuid } from '@millrace/base'
import type { Assignment } from '../assignors/assignment.ts'
import type { TopicPartitions } from '../requests.ts'
import { NOTHING, ownsAny } from './owned-partitions.ts'
import type { OwnedPartitions } from './owned-partitions.ts'

/**
 * How a member gets from its current assignment to its target, with its own heartbeats and without waiting for all
 * other members (KIP-848).
 *
 *   stable      has its whole target assignment
 *   revoking    must give up partitions and has not confirmed it; it stays in its old epoch
 *   waiting     is in the target epoch, but other members still own some partitions of its target
 *
 * A partition has one owner at a time. It is assigned when it is free, and a revoked partition is free only once its
 * owner has confirmed it.
 */
export const MemberState = { stable: 0, revoking: 1, waiting: 2 } as const

export interface CurrentAssignment {
  readonly memberEpoch: number
  /** The previous epoch. It is still accepted, because the response with the new one may have been lost. */
  readonly previousEpoch: number
  readonly state: number
  /** The partitions that the member may own now. */
  readonly assigned: OwnedPartitions
  /** The partitions that the member must revoke. */
  readonly revoking: OwnedPartitions
}

/** The assignment of a member that has just joined. */
export const NO_ASSIGNMENT: CurrentAssignment = {
  memberEpoch: 0,
  previousEpoch: 0,
  state: MemberState.stable,
  assigned: NOTHING,
  revoking: NOTHING,
}

export interface ReconcileTarget {
  readonly epoch: number
  readonly target: Assignment
  /** Whether no other member owns this partition. */
  isFree(topic: Uuid, partition: number): boolean
}

/**
 * Returns a member's next assignment, or `current` itself if nothing changes. `owned` lists the partitions that the
 * member reports owning, or is null if they have not changed since its last report.
 */
export function reconcile(
  current: CurrentAssignment,
  goal: ReconcileTarget,
  owned: readonly TopicPartitions[] | null,
): CurrentAssignment {
  if (current.state === MemberState.stable) {
    return current.memberEpoch === goal.epoch ? current : nextStep(current, goal, owned)
  }
  if (current.state === MemberState.waiting) return keepIfEqual(current, nextStep(current, goal, owned))
  if (owned === null || ownsAny(owned, current.revoking)) return current
  // Acknowledge the completed revocation with a new member epoch. If the member has more partitions to revoke, its
  // epoch goes up by one. Otherwise it moves straight to the target epoch.
  return nextStep(current, goal, owned, current.memberEpoch + 1)
}

function nextStep(
  current: CurrentAssignment,
  goal: ReconcileTarget,
  owned: readonly TopicPartitions[] | null,
  revokingEpoch = current.memberEpoch,
): CurrentAssignment {
  const { kept, given, revoked, missing } = compare(current.assigned, goal)
  if (revoked.size > 0 && (owned === null || ownsAny(owned, revoked))) {
    const { memberEpoch, previousEpoch } = withEpoch(current, revokingEpoch)
    return { memberEpoch, previousEpoch, state: MemberState.revoking, assigned: kept, revoking: revoked }
  }
  const state = missing ? MemberState.waiting : MemberState.stable
  const { memberEpoch, previousEpoch } = withEpoch(current, goal.epoch)
  return { memberEpoch, previousEpoch, state, assigned: given, revoking: NOTHING }
}

/** Moves an assignment to `epoch`. `previousEpoch` must always be an epoch that the member has received. */
function withEpoch(
  current: CurrentAssignment,
  epoch: number,
): Pick<CurrentAssignment, 'memberEpoch' | 'previousEpoch'> {
  if (epoch === current.memberEpoch) return current
  return { memberEpoch: epoch, previousEpoch: current.memberEpoch }
}

interface Comparison {
  /** The partitions that the member owns and that are in its target. */
  readonly kept: OwnedPartitions
  /** The partitions in `kept`, plus the target partitions that no other member owns. */
  readonly given: OwnedPartitions
  /** The partitions that the member owns and that are not in its target. */
  readonly revoked: OwnedPartitions
  /** Whether other members still own partitions of the target. */
  readonly missing: boolean
}

function compare(assigned: OwnedPartitions, goal: ReconcileTarget): Comparison {
  const kept = new Map<Uuid, Map<number, number>>()
  const given = new Map<Uuid, Map<number, number>>()
  let missing = false
  for (const [topic, partitions] of goal.target) {
    const has = assigned.get(topic)
    for (const partition of partitions) {
      const since = has?.get(partition)
      if (since !== undefined) put(kept, topic, { partition, epoch: since })
      else if (!goal.isFree(topic, partition)) {
        missing = true
        continue
      }
      put(given, topic, { partition, epoch: since ?? goal.epoch })
    }
  }
  return { kept, given, revoked: subtract(assigned, kept), missing }
}

function put(into: Map<Uuid, Map<number, number>>, topic: Uuid, entry: { partition: number; epoch: number }): void {
  const partitions = into.get(topic)
  if (partitions === undefined) into.set(topic, new Map([[entry.partition, entry.epoch]]))
  else partitions.set(entry.partition, entry.epoch)
}

function subtract(owned: OwnedPartitions, less: OwnedPartitions): OwnedPartitions {
  const rest = new Map<Uuid, Map<number, number>>()
  for (const [topic, partitions] of owned) {
    const gone = less.get(topic)
    for (const [partition, epoch] of partitions) {
      if (gone?.has(partition) !== true) put(rest, topic, { partition, epoch })
    }
  }
  return rest
}

/** Returns `before` if nothing has changed, so that a waiting member's frequent heartbeats write no records. */
function keepIfEqual(before: CurrentAssignment, after: CurrentAssignment): CurrentAssignment {
  const same =
    after.state === before.state &&
    after.memberEpoch === before.memberEpoch &&
    sameSize(after.assigned, before.assigned) &&
    after.revoking.size === 0
  return same ? before : after
}

/**
 * Compares partition counts. That is enough to detect a change, because a waiting member can only gain partitions
 * within an epoch.
 */
function sameSize(a: OwnedPartitions, b: OwnedPartitions): boolean {
  const count = (owned: OwnedPartitions): number => [...owned.values()].reduce((sum, { size }) => sum + size, 0)
  return count(a) === count(b)
}
