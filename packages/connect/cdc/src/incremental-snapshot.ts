import type { Logger, SourceMap } from '@millrace/connect'
import { Removals } from './removals.ts'
import { type Signal, stoppedTables, type WantedTable, wantedTables, WINDOW_CLOSE, WINDOW_OPEN } from './signals.ts'
import type { TableEvents } from './table-events.ts'
import type { Operation, Row, Table } from './types.ts'

/** The columns that order the rows of a table, as text that the database writes and reads. Only the database compares them. */
export type RowKey = readonly string[]

/** The rows of a table that come next in the order of their keys. */
export interface Chunk {
  readonly path: Table['path']
  readonly events: TableEvents
  /** The columns by which changes name a row. */
  readonly identity: readonly string[]
  readonly rows: readonly { readonly key: RowKey; readonly row: Row }[]
  /** The highest key of the table when its first chunk was read. Rows that come later are changes. */
  readonly until: RowKey
  /** Describes the columns that order the rows. If the request had another order, the chunk is the first one of its table again. */
  readonly order?: string
  /** No rows are left after these. */
  readonly isLast: boolean
  /** Whether the rows may lack the changes of a transaction that is in the log. Not needed if a database shows transactions in the order of its log. */
  readonly mayLack?: (transaction: number) => boolean
}

/** What is to be read next: the first rows of a table after a key, up to another one. */
export interface ChunkRequest {
  readonly table: WantedTable
  readonly after: RowKey | null
  readonly until: RowKey | null
  /** That of the chunk which `after` and `until` are from. They mean nothing in another one. */
  readonly order?: string
  /** How many rows, instead of `incremental.snapshot.chunk.size`. */
  readonly size?: number
}

/** The rows of a window that has closed, without those that were changed in it. */
export interface ClosedWindow extends Pick<Chunk, 'path' | 'events'> {
  /** The rows are keys that the table does not have. */
  readonly isRemoval?: boolean
  /** `progress` is that of the offset of the row. */
  readonly rows: readonly { readonly row: Row; readonly progress: SourceMap }[]
}

/** A row before and after a change. */
interface ChangedRow {
  readonly before: Row | null
  readonly after: Row | null
  /** The columns that the log has left out of a row, because the update has not changed them. */
  readonly unavailableIn?: (row: Row) => readonly string[]
  /** The change has no record, because a setting skips it. */
  readonly isSkipped?: boolean
}

interface State {
  /** The first one is being read. */
  readonly tables: readonly WantedTable[]
  readonly after: RowKey | null
  readonly until: RowKey | null
  readonly order?: string
  readonly isPaused: boolean
}

interface Window {
  readonly id: string
  readonly chunk: Chunk
  /** By the values that identify a row in its changes. */
  readonly rows: Map<string, Chunk['rows'][number]>
  isOpen: boolean
}

const IDLE: State = { tables: [], after: null, until: null, isPaused: false }
const NOTHING: SourceMap = Object.freeze({})
/** How many of the last transactions are checked. Fewer can be in the log and still be invisible to other sessions. */
const RECENT_TRANSACTIONS = 10_000
const NO_WATERMARKS_MS = 5_000

/**
 * Reads rows of tables while their changes go on, as signals order it. The rows come in chunks. A chunk is read between two signals that the connector itself
 * writes, the watermarks. When they come back in the log of the database, the rows that were changed between them are known, and left out: their changes are
 * newer. The others follow at the second watermark.
 *
 * | event | what happens |
 * |---|---|
 * | `execute-snapshot` | its tables are read after those that are wanted already |
 * | the next chunk was read (`fill`) | it waits for its watermarks |
 * | the first watermark | rows that change from now on are left out. If the chunk lacks changes that came before, it is read again |
 * | the second watermark | the other rows become records, and the next chunk can be read |
 * | the log lacks a watermark | the chunk is read again |
 * | `pause-snapshot`, `resume-snapshot` | no chunk is read in between |
 * | `stop-snapshot`, or the table cannot be read | the table is left out |
 */
