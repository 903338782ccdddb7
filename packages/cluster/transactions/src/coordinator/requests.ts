import type { CoordinatorMachine, ErrorCode, Reply } from '@millrace/base'
import type { InitProducerIdResult, ProducerIdentity } from '../producer-ids.ts'
import type { TransactionPartitions } from './transaction-record.ts'

/** A producer that names its transactional id. */
interface TransactionalProducer extends ProducerIdentity {
  readonly transactionalId: string
}

/** InitProducerId. A producer that has an id already sends it with its epoch, else both are -1. */
export interface InitProducer extends TransactionalProducer {
  readonly kind: 'initProducer'
  readonly timeoutMs: number
  readonly reply: Reply<InitProducerIdResult>
}

/** AddPartitionsToTxn and AddOffsetsToTxn, and the request of a partition leader whose producer has sent a first batch. */
export interface AddPartitions extends TransactionalProducer {
  readonly kind: 'addPartitions'
  readonly partitions: TransactionPartitions
  /** Whether the client ends this transaction with a version that bumps the epoch. */
  readonly raisesEpoch: boolean
  readonly reply: Reply<{ readonly error: ErrorCode }>
}

/** A partition leader's request to verify that partitions belong to the transaction. Nothing is added. */
export interface VerifyPartitions extends TransactionalProducer {
  readonly kind: 'verifyPartitions'
  readonly partitions: TransactionPartitions
  readonly reply: Reply<VerifyPartitionsResponse>
}

export interface VerifyPartitionsResponse {
  readonly error: ErrorCode
  /** Those that are not in the transaction. */
  readonly missing: TransactionPartitions
}

export interface EndTransaction extends TransactionalProducer {
  readonly kind: 'endTransaction'
  readonly commit: boolean
  /** EndTxn since version 5: the next transaction has another epoch, which the response contains (KIP-890). */
  readonly raisesEpoch: boolean
  readonly reply: Reply<InitProducerIdResult>
}

/** All markers that the coordinator asked for are committed. */
export interface MarkersWritten extends TransactionalProducer {
  readonly kind: 'markersWritten'
  readonly reply: Reply<null>
}

/** Ends the transaction of this producer ID, and takes the transactional id from it in all its epochs. To be repeated while the error is retriable. */
export interface RetireProducer {
  readonly kind: 'retireProducer'
  readonly transactionalId: string
  readonly producerId: number
  readonly reply: Reply<{ readonly error: ErrorCode }>
}

export type TransactionRequest =
  | RetireProducer
  | InitProducer
  | AddPartitions
  | VerifyPartitions
  | EndTransaction
  | MarkersWritten

/** The markers that end a transaction: one for each partition. */
export interface TransactionMarkers extends TransactionalProducer {
  readonly commit: boolean
  /** The epoch is higher than that of the records. */
  readonly raisedEpoch: boolean
  readonly partitions: TransactionPartitions
}

export interface TransactionsConfig {
  /** `transaction.max.timeout.ms` */
  readonly maxTimeoutMs: number
  /** `transaction.abort.timed.out.transaction.cleanup.interval.ms` */
  readonly timeoutCheckMs: number
  /** `transactional.id.expiration.ms` */
  readonly expirationMs: number
  /** `transaction.remove.expired.transaction.cleanup.interval.ms` */
  readonly expirationCheckMs: number
}

/** What a state machine of transactions uses of its broker. */
export interface TransactionsHost {
  /** Returns an id that no producer has had; null while none is available. */
  takeProducerId(): number | null
  /**
   * Writes markers, until all are committed, and then sends `markersWritten`. The state machine retries periodically, because a call can get lost;
   * a duplicate call for the same producer id and epoch changes nothing.
   */
  writeMarkers(markers: TransactionMarkers): void
}

export type TransactionStateName =
  | 'Empty'
  | 'Ongoing'
  | 'PrepareCommit'
  | 'PrepareAbort'
  | 'CompleteCommit'
  | 'CompleteAbort'

export interface TransactionView extends TransactionalProducer {
  readonly state: TransactionStateName
  readonly timeoutMs: number
  /** Between the first partition and the commit of the last marker. */
  readonly isOpen: boolean
  /** When the open or else the last transaction began; -1 if the producer has not begun one. */
  readonly startMs: number
  /** The client has ended its last transaction, or will end the open one, in the same epoch: it is older than KIP-890. */
  readonly keepsEpoch: boolean
  readonly partitions: TransactionPartitions
}

/** The state machine of one partition of `__transaction_state`. */
export interface TransactionShard extends CoordinatorMachine<TransactionRequest> {
  /** The views are live: do not keep them. */
  transactions(): Iterable<TransactionView>
  transaction(transactionalId: string): TransactionView | null
}
