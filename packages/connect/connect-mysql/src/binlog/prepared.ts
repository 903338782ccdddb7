import { MissingChanges } from '../server/errors.ts'
import type { BinlogEvent, EventData } from './events.ts'
import type { BinlogPosition, PreparedTransaction } from './position.ts'

type Batches = AsyncIterable<readonly BinlogEvent[]>

export interface PreparedOptions {
  /** Where the stream starts. */
  readonly start: BinlogPosition
  readonly includes: (path: readonly [string, string]) => boolean
  /** Reads the binlog again, through `filterCommitted`. */
  readonly reread: (from: PreparedTransaction) => Batches
  /** Called when a transaction commits that was prepared before `start`, and that `start` does not list. */
  readonly onUnknownCommit: () => void
  /** Called for each captured table of a transaction that is not held, because the offset cannot list any more. */
  readonly onOverflow: (path: readonly [string, string]) => void
}

interface Held {
  readonly from: PreparedTransaction
  /** The events to replay, or null if they are not in memory. */
  events: EventData[] | null
  bytes: number
  isCaptured: boolean
}

/** The buffer limit for all prepared transactions together. Those that do not fit are read again when they commit. */
const MAX_BYTES = 16 << 20
/** The estimated memory of an event, apart from its content. */
const EVENT_BYTES = 1_000
/**
 * The limit for the list of prepared transactions in an offset, which must fit in a record. Further transactions are
 * delivered at `XA PREPARE`. Failing instead would stop the task for good, because every restart reads the same events.
 */
const MAX_LIST_BYTES = 512 << 10
/** The size of a list entry with the longest XID, apart from its file name and GTID set. */
const ENTRY_BYTES = 350
const OTHER: EventData = Object.freeze({ kind: 'other' })

/**
 * Moves the rows of each two-phase XA transaction from its `XA PREPARE`, where the server logs them, to its
 * `XA COMMIT`. After `XA ROLLBACK` they are dropped. The order of each row's changes is kept, because a prepared
 * transaction holds its locks.
 *
 * The moved events get the header of `XA COMMIT`, because sinks take a lower binlog position for a duplicate.
 */
export class PreparedTransactions {
  private readonly options: PreparedOptions
  private readonly held = new Map<string, Held>()
  /** The XIDs of the prepared transactions that have no captured rows, or whose rows were not held. */
  private readonly ignored = new Set<string>()
  private current: Held | null = null
  /** Whether the current transaction is being prepared, but is not held. */
  private isOverflow = false
  private bytes = 0
  private file: string
  /**
   * Whether the stream starts within the current transaction. Debezium and earlier releases write rows at
   * `XA PREPARE`, so a transaction that they have begun is finished there.
   */
  private isResumed: boolean

  constructor(options: PreparedOptions) {
    const { file, event, gtid, prepared = [] } = options.start
    this.options = options
    this.file = file
    this.isResumed = event > 0 && gtid === null
    for (const from of prepared) this.held.set(from.xid, { from, events: null, bytes: 0, isCaptured: true })
  }

  /** Transforms the output of `filterCommitted`. */
  async *defer(batches: Batches): AsyncGenerator<readonly BinlogEvent[], void, void> {
    for await (const batch of batches) {
      let ready: BinlogEvent[] = []
      for (const event of batch) {
        const end = parseEnd(event.data)
        const held = end === null ? undefined : this.held.get(end.xid)
        if (end === null || held === undefined) {
          if (end !== null) this.forget(end)
          ready.push(this.pass(event))
          continue
        }
        const { header } = event
        ready.push({ header, data: { kind: 'begin', thread: end.thread } })
        if (end.isCommit)
          for await (const events of held.events === null ? this.readAgain(held.from) : [held.events]) {
            yield ready.concat(events.map((data) => ({ header, data })))
            ready = []
          }
        ready.push(this.pass({ header, data: { kind: 'commit', xa: { xid: end.xid, isPrepared: false } } }))
        this.release(held)
        this.held.delete(end.xid)
      }
      yield ready
    }
  }