export class IncrementalSnapshot {
  readonly removals: Removals
  private readonly log: Logger
  private state: State
  private window: Window | null = null
  /** The last transactions in the log, in a ring. */
  private readonly transactions: number[] = []
  private transactionCount = 0
  /** The last chunk was read before all transactions of the log could be seen. The next one should wait for a moment. */
  wasTooEarly = false
  /** When the next chunk may be read, in milliseconds of `performance.now()`. */
  notBefore = 0
  private told: { readonly state: State; readonly fields: SourceMap } = { state: IDLE, fields: NOTHING }

  /** Goes on where an offset says: one of this connector, or of Debezium, whose present table begins anew. */
  constructor(offset: SourceMap, log: Logger) {
    this.state = stateOf(offset)
    this.log = log
    this.removals = new Removals(log)
  }

  /** The fields that offsets have now, so that a restart goes on here; none if nothing is to be read. */
  get progress(): SourceMap {
    if (this.told.state !== this.state) this.told = { state: this.state, fields: fieldsOf(this.state) }
    return this.told.fields
  }

  /** What to read; null while a chunk waits for its watermarks, and when there is nothing to do. */
  get request(): ChunkRequest | null {
    const { tables, isPaused, ...place } = this.state
    const [table] = tables
    return table === undefined || isPaused || this.window !== null ? null : { table, ...place }
  }

  /** The table that is being read. */
  get table(): string | null {
    return this.state.tables[0]?.name ?? null
  }

  /** The id of the watermarks that a chunk waits for. */
  get awaited(): string | null {
    return this.window?.id ?? null
  }

  /** The log has gone on without the watermarks of the chunk. It is read again later. */
  missWatermarks(): void {
    this.window = null
    this.notBefore = performance.now() + NO_WATERMARKS_MS
    this.log.warn(
      { table: this.table },
      'the incremental snapshot is waiting because its watermarks are missing from the log; the signaling table must be published, and needs a key with insert_delete',
    )
  }

  /** The tables that are left, the present one first. */
  get tables(): readonly string[] {
    return this.state.tables.map(({ name }) => name)
  }

  /** Reads a table after the others, without a signal. */
  want(table: WantedTable): void {
    this.state = { ...this.state, tables: [...this.state.tables, table] }
  }

  /** Leaves a table out, without a signal. */
  cancel(name: string): void {
    this.leaveOut((one) => one === name)
  }

  /** Takes a chunk that has all changes so far, without watermarks. Rows that change until `closeWindow` are left out. */
  openWindow(chunk: Chunk): void {
    this.fill('', chunk)
    this.open(this.window as Window)
  }

  /** Null if no chunk waits. */
  closeWindow(): ClosedWindow | null {
    return this.window === null ? null : this.close(this.window)
  }

  /** Follows a signal. `known` are the tables that the connector reads: only `execute-snapshot` needs them. Returns the rows to write before it, if it closes their window. */
  signal(signal: Signal, known: readonly string[]): ClosedWindow | null {
    try {
      return Removals.follows(signal) ? this.remove(signal, known) : this.follow(signal, known)
    } catch (error) {
      this.log.warn({ signal: signal.id, type: signal.type, reason: (error as Error).message }, 'a signal was ignored')
      return null
    }
  }

  /** A chunk was read after the watermark `ID-open` was written. */
  fill(id: string, chunk: Chunk): void {
    const rows = new Map(chunk.rows.map((one) => [nameOf(one.row, chunk.identity) ?? one.key.join('\n'), one]))
    this.window = { id, chunk, rows, isOpen: false }
    const { until, order } = chunk
    const after = (this.state.order ?? order) === order ? this.state.after : null
    this.state = { ...this.state, after, until, ...(order !== undefined && { order }) }
  }

  /** The present table has no more rows, or cannot be read. */
  skip(): void {
    this.window = null
    const { tables, isPaused } = this.state
    this.state = tables.length < 2 ? IDLE : { ...IDLE, tables: tables.slice(1), isPaused }
  }

