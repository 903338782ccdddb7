import type { PartitionImage } from '../image/image.ts'
import type { RecordValue } from '../records/records.ts'

/** The fields of a `brokersLeave` record that {@link leaveByRule1} needs. */
export type Leaving = Pick<RecordValue<'brokersLeave'>, 'brokers' | 'minIsr'>

/**
 * Computes a partition's new state when brokers leave. Returns null if no departing broker is in the ISR. Every node
 * applies this rule when it replays a `brokersLeave` record.
 *
 * This function is part of the log format and must never change, so it calls no other function. It need not be right
 * for every partition: the controller compares its result with that of `buildPartitionChange`, and writes an explicit
 * change where they differ. A better rule needs a new version of the record.
 */
export function leaveByRule1(
  partition: PartitionImage,
  { brokers, minIsr }: Leaving,
): RecordValue<'partitionChange'> | null {
  const { replicas, isr: before } = partition
  const isr = before.filter((id) => !brokers.includes(id))
  if (isr.length === before.length) return null
  const leader = isr.includes(partition.leader) ? partition.leader : (replicas.find((id) => isr.includes(id)) ?? -1)
  const needed = Math.max(1, Math.min(minIsr, replicas.length - partition.addingReplicas.length))
  const isComplete = (id: number): boolean => before.includes(id) || partition.elr.includes(id)
  return {
    topicId: partition.topicId,
    partition: partition.partition,
    leader,
    leaderEpoch: partition.leaderEpoch + (leader === partition.leader ? 0 : 1),
    partitionEpoch: partition.partitionEpoch + 1,
    leaderRecovery: partition.leaderRecovery === 'recovered' ? 0 : 1,
    isr,
    elr: isr.length >= needed ? [] : replicas.filter((id) => isComplete(id) && !isr.includes(id)),
    lastKnownElr: leader === -1 ? [partition.leader] : [],
    directories: null,
    replicas: null,
    addingReplicas: null,
    removingReplicas: null,
    lastNonIsrElectionEpoch: -1,
    lostFromEpoch: -1,
    lostToEpoch: -1,
    keptEpochs: partition.keptEpochs,
    staleLeaderEpoch: partition.staleLeaderEpoch,
    uncompared: partition.uncompared,
    rebuilding: partition.rebuilding,
  }
}

/**
 * Applies a `brokersLeave` record. `partitions` are the broker's partitions, starting at the first that the record
 * covers.
 */
export function applyLeave(
  record: RecordValue<'brokersLeave'>,
  partitions: Iterable<PartitionImage>,
  apply: (change: RecordValue<'partitionChange'>, old: PartitionImage) => void,
): void {
  const except = new Set(record.except)
  let at = 0
  for (const partition of partitions) {
    const change = except.has(at) ? null : leaveByRule1(partition, record)
    if (change !== null) apply(change, partition)
    if (++at >= record.count) return
  }
}