  private forget({ xid, isCommit }: { readonly xid: string; readonly isCommit: boolean }): void {
    if (!this.ignored.delete(xid) && isCommit) this.options.onUnknownCommit()
  }

  private pass(event: BinlogEvent): BinlogEvent {
    const { header, data, prepares: xid } = event
    const { gtid, gtids } = this.options.start
    if (data.kind === 'rotate') this.file = data.file
    else if (data.kind === 'commit') this.isResumed = this.isOverflow = false
    else if (data.kind === 'gtid' && gtid !== null) this.isResumed = data.gtid === gtid
    if (xid !== undefined && !this.isResumed) {
      const from = { xid, file: this.file, pos: header.end - header.size, gtids: null }
      this.isOverflow = this.held.size * (ENTRY_BYTES + this.file.length + (gtids?.length ?? 0)) > MAX_LIST_BYTES
      if (this.isOverflow) this.ignored.add(xid)
      else this.current = { from, events: [], bytes: 0, isCaptured: false }
    }
    if (this.isOverflow && data.kind === 'table') {
      const { database, name } = data.read()
      if (this.options.includes([database, name])) this.options.onOverflow([database, name])
    }
    return this.current === null ? event : { header, data: this.hold(this.current, data) }
  }

  /** Keeps an event of the transaction that is being prepared, and returns what takes its place. */
  private hold(held: Held, data: EventData): EventData {
    if (data.kind === 'commit') return this.prepare(held)
    if (!isReplayed(data)) return data
    if (data.kind === 'table' && !held.isCaptured) {
      const { database, name } = data.read()
      held.isCaptured = this.options.includes([database, name])
    }
    if (held.events === null) return OTHER
    const bytes = EVENT_BYTES + contentBytes(data)
    held.events.push(data)
    held.bytes += bytes
    this.bytes += bytes
    if (this.bytes > MAX_BYTES) this.release(held)
    return OTHER
  }

  private prepare(held: Held): EventData {
    const { xid } = held.from
    this.current = null
    if (held.isCaptured) this.held.set(xid, held)
    else {
      this.release(held)
      this.ignored.add(xid)
    }
    return { kind: 'commit', xa: { xid, isPrepared: held.isCaptured } }
  }

  private release(held: Held): void {
    this.bytes -= held.bytes
    held.bytes = 0
    held.events = null
  }

  private async *readAgain(from: PreparedTransaction): AsyncGenerator<readonly EventData[], void, void> {
    let isWithin = false
    for await (const batch of this.options.reread(from)) {
      const events: EventData[] = []
      for (const { data, prepares } of batch) {
        isWithin ||= prepares === from.xid
        if (isWithin && data.kind === 'commit') {
          yield events
          return
        }
        if (isWithin && isReplayed(data)) events.push(data)
        if (parseEnd(data)?.xid === from.xid)
          throw new MissingChanges(`The binlog lacks the rows of the XA transaction ${from.xid}.`)
      }
      if (events.length > 0) yield events
    }
  }
}

function isReplayed({ kind }: EventData): boolean {
  return kind === 'table' || kind === 'rows' || kind === 'statement'
}

function contentBytes(data: EventData): number {
  if (data.kind === 'rows') return data.rows.body.remaining
  return data.kind === 'statement' ? data.sql.length : 0
}

/** Parses `XA COMMIT` and `XA ROLLBACK`. The server writes them itself, with the same XID text as in `XA END`. */
function parseEnd(data: EventData): { xid: string; isCommit: boolean; thread: number } | null {
  if (data.kind !== 'query') return null
  const [, verb, xid] = /^XA (COMMIT|ROLLBACK) (\S+)/.exec(data.sql) ?? []
  return xid === undefined ? null : { xid, isCommit: verb === 'COMMIT', thread: data.thread }
}
