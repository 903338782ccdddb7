import { isSameList } from '@millrace/base'
import type { Data, Logger, SourceMap } from '@millrace/connect'
import { type Signal, stoppedTables, type TableToRead, tablesToRead, WINDOW_CLOSE, WINDOW_OPEN } from './signals.ts'
import type { TableEvents } from './table-events.ts'
import type { TableStates } from './table-states.ts'
import type { Operation, Row, Table } from './types.ts'

/** The values of a row's sort columns, in the database's text format. Only the database compares them. */
export type RowKey = readonly string[]

/** The next rows of a table, in key order. */
export interface Chunk {
  readonly path: Table['path']
  readonly events: TableEvents
  /** The columns that identify a row in change events. */
  readonly identity: readonly string[]
  readonly rows: readonly { readonly key: RowKey; readonly row: Row }[]
  /**
   * The conversion errors of the chunk's rows. They are handled only when the chunk is emitted, for two reasons: errors
   * in a discarded chunk should not count, and a signal must be able to stop the snapshot before the errors fail the
   * task.
   */
  readonly errors?: readonly unknown[]
  /** The last key that was read. Needed when `rows` may omit rows that failed to convert. */
  readonly lastKey?: RowKey
  /**
   * The key at which the snapshot ends: the table's highest key when its first chunk was read. Rows with higher keys
   * are newer, and arrive as change events.
   */
  readonly until: RowKey
  /**
   * Identifies the columns by which this chunk is sorted. If this differs from the request's `order`, the read has
   * started over from the beginning of the table.
   */
  readonly order?: string
  /** Whether this is the table's last chunk. */
  readonly isLast: boolean
  /**
   * Returns whether the given transaction may have been invisible to the chunk's query, although it is already in the
   * database log. Databases that make transactions visible in log order can omit this function.
   */
  readonly mayMiss?: (transaction: number) => boolean
}

/** The chunk to read next: the first rows of a table with keys greater than `after`, up to `until`. */
export interface ChunkRequest {
  readonly table: TableToRead
  readonly after: RowKey | null
  readonly until: RowKey | null
  /**
   * Identifies the sort columns that the keys `after` and `until` refer to. These keys are invalid if the sort columns
   * have changed.
   */
  readonly order?: string
  /** The number of rows, overriding `incremental.snapshot.chunk.size`. */
  readonly size?: number
  /** The keys of the rows to read. Default: all rows. */
  readonly keys?: readonly RowKey[]
  /** Whether to read from the table's entry in `snapshot.select.statement.overrides`, if it has one. */
  readonly withOverride?: boolean
}

/**
 * The snapshot rows to emit once a chunk's closing watermark has arrived. Rows that changed between the two watermarks
 * have been dropped.
 */
export interface ClosedWindow extends Pick<Chunk, 'path' | 'events' | 'errors'> {
  /** The keys to delete from the topic, because the table does not have them. */
  readonly surplus?: readonly Data[]
  /** Whether a truncate event comes first. */
  readonly truncates?: boolean
  /** The rows, each with the snapshot progress to store in its record's offset. */
  readonly rows: readonly { readonly row: Row; readonly progress: SourceMap }[]
}

/** A row before and after a change. */
interface ChangedRow {
  readonly before: Row | null
  readonly after: Row | null
  /** The columns that the log omits because the update did not change them. */
  readonly unavailableIn?: (row: Row) => readonly string[]
  /** Whether the configuration skips this change, so that it produces no record. */
  readonly isSkipped?: boolean
}

interface State {
  /** The tables left to read, starting with the current table. */
  readonly tables: readonly TableToRead[]
  readonly after: RowKey | null
  readonly until: RowKey | null
  readonly order?: string
  readonly isPaused: boolean
}

interface Window {
  readonly id: string
  readonly chunk: Chunk
  /** The chunk's rows, keyed by the values that identify a row in change events. */
  readonly rows: Map<string, Chunk['rows'][number]>
  isOpen: boolean
}

type States = Pick<TableStates, 'markId' | 'onRowsRead'>

const IDLE: State = { tables: [], after: null, until: null, isPaused: false }
const NOTHING: SourceMap = Object.freeze({})
/**
 * How many recent transactions are remembered, to check that a chunk's query could see them. A transaction appears in
 * the database log shortly before it becomes visible to other sessions. The limit is high enough to cover all
 * transactions that are logged but not yet visible.
 */
