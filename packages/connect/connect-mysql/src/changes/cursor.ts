import type { XaChange } from '../binlog/events.ts'
import type { GtidSet } from '../binlog/gtid-set.ts'
import { type BinlogPosition, gtidSet, startPosition, withPrepared } from '../binlog/position.ts'

/**
 * How much of a transaction was already delivered, in one of two forms:
 * - `event` complete events, plus the first `row` rows of the next event.
 * - A total of `rows` rows, across all events.
 */
interface Skipped {
  readonly event: number
  readonly row: number
  readonly rows: number
}

const NOTHING: Skipped = { event: 0, row: 0, rows: 0 }

/**
 * Tracks the binlog position to resume from after a restart. The server can only resend whole transactions. So the
 * cursor counts the events and rows that were processed within a transaction, and skips that many when the transaction
 * is sent again.
 */
export class LogCursor {
  /** The position after the last delivered row or completed transaction. */
  position: BinlogPosition
  /** The GTID of the current transaction, if it has one. */
  gtid: string | null = null
  private readonly isMariaDb: boolean
  private done: GtidSet | null
  /**
   * The resume position, if it lies inside a partially delivered transaction. It is used once, when the transaction
   * with the same GTID begins. A position without a GTID applies to the next transaction.
   */
  private partial: BinlogPosition | null
  private skipped: Skipped = NOTHING
  /**
   * The number of captured rows in the processed events. Undefined after resuming from an offset of an older release.
   */
  private rows: number | undefined = 0
  /** The number of processed events in the transaction; null outside of transactions. */
  private event: number | null = null
  private base: BinlogPosition

  constructor(start: BinlogPosition, isMariaDb: boolean) {
    this.position = start
    this.isMariaDb = isMariaDb
    this.done = start.gtids === null ? null : gtidSet(start.gtids, isMariaDb)
    this.partial = start.event > 0 ? start : null
    this.base = withPrepared(startPosition(start.file, start.pos, start.gtids), start.prepared)
  }

  get isWithinTransaction(): boolean {
    return this.event !== null
  }

  /** Whether no transaction has begun, and none waits to be resumed. */
  get isBetweenTransactions(): boolean {
    return this.event === null && this.gtid === null && this.partial === null
  }

  /** Whether a part of the transaction was delivered before a restart. */
  get isResumed(): boolean {
    return this.skipped !== NOTHING
  }

  /** The binlog file of the current transaction. */
  get file(): string {
    return this.base.file
  }

  get gtids(): string | null {
    return this.base.gtids
  }

  /** Returns the GTID set as it will be once the current transaction completes. */
  gtidsAfter(): string | null {
    if (this.gtid === null || this.base.gtids === null) return this.base.gtids
    const after = gtidSet(this.base.gtids, this.isMariaDb)
    after.add(this.gtid)
    return after.toString()
  }

  /** How many rows of the next event were already delivered, or Infinity for all of them. */
  get skippedRows(): number {
    if (this.skipped.rows > 0) return Math.max(0, this.skipped.rows - (this.rows ?? 0))
    const event = this.event ?? 0
    if (event < this.skipped.event) return Infinity
    return event === this.skipped.event ? this.skipped.row : 0
  }

  rotate(file: string, pos: number): void {
    this.base = withPrepared(startPosition(file, pos, this.base.gtids), this.base.prepared)
  }

  /** Starts tracking GTIDs, from this set. */
  trackGtids(gtids: string): void {
    this.done = gtidSet(gtids, this.isMariaDb)
    this.base = { ...this.base, gtids: this.done.toString() }
  }

  /** Sets the GTID of the next transaction or statement. */
  setGtid(gtid: string | null): void {
    this.gtid = gtid
  }

  /** Starts a transaction. `end` is the file position after its first event. */
  begin(end: number | null = null): void {
    const { partial } = this
    const isSame = partial !== null && (partial.gtid === null || partial.gtid === this.gtid)
    this.skipped = isSame ? this.computeSkipped(partial, end) : NOTHING
    if (this.skipped.event === 0) this.rows = 0
    else this.rows = partial?.rows === undefined ? undefined : partial.rows - partial.row
    if (isSame) this.partial = null
    this.event = 1
  }

  /**
   * Computes how much of a replayed transaction to skip, normally as a number of events. After a failover or restore,
   * the same rows may be split into events differently. In that case this uses the offset's row count instead, and
   * skips nothing if that count is missing.
   */
  private computeSkipped({ file, pos, gtid, event, row, rows = 0 }: BinlogPosition, end: number | null): Skipped {
    const isHere = end === null || (file === this.base.file && this.base.pos <= pos && pos <= end)
    if (isHere || gtid === null) return { event, row, rows: 0 }
    return rows === 0 ? NOTHING : { event: 0, row: 0, rows }
  }

  /** Records that `rows` rows of the current event have been delivered. */
  markDelivered(rows: number): void {
    const done = this.rows === undefined ? {} : { rows: this.rows + rows }
    this.position = { ...this.base, gtid: this.gtid, event: this.event ?? 0, row: rows, ...done }
  }

  /** Moves past an event of the transaction. `rows` is the number of captured rows in that event. */
  next(rows = 0): void {
    if (this.event !== null) this.event++
    if (this.rows !== undefined) this.rows += rows
  }

  /** Completes a transaction or a standalone statement. */
  commit(pos: number, xa?: XaChange): void {
    const prepared = xa === undefined ? this.base.prepared : this.preparedAfter(xa)
    if (this.gtid !== null) this.done?.add(this.gtid)
    // On MariaDB, a Debezium offset can have an event count that started at a standalone statement. Discard that count,
    // because it does not apply to the next transaction.
    if (this.partial?.gtid === null) this.partial = null
    this.base = withPrepared(startPosition(this.base.file, pos, this.done?.toString() ?? null), prepared)
    this.position = this.base
    this.gtid = null
    this.event = null
    this.skipped = NOTHING
  }

  private preparedAfter({ xid, isPrepared }: XaChange): BinlogPosition['prepared'] {
    const { file, pos, gtids, prepared = [] } = this.base
    const others = prepared.filter((other) => other.xid !== xid)
    return isPrepared ? [...others, { xid, file, pos, gtids }] : others
  }

  /** Advances the position over events outside of transactions. */
  advance(pos: number): void {
    if (this.event !== null || this.gtid !== null || pos === 0) return
    this.base = withPrepared(startPosition(this.base.file, pos, this.base.gtids), this.base.prepared)
    if (this.partial === null) this.position = this.base
  }
}
