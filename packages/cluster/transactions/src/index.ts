export type {
  AbortedTransaction,
  AppendedBatch,
  BatchOrigin,
  MarkerBatch,
  ProducedBatch,
  ProducerBatch,
  ProducerVerdict,
  ProducerView,
} from './batch.ts'
export { EndedTransactions } from './ended-transactions.ts'
export { FirstBatches } from './first-batches.ts'
export { initIdempotentProducer, nextEpoch, ProducerIds } from './producer-ids.ts'
export type { InitProducerIdResult, ProducerIdentity } from './producer-ids.ts'
export type { Checksum, RunningChecksum, SnapshotSource } from './producer-snapshot.ts'
export { ProducerStates } from './producer-states.ts'
export type * from './coordinator/requests.ts'
export { decodeTransactionRecord, TransactionStatus } from './coordinator/transaction-record.ts'
export type { TransactionPartitions, TransactionRecord } from './coordinator/transaction-record.ts'
export { createTransactionShard } from './coordinator/transaction-shard.ts'
