import type { SourceMap } from '@millrace/connect'
import { offsetOf, type Position } from '../replication/position.ts'

/** What the position behind a change tells besides its place. */
export type ChangeState = Required<Pick<Position, 'transaction' | 'timeMicros' | 'progress' | 'keys' | 'tables'>>

/**
 * Follows the log and says where to go on after a restart. The server can only send whole transactions again, so a position within one counts its changes, and the
 * cursor says which of them were delivered before.
 */
export class LogCursor {
  /** Up to here the records were returned. */
  position: Position
  /** The offset of the last change. */
  offset: SourceMap
  /** What was delivered of the transaction before this connection. */
  private delivered: Position | null = null
  /** The place of the last change in the transaction, and how many changes it had. */
  private lastLsn = 0
  private countAtLsn = 0

  constructor(position: Position) {
    this.position = position
    this.offset = offsetOf(position)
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

  /** Goes on to the next change, and returns the position behind it. */
  next(lsn: number, { transaction, timeMicros, progress, keys, tables }: ChangeState): Position {
    this.countAtLsn = this.countOf(lsn)
    this.lastLsn = lsn
    const { committed, identity } = this.position
    return { committed, transaction, change: lsn, done: this.countAtLsn, identity, timeMicros, progress, keys, tables }
  }

  /** Whether the change before a position was delivered before this connection. Debezium of older versions does not tell how many changes of one place were: they come again. */
  isDelivered({ change, done }: Pick<Position, 'change' | 'done'>): boolean {
    const { delivered } = this
    if (delivered === null) return false
    return change < delivered.change || (change === delivered.change && (done ?? 0) <= (delivered.done ?? 0))
  }

  /** Whether the next change was delivered before this connection. */
  isNextDelivered(lsn: number): boolean {
    return this.isDelivered({ change: lsn, done: this.countOf(lsn) })
  }

  /** The transaction is done. */
  commit(end: number, state: ChangeState): void {
    this.move({ committed: end, change: end, done: 0, ...state })
  }

  /** Everything up to a place is done, except for a transaction that is done in part. */
  pass(committed: number, state: Partial<ChangeState> = {}): void {
    this.move({ committed, ...(this.position.done === 0 && { change: committed }), ...state })
  }

  move(changes: Partial<Position>): void {
    this.position = { ...this.position, ...changes }
    this.offset = offsetOf(this.position)
  }

  private countOf(lsn: number): number {
    return lsn === this.lastLsn ? this.countAtLsn + 1 : 1
  }
}