const RECENT_TRANSACTIONS = 10_000
const NO_WATERMARKS_MS = 5_000

/**
 * Reads tables in chunks while streaming continues, as requested by signals. The connector writes two marker rows to
 * the signaling table: a "low watermark" before it reads a chunk, and a "high watermark" afterwards. Both then arrive
 * in the database log. Rows that changed between them are dropped from the chunk, because their change events are
 * newer.
 *
 * | event | what happens |
 * |---|---|
 * | `execute-snapshot` | its tables are queued after those already requested |
 * | the next chunk was read (`fill`) | it waits for its watermarks |
 * | the low watermark | rows that change from now on are dropped. A chunk that misses earlier changes is reread |
 * | the high watermark | the remaining rows are emitted, and the next chunk can be read |
 * | the log lacks a watermark | the chunk is read again |
 * | `pause-snapshot`, `resume-snapshot` | no chunk is read in between |
 * | `stop-snapshot`, or the table cannot be read | the table is skipped |
 */
export class IncrementalSnapshot {
  private readonly log: Logger
  private readonly states: States | undefined
  private state: State
  private window: Window | null = null
  /** A ring buffer of the most recent transactions in the log. */
  private readonly transactions: number[] = []
  private transactionCount = 0
  /**
   * Whether the last chunk was read before all logged transactions were visible. If so, the next read should back off
   * briefly.
   */
  wasTooEarly = false
  /** When the next chunk may be read, in milliseconds of `performance.now()`. */
  notBefore = 0
  private cached: { readonly state: State; readonly fields: SourceMap } = { state: IDLE, fields: NOTHING }

  /** Resumes from a stored offset. If Debezium wrote the offset, the current table starts over. */
  constructor(offset: SourceMap, log: Logger, states?: States) {
    this.state = parseState(offset)
    this.log = log
    this.states = states
  }

  /** The offset fields from which a restart resumes the snapshot. Empty if there is nothing to read. */
  get progress(): SourceMap {
    if (this.cached.state !== this.state) this.cached = { state: this.state, fields: toOffsetFields(this.state) }
    return this.cached.fields
  }

  /** The next chunk to read. Null if there is nothing to do, or if a chunk is waiting for its watermarks. */
  get request(): ChunkRequest | null {
    const { tables, isPaused, ...range } = this.state
    const [table] = tables
    return table === undefined || isPaused || this.window !== null ? null : { table, ...range }
  }

  /** The table that is being read. */
  get table(): string | null {
    return this.state.tables[0]?.name ?? null
  }

  /** The watermark ID that the current chunk is waiting for, or null if no chunk is waiting. */
  get pendingWindowId(): string | null {
    return this.window?.id ?? null
  }

  /** Discards the current chunk because its watermarks did not appear in the log. It is read again later. */
  missWatermarks(): void {
    this.postpone(NO_WATERMARKS_MS)
    this.log.warn(
      { table: this.table },
      'the incremental snapshot is waiting because its watermarks are missing from the log; the signaling table must be published, and needs a key with insert_delete',
    )
  }

  /** Reads the current chunk again later. Its window is dropped, because no high watermark may ever close it. */
  postpone(ms: number): void {
    this.window = null
    this.notBefore = performance.now() + ms
  }

  /** The remaining tables, the current one first. */
  get tables(): readonly string[] {
    return this.state.tables.map(({ name }) => name)
  }

  /** Queues a table, without a signal. */
  enqueue(table: TableToRead): void {
    this.state = { ...this.state, tables: [...this.state.tables, table] }
  }

  /**
   * Opens a window without watermarks, for a chunk that already reflects all changes so far. Rows that change before
   * `closeWindow` are dropped.
   */
  openWindow(chunk: Chunk): void {
    this.fill('', chunk)
    this.open(this.window as Window)
  }

  /** Closes the window and returns its remaining rows, or null if no chunk is waiting. */
  closeWindow(): ClosedWindow | null {
    return this.window === null ? null : this.close(this.window)
  }

  /**
   * Handles a signal. If it closes a window, returns the snapshot rows, which must be emitted before the signal's own
   * change event. `known` lists the captured tables, against which table names in the signal are resolved.
   */
  signal(signal: Signal, known: readonly string[]): ClosedWindow | null {
    try {
      return this.applySignal(signal, known)
    } catch (error) {
      this.log.warn({ signal: signal.id, type: signal.type, reason: (error as Error).message }, 'a signal was ignored')
      return null
    }
  }

