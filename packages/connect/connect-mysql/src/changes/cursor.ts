import type { GtidSet } from '../binlog/gtid-set.ts'
import { type BinlogPosition, gtidSet, startPosition } from '../binlog/position.ts'

/** The delivered part of a transaction: events plus rows of the next event, or only a row count. */
interface Skipped {
  readonly event: number
  readonly row: number
  readonly rows: number
}

const NOTHING: Skipped = { event: 0, row: 0, rows: 0 }

/**
 * Tracks the binlog position to resume from after a restart. The server can only resend whole transactions, so a position within one counts the processed
 * events and rows, and the cursor determines what to skip when they are replayed.
 */
export class LogCursor {
  /** After the last delivered row, or the last completed transaction. */
  position: BinlogPosition
  /** The current transaction, if it has a GTID. */
  gtid: string | null = null
  private readonly isMariaDb: boolean
  private done: GtidSet | null
  /** The position within a partially delivered transaction. It applies once: to the transaction with its GTID, or without one to the next transaction. */
  private partial: BinlogPosition | null
  private skipped: Skipped = NOTHING
  /** The number of rows of captured tables in the processed events. Unknown after an offset of an older version. */
  private rows: number | undefined = 0
  /** The number of processed events in the transaction; null outside of transactions. */
  private event: number | null = null
  private base: BinlogPosition

  constructor(start: BinlogPosition, isMariaDb: boolean) {
    this.position = start
    this.isMariaDb = isMariaDb
    this.done = start.gtids === null ? null : gtidSet(start.gtids, isMariaDb)
    this.partial = start.event > 0 ? start : null
    this.base = startPosition(start.file, start.pos, start.gtids)
  }

  get isWithinTransaction(): boolean {
    return this.event !== null
  }

  /** Whether a part of the transaction was delivered before a restart. */
  get isResumed(): boolean {
    return this.skipped !== NOTHING
  }

  /** The file and the transactions before this one. */
  get file(): string {
    return this.base.file
  }

  get gtids(): string | null {
    return this.base.gtids
  }

  /** The completed transactions, including the current one. */
  gtidsAfter(): string | null {
    if (this.gtid === null || this.base.gtids === null) return this.base.gtids
    const after = gtidSet(this.base.gtids, this.isMariaDb)
    after.add(this.gtid)
    return after.toString()
  }

  /** How many rows of the next event were delivered before; infinite if it was delivered as a whole. */
  get skippedRows(): number {
    if (this.skipped.rows > 0) return Math.max(0, this.skipped.rows - (this.rows ?? 0))
    const event = this.event ?? 0
    if (event < this.skipped.event) return Infinity
    return event === this.skipped.event ? this.skipped.row : 0
  }

  rotate(file: string, pos: number): void {
    this.base = startPosition(file, pos, this.base.gtids)
  }

  /** Starts tracking GTIDs, from this set. */
  trackGtids(gtids: string): void {
    this.done = gtidSet(gtids, this.isMariaDb)
    this.base = { ...this.base, gtids: this.done.toString() }
  }

  /** The next transaction or statement has this GTID. */
  setGtid(gtid: string | null): void {
    this.gtid = gtid
  }

  /** A transaction begins with an event that ends at `end`. */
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
   * Another server, or this one after a restore, may have logged the transaction as different events. Rows are then counted instead of events. An offset
   * without a row count replays the whole transaction.
   */
  private computeSkipped({ file, pos, gtid, event, row, rows = 0 }: BinlogPosition, end: number | null): Skipped {
    const isHere = end === null || (file === this.base.file && this.base.pos <= pos && pos <= end)
    if (isHere || gtid === null) return { event, row, rows: 0 }
    return rows === 0 ? NOTHING : { event: 0, row: 0, rows }
  }

  /** Rows of the current event were delivered. */
  markDelivered(rows: number): void {
    const done = this.rows === undefined ? {} : { rows: this.rows + rows }
    this.position = { ...this.base, gtid: this.gtid, event: this.event ?? 0, row: rows, ...done }
  }

  /** An event of the transaction was processed. `rows` is how many rows of captured tables it had. */
  next(rows = 0): void {
    if (this.event !== null) this.event++
    if (this.rows !== undefined) this.rows += rows
  }

  /** A transaction or a standalone statement is complete. */
  commit(pos: number): void {
    if (this.gtid !== null) this.done?.add(this.gtid)
    // Debezium also counts events after a standalone statement in MariaDB. That count does not apply to the next transaction.
    if (this.partial?.gtid === null) this.partial = null
    this.base = startPosition(this.base.file, pos, this.done?.toString() ?? null)
    this.position = this.base
    this.gtid = null
    this.event = null
    this.skipped = NOTHING
  }

  /** The binlog has advanced outside of transactions. */
  advance(pos: number): void {
    if (this.event !== null || this.gtid !== null || pos === 0) return
    this.base = startPosition(this.base.file, pos, this.base.gtids)
    if (this.partial === null) this.position = this.base
  }
}
