import type { BinlogEvent, EventData } from './events.ts'

/** Rereads the binlog from a position. */
export type RereadBinlog = (file: string, position: number) => AsyncIterable<readonly BinlogEvent[]>

export interface CommittedOptions {
  readonly isMariaDb: boolean
  /** The binlog file that the stream starts in. */
  readonly file: string
  readonly rereadBinlog: RereadBinlog
  /** The buffer limit for a transaction. Larger transactions are read twice instead. */
  readonly maxBytes?: number
}

const MAX_BYTES = 32 << 20
/**
 * The maximum number of buffered events. A byte limit alone is not enough, because an event object takes far more
 * memory than the bytes of a small row. Keep it below V8's argument limit, because the events are spread into one call.
 */
const MAX_EVENTS = 50_000
/** Matches the statements that undo the transaction in which they are logged. */
export const ROLLBACK = /^(?:rollback$|xa rollback\b)/i
const OTHER: EventData = Object.freeze({ kind: 'other' })

/**
 * Filters out rows that were rolled back. A server writes such rows to the binlog when it cannot undo the whole
 * transaction, for example after `CREATE TEMPORARY TABLE` in MariaDB. They look like any other rows until a `ROLLBACK`
 * or `ROLLBACK TO` follows.
 *
 * Their events are replaced with `other` events rather than dropped, because a position within a transaction is a count
 * of events.
 */
export async function* filterCommitted(
  batches: AsyncIterable<readonly BinlogEvent[]>,
  { isMariaDb, rereadBinlog, maxBytes = MAX_BYTES, ...start }: CommittedOptions,
): AsyncGenerator<readonly BinlogEvent[], void, void> {
  let { file } = start
  let transaction: Transaction | null = null
  for await (const batch of batches) {
    const ready: BinlogEvent[] = []
    for (const event of batch) {
      if (event.data.kind === 'rotate') file = event.data.file
      // A GTID event starts a new transaction, so the previous one is over.
      if (transaction !== null && event.data.kind === 'gtid') {
        ready.push(...transaction.release())
        transaction = null
      }
      if (beginsTransaction(event.data, isMariaDb)) transaction = new Transaction(file, event)
      if (transaction === null) {
        ready.push(event)
        continue
      }
      transaction.add(event)
      if (transaction.bytes > maxBytes || transaction.held > MAX_EVENTS) await transaction.lookAhead(rereadBinlog)
      if (transaction.isKnown) ready.push(...transaction.release())
      if (transaction.isDone) transaction = null
    }
    if (ready.length > 0) yield ready
  }
}

function beginsTransaction(data: EventData, isMariaDb: boolean): boolean {
  if (data.kind === 'query') return !isMariaDb && data.sql.startsWith('XA START')
  return data.kind === 'begin' || (isMariaDb && data.kind === 'gtid' && !data.isStandalone)
}

/** Buffers the events of a transaction until its end shows which rows were rolled back. */
class Transaction {
  /** The size of the buffered rows. */
  bytes = 0
  private readonly file: string
  private readonly position: number
  private readonly own = new Outcome()
  /** The transaction's outcome, if it was determined by reading ahead. */
  private outcome: Outcome | null = null
  private events: BinlogEvent[] = []
  private released = 0
  private isBegun = false

  constructor(file: string, { header }: BinlogEvent) {
    this.file = file
    this.position = header.end - header.size
  }

  get isDone(): boolean {
    return this.own.isDone
  }

  /** The number of buffered events. */
  get held(): number {
    return this.events.length
  }

  get isKnown(): boolean {
    return this.isDone || this.outcome !== null
  }

  add(event: BinlogEvent): void {
    this.events.push(event)
    this.own.add(event.data)
    if (event.data.kind === 'rows' && this.outcome === null) this.bytes += event.data.rows.body.remaining
  }

  async lookAhead(rereadBinlog: RereadBinlog): Promise<void> {
    this.bytes = 0
    const outcome = new Outcome()
    for await (const events of rereadBinlog(this.file, this.position)) {
      // The first events only describe the binlog file. The transaction's events follow them.
      for (const { data } of events) if (!outcome.isDone) outcome.add(data)
      if (outcome.isDone) break
    }
    this.outcome = outcome
  }

  release(): readonly BinlogEvent[] {
    const { events } = this
    const outcome = this.outcome ?? this.own
    this.events = []
    if (!this.isBegun && outcome.prepares !== null)
      events[0] = { ...(events[0] as BinlogEvent), prepares: outcome.prepares }
    this.isBegun = true
    return events.map((event) => {
      if (event.data.kind !== 'rows') return event
      return outcome.isRolledBack(this.released++) ? { ...event, data: OTHER } : event
    })
  }
}

/** Which row events were rolled back, by their index in the transaction. */
class Outcome {
  isDone = false
  /** The XID, if the transaction has ended with `XA PREPARE`. */
  prepares: string | null = null
  private xid: string | null = null
  private rows = 0
  /**
   * The number of row events before each savepoint. The map can grow large, because the binlog does not record
   * `RELEASE SAVEPOINT`, and frameworks give each savepoint a new name.
   */
  private readonly savepoints = new Map<string, number>()
  private readonly rolledBack: { readonly from: number; readonly to: number }[] = []

  add(data: EventData): void {
    if (data.kind === 'rows') this.rows++
    else if (data.kind === 'commit') {
      this.isDone = true
      if (data.isPrepare) this.prepares = this.xid
    } else if (data.kind === 'query') this.applyStatement(data.sql)
  }

  isRolledBack(row: number): boolean {
    return this.rolledBack.some(({ from, to }) => from <= row && row < to)
  }

  private applyStatement(sql: string): void {
    this.xid ??= /^XA END (\S+)/.exec(sql)?.[1] ?? null
    if (ROLLBACK.test(sql)) {
      this.rolledBack.push({ from: 0, to: this.rows })
      this.isDone = true
      return
    }
    // The server writes these statements itself, with the name in backticks.
    const [, statement = '', name = ''] = /^(savepoint|rollback to)\s+(?:savepoint\s+)?(.+)$/is.exec(sql) ?? []
    if (statement === '') return
    const from = this.savepoints.get(name.toLowerCase())
    if (/^savepoint$/i.test(statement)) this.savepoints.set(name.toLowerCase(), this.rows)
    else if (from !== undefined) this.rolledBack.push({ from, to: this.rows })
  }
}
