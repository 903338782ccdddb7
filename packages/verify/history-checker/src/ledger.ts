import type { TopicPartition, TransactionOutcome, LedgerTransaction } from './operation.ts'

/**
 * The topics of the transactional workload: one for transfers between accounts, and one for copies of those transfers.
 * Each partition represents an account. Other workloads ignore these topics.
 */
export const TRANSFERS_TOPIC = '__transfers'
export const COPIES_TOPIC = '__copies'

/** The records that a `read_committed` consumer read in the offset range [from, next). */
export interface CommittedRead extends TopicPartition {
  readonly client: string
  readonly from: number
  readonly next: number
  readonly values: readonly CommittedValue[]
}

export interface CommittedValue {
  readonly value: string
  readonly offset: number
}

/** A partition's content in the final `read_committed` read. */
export interface FinalLog extends TopicPartition {
  readonly values: readonly CommittedValue[]
  readonly lastStableOffset: number
  readonly highWatermark: number
}

/** All transactions of a run, and what `read_committed` consumers have seen of them. */
export class Ledger {
  readonly transactions: LedgerTransaction[] = []
  readonly reads: CommittedRead[] = []
  /** The result of the final read. Empty until then. */
  finalLogs: readonly FinalLog[] = []
  /** The copying group's final committed offset for each partition, or -1 if there is none. */
  copiedUpTo: readonly number[] = []
  /** All transactional ids in use. */
  readonly ids = new Set<string>()

  begin(transactionalId: string, name: string, invokedUs: number): LedgerTransaction {
    const transaction: LedgerTransaction = { transactionalId, name, invokedUs, outcome: 'open', writes: [] }
    this.transactions.push(transaction)
    return transaction
  }

  /** Counts the transactions by outcome, for the report's coverage of rare paths. */
  pathCounts(): Readonly<Record<string, number>> {
    const count = (outcome: TransactionOutcome): number =>
      this.transactions.filter((transaction) => transaction.outcome === outcome && transaction.writes.length > 0).length
    return {
      'transaction committed': count('committed'),
      'transaction aborted': count('aborted'),
      'transaction left open': count('open'),
      'commit without an answer': count('unknown'),
    }
  }

  /** Describes a producer that has not committed since `sinceUs`, or returns null if all have. */
  lagging(sinceUs: number): string | null {
    const behind = new Set(this.ids)
    for (let at = this.transactions.length - 1; at >= 0 && behind.size > 0; at--) {
      const { transactionalId, invokedUs, outcome } = this.transactions[at] as LedgerTransaction
      if (invokedUs < sinceUs) break
      if (outcome === 'committed') behind.delete(transactionalId)
    }
    const [id] = behind
    return id === undefined ? null : `no transaction of ${id} was committed`
  }
}
