import { LIMITS } from '@millrace/base'
import type { TransactionsConfig } from './requests.ts'
import type { Transaction } from './transaction.ts'
import type { TransactionRecord } from './transaction-record.ts'

/** The parts of a decision builder that ID expiry uses. */
interface TimedDecision {
  readonly nowMs: number
  readonly dateMs: number
  record(record: TransactionRecord): void
}

/**
 * Removes expired transactional IDs. With many IDs, a check is spread over several ticks, and `dueMs` advances only
 * when the check is finished.
 */
export class IdExpiry {
  dueMs = 0
  private readonly config: TransactionsConfig
  private readonly all: ReadonlyMap<string, Transaction>
  private loadedMs = 0
  /** The transactional IDs that the running expiry check has not visited yet. */
  private left: Iterator<Transaction, undefined> | null = null

  constructor(config: TransactionsConfig, all: ReadonlyMap<string, Transaction>) {
    this.config = config
    this.all = all
  }

  loaded({ nowMs, dateMs }: TimedDecision): void {
    this.dueMs = nowMs + this.config.expirationCheckMs
    this.loadedMs = dateMs
  }

  tick(out: TimedDecision, earliestMs: number): void {
    if (out.nowMs < this.dueMs) return
    this.left ??= this.all.values()
    for (
      let checks = 0, changes = 0;
      checks < LIMITS.offsetExpiryLooks && changes < LIMITS.offsetExpiryChanges;
      checks++
    ) {
      const { value: transaction } = this.left.next()
      if (transaction === undefined) {
        this.left = null
        this.dueMs = out.nowMs + this.config.expirationCheckMs
        return
      }
      if (this.expire(transaction, out, earliestMs)) changes++
    }
  }

  /**
   * Expires a transactional ID if it has been idle for too long, and returns whether a record was written. If the ID
   * already looked expired when this coordinator loaded it, the previous coordinator's clock may have been behind. Such
   * an ID gets a fresh timestamp instead of being removed. Committed offsets follow the same rule.
   */
  private expire({ transactionalId, log, isOpen }: Transaction, out: TimedDecision, earliestMs: number): boolean {
    const { expirationMs } = this.config
    if (isOpen || earliestMs - log.lastUpdateMs < expirationMs) return false
    const isSeen = this.loadedMs - log.lastUpdateMs < expirationMs
    out.record({ transactionalId, state: isSeen ? null : { ...log, lastUpdateMs: out.dateMs } })
    return true
  }
}
