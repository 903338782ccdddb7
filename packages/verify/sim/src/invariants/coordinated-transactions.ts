import { isControl, RecordReader } from '@millrace/records'
import { decodeTransactionRecord, type TransactionPartitions, TransactionStatus } from '@millrace/transactions'

const { PrepareCommit, PrepareAbort, CompleteCommit, CompleteAbort } = TransactionStatus

/** A transaction whose outcome has been decided, with the producer epoch of its markers. */
export interface EndedTransaction {
  readonly transactionalId: string
  readonly producerId: number
  readonly producerEpoch: number
  readonly partitions: TransactionPartitions
}

/** The outcomes of transactions, as recorded in a `__transaction_state` log. */
export class CoordinatedTransactions {
  /** The transactions whose markers are being written, by transactional id. */
  private readonly ending = new Map<string, EndedTransaction>()
  private completed: EndedTransaction[] = []

  /** Reads the next batch of the log. */
  read(bytes: Uint8Array, at: number): void {
    if (isControl(bytes, at)) return
    const reader = new RecordReader(bytes, at)
    while (reader.next()) if (reader.key !== null) this.take(reader.key, reader.value)
  }

  /** Returns the transactions that were completed in the batches read since the last call. */
  takeCompleted(): readonly EndedTransaction[] {
    const { completed } = this
    if (completed.length > 0) this.completed = []
    return completed
  }

  private take(key: Uint8Array, value: Uint8Array | null): void {
    const { transactionalId, state } = decodeTransactionRecord(key, value) ?? { transactionalId: '', state: null }
    if (state === null) return
    const { status, producerId, producerEpoch, partitions } = state
    const ended = this.ending.get(transactionalId)
    this.ending.delete(transactionalId)
    if (status === PrepareCommit || status === PrepareAbort)
      this.ending.set(transactionalId, { transactionalId, producerId, producerEpoch, partitions: partitions ?? [] })
    else if (ended !== undefined && (status === CompleteCommit || status === CompleteAbort)) this.completed.push(ended)
  }
}