  /** A transaction begins in the log. */
  begin(transaction: number): void {
    this.transactions[this.transactionCount++ % RECENT_TRANSACTIONS] = transaction
  }

  /** A row was changed, or its table emptied. */
  change(path: Table['path'], operation: Operation, { before, after, unavailableIn, isSkipped }: ChangedRow): void {
    this.removals.written(path, after)
    const { window } = this
    if (window === null || !window.isOpen || !isSame(window.chunk.path, path)) return
    // Without a record, the change cannot stand for its row.
    if (isSkipped === true && after !== null) return
    if (operation === 't') window.rows.clear()
    const [former, name] = [before, after].map((row) => (row === null ? null : nameOf(row, window.chunk.identity)))
    if (typeof former === 'string' && former !== name) window.rows.delete(former)
    if (typeof name !== 'string' || after === null) return
    const read = window.rows.get(name)
    const lacking = unavailableIn?.(after) ?? []
    if (read === undefined || lacking.length === 0 || operation !== 'u') return void window.rows.delete(name)
    // Only the chunk has these values, so its row stays, with the newer values of the other columns.
    const kept = Object.fromEntries(lacking.map((column) => [column, read.row[column]]))
    window.rows.set(name, { key: read.key, row: { ...after, ...kept } })
  }

  /** A table may have other columns from now on. Rows that were read before are read again. */
  altered(path: Table['path']): void {
    this.removals.altered(path)
    if (this.window !== null && isSame(this.window.chunk.path, path)) this.window = null
  }

  /** A table may have other columns and other rows from now on. */
  replaced(path: Table['path']): void {
    this.removals.replaced(path)
    this.altered(path)
  }

  private follow(signal: Signal, known: readonly string[]): ClosedWindow | null {
    switch (signal.type) {
      case 'execute-snapshot':
        this.add(signal, known)
        return null
      case 'stop-snapshot':
        this.stop(signal)
        return null
      case 'pause-snapshot':
      case 'resume-snapshot':
        if (this.state.tables.length > 0) this.state = { ...this.state, isPaused: signal.type === 'pause-snapshot' }
        return null
      case WINDOW_OPEN:
        if (this.window !== null && signal.id.startsWith(this.window.id)) this.open(this.window)
        return null
      case WINDOW_CLOSE:
        return this.window !== null && signal.id.startsWith(this.window.id) ? this.close(this.window) : null
      case 'log':
        this.log.info({ signal: signal.id }, String((JSON.parse(signal.data || '{}') as { message?: string }).message))
        return null
      default:
        throw new Error('its type is unknown')
    }
  }

  private remove(signal: Signal, known: readonly string[]): ClosedWindow | null {
    const removed = this.removals.signal(signal, known)
    if (removed === null) return null
    const rows = removed.rows.map((row) => ({ row, progress: this.progress }))
    return { path: removed.table.path, events: removed.events, rows, isRemoval: true }
  }

  private add(signal: Signal, known: readonly string[]): void {
    const { tables } = this.state
    const { tables: wanted, missing } = wantedTables(signal, known)
    if (missing.length > 0)
      this.log.warn({ signal: signal.id, missing }, 'a signal names tables that the connector does not capture')
    // After a restart a signal may come again.
    const added = wanted.filter(({ name }) => !tables.some((one) => one.name === name && one.signal === signal.id))
    this.state = { ...this.state, tables: [...tables, ...added] }
    this.log.info({ signal: signal.id, tables: added.map(({ name }) => name) }, 'an incremental snapshot was requested')
  }

  private stop(signal: Signal): void {
    this.leaveOut(stoppedTables(signal))
    this.log.info({ signal: signal.id, left: this.tables }, 'an incremental snapshot was stopped')
  }

