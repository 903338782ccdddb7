import type { Uuid } from '@millrace/base'
import { type PartitionImage, UNASSIGNED } from '../image/image.ts'

/** What a partition tracks about replicas outside the ISR, until they are in sync again. */
export type OutOfSyncReplicas = Pick<PartitionImage, 'uncompared' | 'rebuilding'>

/** The facts about a partition change that are needed to track its out-of-sync replicas. */
export interface OutOfSyncChange {
  readonly isr: readonly number[]
  /** The directory of each replica after the change. */
  readonly directories: readonly Uuid[]
  /** The brokers whose replicas turn out to be stale copies. */
  readonly older: readonly number[]
  /** Whether the change elects a leader that may be a stale copy. */
  readonly becomesSuspect: boolean
  /** Whether the partition's leader may be a stale copy after the change. */
  readonly isSuspect: boolean
}

/**
 * Computes `uncompared` and `rebuilding` after a change. In `partition`, the replica list must already be updated,
 * while all other fields still have their old values.
 */
export function nextOutOfSync(partition: PartitionImage, change: OutOfSyncChange): OutOfSyncReplicas {
  const { isr, directories, older, becomesSuspect, isSuspect } = change
  const outside = partition.replicas.filter((broker) => !isr.includes(broker))
  const isEmptied = (broker: number): boolean => {
    const at = partition.replicas.indexOf(broker)
    const [before, after] = [partition.directories[at], directories[at]]
    return before !== after && before !== UNASSIGNED && after !== UNASSIGNED
  }
  return {
    uncompared: isSuspect ? outside.filter((broker) => becomesSuspect || partition.uncompared.includes(broker)) : [],
    rebuilding: outside.filter(
      (broker) => partition.rebuilding.includes(broker) || older.includes(broker) || isEmptied(broker),
    ),
  }
}
