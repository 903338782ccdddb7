import { ErrorCode } from '@millrace/base'
import { type PartitionImage, UNASSIGNED } from '../image/image.ts'
import { Rejected } from '../outcome.ts'
import { mayBeBestReplica } from '../partitions/partition-change.ts'
import type { PartitionDecider } from '../partitions/partition-decider.ts'
import { type Assignment, withAbandoned, withAssignment, beginReassignment } from './reassignment.ts'
import type { MetadataRecord, RecordValue } from '../records/records.ts'

/**
 * Like {@link reassign}, but returns null instead of throwing if the change is unsafe. If `elects` is true, it also
 * elects the new preferred leader.
 */
export function reassignmentRecord(
  decider: PartitionDecider,
  partition: PartitionImage,
  { to, elects }: { readonly to: readonly number[]; readonly elects: boolean },
): MetadataRecord | null {
  const assignment = beginReassignment(partition, to)
  try {
    const record = reassign(decider, partition, assignment)
    return elects ? decider.electPreferred(partition, { assignment }).record : record
  } catch (error) {
    if (error instanceof Rejected) return null
    throw error
  }
}

/**
 * Builds the record for a new assignment, or returns null if nothing changes. Throws `Rejected` if the change could
 * lose records or leave no leader.
 */
export function reassign(
  decider: PartitionDecider,
  partition: PartitionImage,
  assignment: Assignment,
): MetadataRecord | null {
  checkDropped(partition, assignment)
  checkCompared(decider, partition, assignment)
  const record = decider.change(partition, { assignment })
  const change = record?.value as RecordValue<'partitionChange'> | undefined
  if (change !== undefined) checkSuccessor(partition, change.leader)
  const { leader } = partition
  if (assignment.replicas.includes(leader) || decider.broker(leader) === undefined) return record
  return decider.change(partition, { assignment: withAbandoned(assignment, leader) })
}

/**
 * Checks that the new leader has all acknowledged records. A reassignment requires this even if the topic allows
 * unclean elections.
 */
function checkSuccessor({ leader, isr, elr }: PartitionImage, successor: number): void {
  if (leader === -1 || isr.includes(successor) || elr.includes(successor)) return
  throw new Rejected(
    ErrorCode.INVALID_REPLICA_ASSIGNMENT,
    'the partition would have no leader with all records: wait until another replica is in sync',
  )
}

/**
 * Rejects an assignment that may remove the last replica with all acknowledged records. A replica without a directory
 * can always be removed, because it never had records.
 */
function checkDropped(partition: PartitionImage, assignment: Assignment): void {
  const next = withAssignment(partition, assignment)
  if (next.isr.length > 0 || next.elr.length > 0) return
  const lost = partition.replicas.filter(
    (broker, at) => !next.replicas.includes(broker) && partition.directories[at] !== UNASSIGNED,
  )
  if (lost.length === 0) return
  throw new Rejected(
    ErrorCode.INVALID_REPLICA_ASSIGNMENT,
    `this would remove the replica of broker ${lost.join(' or ')}, which may be the only one with all records: wait until another replica is in sync`,
  )
}

/**
 * Rejects an assignment that would immediately drop a replica that may have more records than the leader. Such a
 * replica can exist after the leader was restored from a backup.
 *
 * Most removals wait until the reassignment completes. But replicas that an earlier reassignment was adding are dropped
 * at once, so only a rejection can protect them.
 */
function checkCompared(decider: PartitionDecider, partition: PartitionImage, { replicas }: Assignment): void {
  const best = partition.replicas.find(
    (broker) => !replicas.includes(broker) && mayBeBestReplica(partition, broker, decider),
  )
  if (best === undefined) return
  throw new Rejected(
    ErrorCode.INVALID_REPLICA_ASSIGNMENT,
    `this would remove the replica of broker ${best}, which may have records that the leader lacks since a restore: wait until it is in sync, or unregister that broker`,
  )
}
