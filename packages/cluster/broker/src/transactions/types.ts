import type { ErrorCode, Reply } from '@millrace/base'
import type { AppendCallback } from '../replicas/produce-queue.ts'
import type { PartitionImage } from '@millrace/metadata'
import type { WriteTxnMarkersRequest, WriteTxnMarkersResponse } from '@millrace/protocol'
import type { MarkerBatch, ProducerIdentity, TransactionRequest, TransactionView } from '@millrace/transactions'

/** A request to the coordinator of a transactional id. Either `completed` or `failed` is called once, possibly at once; neither after it was cancelled. */
export interface TransactionCall<R> {
  readonly transactionalId: string
  /** Waits some seconds while the coordinator loads its transactions, instead of failing at once. */
  readonly waitsForLoading?: boolean
  request(reply: Reply<R>): TransactionRequest
  completed(response: R): void
  /** COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR or UNKNOWN_SERVER_ERROR. */
  failed(error: ErrorCode): void
}

/** The transactions that this broker coordinates, as the handlers of Kafka's protocol see them. */
export interface Transactions {
  /** Sends a request to the coordinator, if that is this broker. The returned function cancels the request. */
  submit<R>(call: TransactionCall<R>): () => void
  /** The partition whose leader coordinates the transactional id. Null if `__transaction_state` doesn't exist; then it is being created. */
  coordinatorPartition(transactionalId: string): PartitionImage | null
  /** Whether this broker is just beginning to coordinate the id, or any id for null. */
  isStarting(transactionalId: string | null): boolean
  /** The transactions of this broker; COORDINATOR_LOAD_IN_PROGRESS while any partition is being loaded. */
  list(): readonly TransactionView[] | ErrorCode
  /** The state of a transactional id, or why this broker doesn't know it. */
  view(transactionalId: string): TransactionView | ErrorCode
  /** Ends transactions in partitions that this broker leads. */
  writeMarkers(request: WriteTxnMarkersRequest, respond: (response: WriteTxnMarkersResponse) => void): void
}

/** The marker that ends a producer's transaction in a partition. */
export interface TransactionMarker extends MarkerBatch {
  readonly commit: boolean
}

/** The transaction of a produced batch. */
export interface ProducedTransaction {
  readonly transactionalId: string
  /** Produce since version 12: the leader adds the partition to the transaction, and the epoch rises with each transaction (KIP-890). */
  readonly raisesEpoch: boolean
  /** The client has only one batch of the partition in flight. */
  readonly isSerial?: boolean
}

/** The part of a partition's transactions that a coordinator uses, whose records can belong to them. */
export interface CoordinatedTransactions {
  /**
   * Asks the coordinator whether the partition belongs to the transaction, unless the producer has an open one here. Calls complete in order.
   */
  confirm(producer: ProducerIdentity, transaction: ProducedTransaction, done: (error: ErrorCode) => void): void
  /** Appends the records of a group coordinator, which have no sequence numbers. The transaction must be confirmed. */
  appendOffsets(batch: Uint8Array, callback: AppendCallback): void
  /** Why `end` would be rejected now. */
  markerError(marker: TransactionMarker): ErrorCode
  /** Writes the marker that ends the transaction of a producer. `done` is called when it is committed. */
  end(marker: TransactionMarker, done: (error: ErrorCode) => void): void
}

/** The transactions of clients in one partition. */
export interface ReplicaTransactions {
  /**
   * Appends a batch of a transaction. The first one of a transaction waits until the coordinator has confirmed that the partition belongs to it; without this a
   * late batch could open a hanging transaction (KIP-890).
   */
  append(batch: Uint8Array, acks: 0 | 1 | -1, callback: AppendCallback, transaction: ProducedTransaction): void
  /** Writes the marker that ends the transaction of a producer. `done` is called when it is committed. */
  end(marker: TransactionMarker, done: (error: ErrorCode) => void): void
}
