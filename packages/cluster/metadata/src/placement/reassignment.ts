import { type PartitionImage, UNASSIGNED } from '../image/image.ts'

/**
 * A partition's replica assignment. During a reassignment (KIP-455), `replicas` lists the target replicas followed by
 * the replicas to remove, so the first is the future preferred leader. The reassignment completes when the whole target
 * is in sync.
 */
export interface Assignment {
  readonly replicas: readonly number[]
  readonly addingReplicas: readonly number[]
  readonly removingReplicas: readonly number[]
}

/** Whether a reassignment of this partition is in progress. */
export function isReassigning({ addingReplicas, removingReplicas }: PartitionImage): boolean {
  return addingReplicas.length > 0 || removingReplicas.length > 0
}

/** Returns the replicas that remain after the reassignment, or the current replicas if none is in progress. */
export function targetReplicas({ replicas, removingReplicas }: PartitionImage): readonly number[] {
  return without(replicas, removingReplicas)
}

/**
 * Returns the replicas that the partition had before the reassignment. They may be in a different order, because
 * Kafka's record format does not preserve the original order.
 */
export function originalReplicas({ replicas, addingReplicas }: PartitionImage): readonly number[] {
  return without(replicas, addingReplicas)
}

/**
 * Returns the assignment that starts a reassignment to `target`. Replicas that an earlier reassignment was adding are
 * removed at once, unless they are in `target`.
 */
export function beginReassignment(partition: PartitionImage, target: readonly number[]): Assignment {
  const origin = originalReplicas(partition)
  const removingReplicas = without(origin, target)
  return { replicas: [...target, ...removingReplicas], addingReplicas: without(target, origin), removingReplicas }
}

/**
 * Keeps a leader that `assignment` would drop at once, so that it can hand over first. Such a leader was being added by
 * a reassignment that is now cancelled or replaced.
 */
export function withAbandoned({ replicas, addingReplicas, removingReplicas }: Assignment, leader: number): Assignment {
  return {
    replicas: [...replicas, leader],
    addingReplicas: [...addingReplicas, leader],
    removingReplicas: [...removingReplicas, leader],
  }
}

/** Whether a replica belongs neither to the original nor to the target replicas. It stays only while it leads. */
export function isAbandoned({ addingReplicas, removingReplicas }: Assignment, broker: number): boolean {
  return addingReplicas.includes(broker) && removingReplicas.includes(broker)
}

/** The assignment without a reassignment in progress. */
export function stableAssignment(replicas: readonly number[]): Assignment {
  return { replicas, addingReplicas: [], removingReplicas: [] }
}

/** The partition with another assignment. Removed replicas leave the ISR and the ELR. */
export function withAssignment(partition: PartitionImage, assignment: Assignment): PartitionImage {
  const stays = (broker: number): boolean => assignment.replicas.includes(broker)
  return {
    ...partition,
    ...assignment,
    directories: assignment.replicas.map(
      (broker) => partition.directories[partition.replicas.indexOf(broker)] ?? UNASSIGNED,
    ),
    isr: partition.isr.filter(stays),
    elr: partition.elr.filter(stays),
    lastKnownElr: partition.lastKnownElr.filter(stays),
  }
}

/**
 * Returns how many replicas must be in sync for records to be committed: min.insync.replicas, capped at the replica
 * count. The count excludes replicas that a reassignment is adding. Including them could raise the requirement, and
 * block writes until the new replicas have caught up.
 */
export function neededInSync(partition: PartitionImage, minInsyncReplicas: number): number {
  return Math.max(1, Math.min(minInsyncReplicas, partition.replicas.length - partition.addingReplicas.length))
}

function without(brokers: readonly number[], others: readonly number[]): readonly number[] {
  return others.length === 0 ? brokers : brokers.filter((broker) => !others.includes(broker))
}
