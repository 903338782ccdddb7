import type { Uuid } from '@millrace/base'
import { type PartitionImage, UNASSIGNED } from './image.ts'

/** What a partition tracks about replicas outside the ISR, until they are in sync again. */
export type Copies = Pick<PartitionImage, 'uncompared' | 'rebuilding'>

/** What a change of a partition means for its replicas. */
export interface CopiesChange {
  readonly isr: readonly number[]
  /** The directory of each replica after the change. */
  readonly directories: readonly Uuid[]
  /** The brokers whose replicas turn out to be stale copies. */
  readonly older: readonly number[]
  /** The change elects a leader that may be a stale copy. */
  readonly beginsDoubt: boolean
  /** The partition is in doubt after the change. */
  readonly isInDoubt: boolean
}

/** `partition` has the replicas as they are after the change, and everything else as it was before. */
export function copiesAfter(partition: PartitionImage, change: CopiesChange): Copies {
  const { isr, directories, older, beginsDoubt, isInDoubt } = change
  const outside = partition.replicas.filter((broker) => !isr.includes(broker))
  const isEmptied = (broker: number): boolean => {
    const at = partition.replicas.indexOf(broker)
    const [before, after] = [partition.directories[at], directories[at]]
    return before !== after && before !== UNASSIGNED && after !== UNASSIGNED
  }
  return {
    uncompared: isInDoubt ? outside.filter((broker) => beginsDoubt || partition.uncompared.includes(broker)) : [],
    rebuilding: outside.filter(
      (broker) => partition.rebuilding.includes(broker) || older.includes(broker) || isEmptied(broker),
    ),
  }
}
