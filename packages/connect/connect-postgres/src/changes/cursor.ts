import type { SourceMap } from '@millrace/connect'
import { toOffset, type Position } from '../replication/position.ts'

/** The fields of a position other than its LSNs. */
export type ChangeState = Required<
  Pick<Position, 'transaction' | 'timeMicros' | 'progress' | 'keys' | 'tables' | 'files' | 'known'>
>

/**
 * Tracks the WAL position to resume from after a restart. The server can only resend whole transactions, so the cursor
 * counts the changes within a transaction to determine which were already delivered.
 */
export class LogCursor {
  /** The position up to which records were returned. */
  position: Position
  /** The offset of the last change. */
  offset: SourceMap
  /**
   * The position up to which an earlier connection delivered the current transaction, or null if it delivered none of
   * it.
   */
  private delivered: Position | null = null
  /** The LSN of the last change in the transaction, and the number of changes at that LSN. */
  private lastLsn = 0
  private countAtLsn = 0

  constructor(position: Position) {
    this.position = position
    this.offset = toOffset(position)
  }

  /** Whether a part of the transaction was delivered before this connection. */
  get isResumed(): boolean {
    return this.delivered !== null
  }

  begin(transaction: number): void {
    const { position } = this
    this.delivered = position.done !== 0 && position.transaction === transaction ? position : null
    this.lastLsn = 0
  }

  /** Advances to the next change, and returns the position after it. */
  next(lsn: number, { transaction, timeMicros, progress, keys, tables, files, known }: ChangeState): Position {
    this.countAtLsn = this.changeCount(lsn)
    this.lastLsn = lsn
    const { committed, identity, horizon = null } = this.position
    const done = this.countAtLsn
    return {
      committed,
      transaction,
      change: lsn,
      done,
      identity,
      timeMicros,
      progress,
      keys,
      tables,
      files,
      known,
      horizon,
    }
  }

  /**
   * Whether an earlier connection already delivered the change that ends at this position. Several changes can share an
   * LSN, so `done` counts them. Offsets from older Debezium versions lack that count, in which case all changes at the
   * offset's LSN are replayed.
   */
  isDelivered({ change, done }: Pick<Position, 'change' | 'done'>): boolean {
    const { delivered } = this
    if (delivered === null) return false
    return change < delivered.change || (change === delivered.change && (done ?? 0) <= (delivered.done ?? 0))
  }

  /** Whether the next change was delivered before this connection. */
  isNextDelivered(lsn: number): boolean {
    return this.isDelivered({ change: lsn, done: this.changeCount(lsn) })
  }

  /** Moves past the end of the current transaction. */
  commit(end: number, state: ChangeState): void {
    this.move({ committed: end, change: end, done: 0, ...state })
  }

  /** Marks everything up to an LSN as processed, but keeps the progress within a partially delivered transaction. */
  advance(committed: number, state: Partial<ChangeState> = {}): void {
    this.move({ committed, ...(this.position.done === 0 && { change: committed }), ...state })
  }

  move(changes: Partial<Position>): void {
    this.position = { ...this.position, ...changes }
    this.offset = toOffset(this.position)
  }

  /** The number of changes at this LSN, including the next one. */
  changeCount(lsn: number): number {
    return lsn === this.lastLsn ? this.countAtLsn + 1 : 1
  }
}