  /**
   * Stores a chunk until its watermarks arrive in the log. The chunk must have been read after the low watermark, the
   * signal `${id}-open`, was written.
   */
  fill(id: string, chunk: Chunk): void {
    const rows = new Map(
      chunk.rows.map((entry) => [rowIdentity(entry.row, chunk.identity) ?? entry.key.join('\n'), entry]),
    )
    this.window = { id, chunk, rows, isOpen: false }
    const { until, order } = chunk
    const after = (this.state.order ?? order) === order ? this.state.after : null
    this.state = { ...this.state, after, until, ...(order !== undefined && { order }) }
  }

  /** Moves on to the next table, because the current one has no more rows. */
  finish(): void {
    const [table] = this.state.tables
    if (table !== undefined) this.states?.onRowsRead(table.name, table.mark)
    this.skip()
  }

  /** Moves on to the next table without reading the rest of the current one. */
  skip(): void {
    this.window = null
    const { tables, isPaused } = this.state
    this.state = tables.length < 2 ? IDLE : { ...IDLE, tables: tables.slice(1), isPaused }
  }

  /** Called when a transaction begins in the log. */
  begin(transaction: number): void {
    this.transactions[this.transactionCount++ % RECENT_TRANSACTIONS] = transaction
  }

  /** Called when the log reports a row change or a table truncation. */
  change(path: Table['path'], operation: Operation, { before, after, unavailableIn, isSkipped }: ChangedRow): void {
    const { window } = this
    if (window === null || !window.isOpen || !isSameList(window.chunk.path, path)) return
    // Keep the snapshot row if the change is skipped, because no change record will replace it.
    if (isSkipped === true && after !== null) return
    if (operation === 't') window.rows.clear()
    const [former, name] = [before, after].map((row) => (row === null ? null : rowIdentity(row, window.chunk.identity)))
    if (typeof former === 'string' && former !== name) window.rows.delete(former)
    if (typeof name !== 'string' || after === null) return
    const read = window.rows.get(name)
    const lacking = unavailableIn?.(after) ?? []
    if (read === undefined || lacking.length === 0 || operation !== 'u') return void window.rows.delete(name)
    // The change event omits some unchanged columns, so it cannot replace the snapshot row. Keep the row, and update it
    // with the columns that the event does have.
    const kept = Object.fromEntries(lacking.map((column) => [column, read.row[column]]))
    window.rows.set(name, { key: read.key, row: { ...after, ...kept } })
  }

  /** Called when a table may have been altered or replaced. A pending chunk of that table is read again. */
  onTableAltered(path: Table['path']): void {
    if (this.window !== null && isSameList(this.window.chunk.path, path)) this.window = null
  }

