// The controller never replaces a running leader by plan, because only the leader knows which follower has the records
// that were acknowledged with acks=1. The leader names its successor. See `Handover` in the replication package.
import type { ClusterImage, PartitionImage } from '../image/image.ts'
import { isAbandoned, targetReplicas } from '../placement/reassignment.ts'
import { avoidsLeadership } from './isr-floor.ts'

/**
 * Returns the in-sync replicas to which the leader must hand over, the best first, or undefined if it stays. A leader
 * goes if its broker is demoted, or if a reassignment waits only for its removal. `spared` are the demoted replicas
 * that the ISR does not need.
 */
export function dueSuccessors(
  { brokers }: Pick<ClusterImage, 'brokers'>,
  partition: PartitionImage,
  spared: readonly number[],
): readonly number[] | undefined {
  const { leader, replicas, isr, removingReplicas } = partition
  const isFit = (id: number): boolean => !avoidsLeadership(brokers.get(id))
  if (removingReplicas.includes(leader)) {
    const target = targetReplicas(partition)
    if (isAbandoned(partition, leader) || target.every((id) => isr.includes(id) || spared.includes(id))) {
      const inSync = (isAbandoned(partition, leader) ? replicas : target).filter(
        (id) => id !== leader && isr.includes(id),
      )
      return inSync.some(isFit) ? inSync.filter(isFit) : inSync
    }
  }
  return isFit(leader) ? undefined : replicas.filter((id) => isr.includes(id) && isFit(id))
}
