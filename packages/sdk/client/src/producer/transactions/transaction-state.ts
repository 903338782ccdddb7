import { assert } from '@millrace/base'

/**
 * The phase of a transactional producer. A successful transaction goes through `ready`, `open`, `flushing` and
 * `committing`.
 *
 * - `needs-epoch`: the producer has no epoch, or a transaction has used it.
 * - `ready`: no transaction has used the epoch.
 * - `open`: the application's function is running.
 * - `flushing`: the function has returned, and its records and offsets are being sent.
 * - `failed`: nothing more is written, and the transaction must be aborted.
 * - `committing`, `aborting`: the coordinator has not confirmed the decision. It is resent before the next transaction.
 * - `fenced`: another producer has the transactional ID.
 * - `fenced-undecided`: like `fenced`, but this producer will never learn whether its last transaction committed.
 */
export type TransactionPhase =
  | 'needs-epoch'
  | 'ready'
  | 'open'
  | 'flushing'
  | 'failed'
  | 'committing'
  | 'aborting'
  | 'fenced'
  | 'fenced-undecided'

/** The valid phase transitions. A transaction that has sent nothing returns to `ready` without a request. */
const TRANSITIONS: Readonly<Record<TransactionPhase, readonly TransactionPhase[]>> = {
  'needs-epoch': ['ready', 'fenced'],
  ready: ['open'],
  open: ['flushing', 'failed'],
  flushing: ['committing', 'failed', 'ready'],
  failed: ['aborting', 'ready'],
  committing: ['ready', 'needs-epoch', 'aborting'],
  aborting: ['ready', 'needs-epoch'],
  fenced: ['fenced-undecided'],
  'fenced-undecided': [],
}

/** The state of a producer's transactions. It sends nothing, and asserts each transition. */
export class TransactionState {
  private current: TransactionPhase = 'needs-epoch'
  /**
   * Counts the requests of the latest transaction. Each transaction gets a new object, so comparing references shows
   * whether a newer transaction has begun.
   */
  private requests = { writes: 0, commits: 0, isOutcomeLost: false }

  get phase(): TransactionPhase {
    return this.current
  }

  /** Whether records and offsets may be sent to the cluster. */
  get isWritable(): boolean {
    return this.current === 'open' || this.current === 'flushing'
  }

  get isFenced(): boolean {
    return this.current === 'fenced' || this.current === 'fenced-undecided'
  }

  /** Whether the outcome of the last transaction is unknown. */
  get isUndecided(): boolean {
    return this.current === 'committing' || this.current === 'fenced-undecided'
  }

  /** Whether the commit was sent more than once. If so, an earlier attempt may have succeeded despite a rejection. */
  get wasCommitRetried(): boolean {
    return this.requests.commits > 1
  }

  /** Whether the last transaction has ended, but the coordinator could not tell whether it committed. */
  get isOutcomeLost(): boolean {
    return this.requests.isOutcomeLost
  }

  loseOutcome(): void {
    this.requests.isOutcomeLost = true
  }

  moveTo(next: TransactionPhase): void {
    assert(TRANSITIONS[this.current].includes(next), `a transaction cannot go from ${this.current} to ${next}`)
    this.current = next
  }

  /**
   * Opens a transaction, and returns a predicate that is true until the next one opens. This detects an application
   * that keeps using a finished transaction.
   */
  open(): () => boolean {
    this.moveTo('open')
    const requests = (this.requests = { writes: 0, commits: 0, isOutcomeLost: false })
    return () => this.requests === requests
  }

  /** Called before a request of the transaction is sent. */
  count(kind: 'writes' | 'commits'): void {
    this.requests[kind]++
  }

  /** Marks the transaction as failed, unless the decision to commit or abort was already made. */
  fail(): void {
    if (this.isWritable) this.moveTo('failed')
  }

  /**
   * Moves from `flushing` to `committing`, or from `failed` to `aborting`. If nothing was written, moves to `ready`
   * instead. Does nothing in other phases, so an earlier decision stands.
   */
  decide(): void {
    if (this.current !== 'flushing' && this.current !== 'failed') return
    if (this.requests.writes === 0) this.moveTo('ready')
    else this.moveTo(this.current === 'flushing' ? 'committing' : 'aborting')
  }
}