  private applySignal(signal: Signal, known: readonly string[]): ClosedWindow | null {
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

  private add(signal: Signal, known: readonly string[]): void {
    const { tables } = this.state
    const { tables: wanted, missing } = tablesToRead(signal, known)
    if (missing.length > 0)
      this.log.warn({ signal: signal.id, missing }, 'a signal names tables that the connector does not capture')
    // A signal may be replayed after a restart, so skip the tables that it has already queued.
    const added = wanted.filter(
      ({ name }) => !tables.some((table) => table.name === name && table.signal === signal.id),
    )
    const marked = added.map((table) => {
      const mark = table.filter === null && table.surrogateKey === null ? this.states?.markId(table.name) : undefined
      return mark ? { ...table, mark } : table
    })
    this.state = { ...this.state, tables: [...tables, ...marked] }
    this.log.info({ signal: signal.id, tables: added.map(({ name }) => name) }, 'an incremental snapshot was requested')
  }

  private stop(signal: Signal): void {
    this.removeTables(stoppedTables(signal))
    this.log.info({ signal: signal.id, left: this.tables }, 'an incremental snapshot was stopped')
  }

  private removeTables(isStopped: (name: string) => boolean): void {
    const { tables } = this.state
    const [current] = tables
    if (current === undefined) return
    const rest = tables.slice(1).filter(({ name }) => !isStopped(name))
    this.state = { ...this.state, tables: [current, ...rest] }
    if (isStopped(current.name)) this.skip()
  }

  private open(window: Window): void {
    const { mayMiss } = window.chunk
    this.wasTooEarly = mayMiss !== undefined && this.transactions.some(mayMiss)
    if (this.wasTooEarly) this.window = null
    else window.isOpen = true
  }

  private close({ chunk, rows }: Window): ClosedWindow {
    // A row that cannot be converted does not reach the topic, so this read must not end the table's warning.
    if (chunk.errors?.length) this.state = { ...this.state, tables: withoutFirstMark(this.state.tables) }
    const before = { ...this.state, until: chunk.until }
    const last = chunk.lastKey ?? chunk.rows.at(-1)?.key
    if (chunk.isLast || last === undefined) this.finish()
    else {
      this.window = null
      this.state = { ...before, after: last }
    }
    const { path, events, errors = [] } = chunk
    const fields = toOffsetFields(before)
    const progressAt = (key: RowKey): SourceMap => ({ ...fields, [AFTER]: JSON.stringify(key) })
    const left = Array.from(rows.values(), ({ key, row }) => ({ row, progress: progressAt(key) }))
    return { path, events, errors, rows: left }
  }
}

function withoutFirstMark(tables: readonly TableToRead[]): readonly TableToRead[] {
  return tables.map(({ mark, ...table }, at) => (at === 0 || mark === undefined ? table : { ...table, mark }))
}

/** Returns a string that identifies the row, or null if the change lacks the identity columns. */
function rowIdentity(row: Row, identity: readonly string[]): string | null {
  const values = identity.map((name) => row[name])
  if (values.length === 0 || values.includes(undefined)) return null
  return JSON.stringify(values, (_name, value: unknown) => (typeof value === 'bigint' ? String(value) : value))
}

/**
 * The names of the offset fields. They match Debezium's, except for the row keys, which Debezium stores as serialized
 * Java objects.
 */
const TABLES = 'incremental_snapshot_collections'
const AFTER = 'incremental_snapshot_after'
const UNTIL = 'incremental_snapshot_until'
const ORDER = 'incremental_snapshot_order'
const PAUSED = 'incremental_snapshot_paused'

function toOffsetFields({ tables, after, until, order, isPaused }: State): SourceMap {
  if (tables.length === 0) return NOTHING
  const stored = tables.map(({ name, filter, surrogateKey, signal, mark }) => ({
    [`${TABLES}_id`]: name,
    [`${TABLES}_additional_condition`]: filter,
    [`${TABLES}_surrogate_key`]: surrogateKey,
    [`${TABLES}_correlation_id`]: signal,
    [`${TABLES}_mark`]: mark,
  }))
  return {
    [TABLES]: JSON.stringify(stored),
    ...(after !== null && { [AFTER]: JSON.stringify(after) }),
    ...(until !== null && { [UNTIL]: JSON.stringify(until) }),
    ...(order !== undefined && { [ORDER]: order }),
    ...(isPaused && { [PAUSED]: true }),
  }
}

/** Extracts the incremental snapshot's progress fields from an offset. */
export function progressFields(offset: SourceMap): SourceMap {
  const fields = Object.entries(offset).filter(([name]) => [TABLES, AFTER, UNTIL, ORDER, PAUSED].includes(name))
  return fields.length === 0 ? NOTHING : Object.fromEntries(fields)
}

function parseState(offset: SourceMap): State {
  const text = offset[TABLES]
  if (typeof text !== 'string') return IDLE
  const readKey = (name: string): RowKey | null => {
    const key = offset[name]
    return typeof key === 'string' ? (JSON.parse(key) as RowKey) : null
  }
  const tables = (JSON.parse(text) as Readonly<Record<string, string | null>>[]).map((entry) => ({
    name: entry[`${TABLES}_id`] ?? '',
    filter: entry[`${TABLES}_additional_condition`] || null,
    surrogateKey: entry[`${TABLES}_surrogate_key`] || null,
    signal: entry[`${TABLES}_correlation_id`] ?? null,
    ...(entry[`${TABLES}_mark`] && { mark: String(entry[`${TABLES}_mark`]) }),
  }))
  if (tables.length === 0) return IDLE
  const order = typeof offset[ORDER] === 'string' ? { order: offset[ORDER] } : {}
  return { tables, after: readKey(AFTER), until: readKey(UNTIL), ...order, isPaused: offset[PAUSED] === true }
}
