import type { TransactionPartitions, TransactionState } from './transaction-record.ts'

// These are approximate heap sizes, without the text of names.
const ID_BYTES = 600
const OUTCOME_RUN_BYTES = 64
const TOPIC_BYTES = 400
const PARTITION_BYTES = 40

/** Returns the memory of a transactional ID, without the partitions of its open transaction. */
export function transactionalIdBytes(transactionalId: string, state?: TransactionState): number {
  return ID_BYTES + 2 * transactionalId.length + OUTCOME_RUN_BYTES * (state?.outcomes?.length ?? 0)
}

/** Returns the memory of the partitions of an open transaction. */
export function partitionsBytes(topics: TransactionPartitions | null): number {
  let bytes = 0
  for (const { topic, partitions } of topics ?? [])
    bytes += TOPIC_BYTES + topic.length + PARTITION_BYTES * partitions.length
  return bytes
}
