import type { GtidSet } from '../binlog/gtid-set.ts'
import { type BinlogPosition, gtidSet, startOf } from '../binlog/position.ts'

/** What was delivered of a transaction: events and then rows of the next one, or only a number of rows. */
interface Skipped {
  readonly event: number
  readonly row: number
  readonly rows: number
}

const NOTHING: Skipped = { event: 0, row: 0, rows: 0 }

/**
 * Follows the binlog and says where to go on after a restart. The server can only send whole transactions again, so a position within one counts the events
 * and rows that are done, and the cursor says what to leave out when they come again.
 */
export class LogCursor {
  /** After the last row that was delivered, or the last transaction that is done. */
  position: BinlogPosition
  /** The transaction that is being read, if it has a name. */
  gtid: string | null = null
  private readonly isMariaDb: boolean
  private done: GtidSet | null
  /** The position within a transaction that was delivered in part. It applies once: to the transaction with its GTID, or without one to the next transaction. */
  private partial: BinlogPosition | null
  private skipped: Skipped = NOTHING
  /** How many rows of captured tables were in the events that are done. Unknown after an offset of an older version. */
  private rows: number | undefined = 0
  /** How many events of the transaction are done; null outside of transactions. */
  private event: number | null = null
  private base: BinlogPosition

  constructor(start: BinlogPosition, isMariaDb: boolean) {
    this.position = start
    this.isMariaDb = isMariaDb
    this.done = start.gtids === null ? null : gtidSet(start.gtids, isMariaDb)
    this.partial = start.event > 0 ? start : null
    this.base = startOf(start.file, start.pos, start.gtids)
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

  /** The transactions that are done with the present one. */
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
    this.base = startOf(file, pos, this.base.gtids)
  }

  /** Begins to count transactions, after these. */
  count(gtids: string): void {
    this.done = gtidSet(gtids, this.isMariaDb)
    this.base = { ...this.base, gtids: this.done.toString() }
  }

  /** The next transaction or statement has this name. */
  name(gtid: string | null): void {
    this.gtid = gtid
  }

  /** A transaction begins with an event that ends at `end`. */
  begin(end: number | null = null): void {
    const { partial } = this
    const isSame = partial !== null && (partial.gtid === null || partial.gtid === this.gtid)
    this.skipped = isSame ? this.skippedOf(partial, end) : NOTHING
    if (this.skipped.event === 0) this.rows = 0
    else this.rows = partial?.rows === undefined ? undefined : partial.rows - partial.row
    if (isSame) this.partial = null
    this.event = 1
  }

  /**
   * Another server, or this one after a restore, can have logged the transaction with other events. Then the rows are counted instead of the events. An offset
   * without their number repeats the whole transaction.
   */
  private skippedOf({ file, pos, gtid, event, row, rows = 0 }: BinlogPosition, end: number | null): Skipped {
    const isHere = end === null || (file === this.base.file && this.base.pos <= pos && pos <= end)
    if (isHere || gtid === null) return { event, row, rows: 0 }
    return rows === 0 ? NOTHING : { event: 0, row: 0, rows }
  }

  /** Rows of the current event were delivered. */
  delivered(rows: number): void {
    const done = this.rows === undefined ? {} : { rows: this.rows + rows }
    this.position = { ...this.base, gtid: this.gtid, event: this.event ?? 0, row: rows, ...done }
  }

  /** An event of the transaction is done. `rows` is how many rows of captured tables it had. */
  next(rows = 0): void {
    if (this.event !== null) this.event++
    if (this.rows !== undefined) this.rows += rows
  }

  /** A transaction is done, or a statement outside of one. */
  commit(pos: number): void {
    if (this.gtid !== null) this.done?.add(this.gtid)
    // Debezium counts events also after a statement that stands alone in MariaDB. They say nothing about the next transaction.
    if (this.partial?.gtid === null) this.partial = null
    this.base = startOf(this.base.file, pos, this.done?.toString() ?? null)
    this.position = this.base
    this.gtid = null
    this.event = null
    this.skipped = NOTHING
  }

  /** The binlog has gone on outside of transactions. */
  pass(pos: number): void {
    if (this.event !== null || this.gtid !== null || pos === 0) return
    this.base = startOf(this.base.file, pos, this.base.gtids)
    if (this.partial === null) this.position = this.base
  }
}