  private leaveOut(isStopped: (name: string) => boolean): void {
    const { tables } = this.state
    const [current] = tables
    if (current === undefined) return
    const rest = tables.slice(1).filter(({ name }) => !isStopped(name))
    this.state = { ...this.state, tables: [current, ...rest] }
    if (isStopped(current.name)) this.skip()
  }

  private open(window: Window): void {
    const { mayLack } = window.chunk
    this.wasTooEarly = mayLack !== undefined && this.transactions.some(mayLack)
    if (this.wasTooEarly) this.window = null
    else window.isOpen = true
  }

  private close({ chunk, rows }: Window): ClosedWindow {
    const before = { ...this.state, until: chunk.until }
    const last = chunk.rows.at(-1)
    if (chunk.isLast || last === undefined) this.skip()
    else {
      this.window = null
      this.state = { ...before, after: last.key }
    }
    const { path, events } = chunk
    const fields = fieldsOf(before)
    const progressAt = (key: RowKey): SourceMap => ({ ...fields, [AFTER]: JSON.stringify(key) })
    return { path, events, rows: Array.from(rows.values(), ({ key, row }) => ({ row, progress: progressAt(key) })) }
  }
}

function isSame(one: Table['path'], other: Table['path']): boolean {
  return one[0] === other[0] && one[1] === other[1]
}

/** What identifies a row; null if the change does not tell. */
function nameOf(row: Row, identity: readonly string[]): string | null {
  const values = identity.map((name) => row[name])
  if (values.length === 0 || values.includes(undefined)) return null
  return JSON.stringify(values, (_name, value: unknown) => (typeof value === 'bigint' ? String(value) : value))
}

/** The names that Debezium has, and those of the keys, which it stores as Java objects. */
const TABLES = 'incremental_snapshot_collections'
const AFTER = 'incremental_snapshot_after'
const UNTIL = 'incremental_snapshot_until'
const ORDER = 'incremental_snapshot_order'
const PAUSED = 'incremental_snapshot_paused'

function fieldsOf({ tables, after, until, order, isPaused }: State): SourceMap {
  if (tables.length === 0) return NOTHING
  const stored = tables.map(({ name, filter, surrogateKey, signal }) => ({
    [`${TABLES}_id`]: name,
    [`${TABLES}_additional_condition`]: filter,
    [`${TABLES}_surrogate_key`]: surrogateKey,
    [`${TABLES}_correlation_id`]: signal,
  }))
  return {
    [TABLES]: JSON.stringify(stored),
    ...(after !== null && { [AFTER]: JSON.stringify(after) }),
    ...(until !== null && { [UNTIL]: JSON.stringify(until) }),
    ...(order !== undefined && { [ORDER]: order }),
    ...(isPaused && { [PAUSED]: true }),
  }
}

/** The fields of an offset that `progress` has written. */
export function progressIn(offset: SourceMap): SourceMap {
  const fields = Object.entries(offset).filter(([name]) => [TABLES, AFTER, UNTIL, ORDER, PAUSED].includes(name))
  return fields.length === 0 ? NOTHING : Object.fromEntries(fields)
}

function stateOf(offset: SourceMap): State {
  const text = offset[TABLES]
  if (typeof text !== 'string') return IDLE
  const keyIn = (name: string): RowKey | null => {
    const key = offset[name]
    return typeof key === 'string' ? (JSON.parse(key) as RowKey) : null
  }
  const tables = (JSON.parse(text) as Readonly<Record<string, string | null>>[]).map((one) => ({
    name: one[`${TABLES}_id`] ?? '',
    filter: one[`${TABLES}_additional_condition`] || null,
    surrogateKey: one[`${TABLES}_surrogate_key`] || null,
    signal: one[`${TABLES}_correlation_id`] ?? null,
  }))
  if (tables.length === 0) return IDLE
  const order = typeof offset[ORDER] === 'string' ? { order: offset[ORDER] } : {}
  return { tables, after: keyIn(AFTER), until: keyIn(UNTIL), ...order, isPaused: offset[PAUSED] === true }
}
