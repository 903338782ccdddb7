import { isRetriable } from '@millrace/base'
import { type ClosedWindow, IncrementalSnapshot, snapshotFilter } from '@millrace/cdc'
import type { Logger, SourceMap } from '@millrace/connect'
import { isReached } from '../binlog/position.ts'
import type { Database } from '../server/connection.ts'
import { loggedEnd } from '../server/server-state.ts'
import { seesAllLogged } from '../server/visibility.ts'
import { LOCK_SECONDS, MySqlChunks } from '../snapshot/chunk-source.ts'
import type { RowsDeps } from '../snapshot/table-rows.ts'
import type { Path } from '../statements/alter-table.ts'
import { lockMetadata } from '../tables/catalog.ts'
import { parsePath, type BinlogCoordinates, toCoordinates } from '../tables/schema-history.ts'

export interface RereadsDeps extends RowsDeps {
  readonly includes: (path: Path) => boolean
}

/** The offset field with the remaining tables and the last key that was written. */
const FIELD = 'replaced_tables'
/**
 * The delay before the first chunk is read. It leaves time for the migration tool's last statements, and for any writes
 * that were blocked during the table swap.
 */
const DELAY_MS = 500
const RETRY_MS = 3_000
const STATUS_MS = 1_000

/** Extracts the fields that belong to `Rereads` from an offset. */
export function rereadFields(offset: SourceMap): SourceMap {
  return typeof offset[FIELD] === 'string' ? { [FIELD]: offset[FIELD] } : {}
}

/** Restores the state of the unfinished rereads from an offset. */
export function rereadsAt(offset: SourceMap, log: Logger): IncrementalSnapshot {
  return new IncrementalSnapshot(JSON.parse(String(offset[FIELD] ?? '{}')) as SourceMap, log)
}

/**
 * Rereads replaced tables in chunks while streaming continues. This is an incremental snapshot whose watermarks are
 * binlog positions rather than signals.
 *
 * A chunk reflects all changes streamed so far. Its high watermark is the end of the binlog just after the chunk was
 * read. The chunk is held back until streaming reaches that watermark. Rows that change in the meantime are dropped
 * from the chunk.
 */
export class Rereads {
  /** The underlying incremental snapshot. The caller must notify it of changed rows and altered tables. */
  readonly snapshot: IncrementalSnapshot
  private readonly deps: RereadsDeps
  private reader: { readonly database: Database; readonly chunks: MySqlChunks } | null = null
  /**
   * The binlog position that streaming must reach before `step` can proceed. If null, `step` sets it to the current end
   * of the binlog.
   */
  private awaited: BinlogCoordinates | null = null
  /**
   * When the next step is due, on the clock of `performance.now()`. Null while the step is waiting for streaming to
   * advance.
   */
  private dueMs: number | null = 0
  private problem: string | null = null
  private written = { table: '', rows: 0 }
  private shown = { status: '', atMs: 0 }
  private cached: { readonly of: SourceMap | null; readonly fields: SourceMap } = { of: null, fields: {} }

  constructor(deps: RereadsDeps, offset: SourceMap) {
    const { context, events, states, includes } = deps
    this.deps = deps
    this.snapshot = rereadsAt(offset, context.log)
    const isChosen = snapshotFilter(context.config, events)
    // The offset decides what is read, because the table states are stored before it and may be ahead.
    for (const name of this.snapshot.tables) {
      const [path, state] = [parsePath(name), states.of(name)]
      if (state.kind === 'not-whole' && includes(path) && state.reasons.includes('altered')) this.request(path)
      if (includes(path)) states.beginRead(name)
      if (!includes(path) || !isChosen({ path })) this.cancel(path)
    }
    for (const name of states.reading) {
      if (!includes(parsePath(name))) states.forgetRead(name)
      else if (!this.snapshot.tables.includes(name)) states.abandonRead(name)
    }
  }

  /** The current offset fields. */
  get progress(): SourceMap {
    const of = this.snapshot.progress
    if (this.cached.of !== of) this.cached = { of, fields: this.snapshot.table === null ? {} : toOffsetFields(of) }
    return this.cached.fields
  }

  /** How long the next step can wait if no changes arrive; null for no limit. */
  get waitMs(): number | null {
    return this.snapshot.table === null || this.dueMs === null ? null : Math.max(0, this.dueMs - performance.now())
  }

  /** Whether the status should be updated. A change of the row count alone is reported only periodically. */
  get hasNewStatus(): boolean {
    const { status, shown } = this
    const isCounting = this.snapshot.table !== null && this.problem === null
    return status !== shown.status && (!isCounting || performance.now() - shown.atMs >= STATUS_MS)
  }

  /** Returns the progress text for the task status. Empty if nothing is left to read. */
  takeStatus(): string {
    this.shown = { status: this.status, atMs: performance.now() }
    return this.shown.status
  }

  private get status(): string {
    const { table } = this.snapshot
    if (table === null) return ''
    const rows = this.written.table === table ? this.written.rows : 0
    const problem = this.problem === null ? '' : `, waiting because ${this.problem}`
    return `; reading ${table} again (${rows} rows in this run)${problem}`
  }

  has(path: Path): boolean {
    return this.snapshot.tables.includes(path.join('.'))
  }

  /** Schedules a full reread of a table, which starts once streaming has passed the current end of the binlog. */
  request(path: Path): void {
    const name = path.join('.')
    this.cancel(path)
    this.deps.states.beginRead(name)
    this.snapshot.enqueue({ name, filter: null, surrogateKey: null, signal: null })
    this.awaited = null
    this.dueMs ??= 0
    if (this.snapshot.table === name) this.dueMs = performance.now() + DELAY_MS
    this.deps.context.log.info({ table: name }, 'a table will be read again')
  }

  cancel(path: Path): void {
    const name = path.join('.')
    this.snapshot.cancel(name)
    if (this.written.table === name) this.written = { table: '', rows: 0 }
  }

  /**
   * Runs the next step if it is due, and returns any rows to emit. `position` is the streaming position, or null inside
   * a transaction.
   */
  async step(position: BinlogCoordinates | null): Promise<ClosedWindow | null> {
    if (this.snapshot.table === null) return this.rest()
    if ((this.waitMs ?? 0) > 0) return null
    this.dueMs = null
    this.awaited ??= await loggedEnd(this.deps.catalog)
    if (position === null || !isReached(this.awaited, position)) return null
    const { table } = this.snapshot
    const closed = this.snapshot.closeWindow()
    this.dueMs = 0
    if (closed === null) await this.read()
    else this.written = { table, rows: closed.rows.length + (this.written.table === table ? this.written.rows : 0) }
    if (this.snapshot.table !== table) this.deps.states.finishRead(table, toCoordinates(position))
    return closed
  }

  private rest(): null {
    this.reader?.database.destroy()
    this.reader = null
    return null
  }

  /** Reads the next chunk. A failure is retried rather than skipped, because the topic would otherwise lack rows. */
  private async read(): Promise<void> {
    try {
      await this.readChunk()
      this.problem = null
    } catch (error) {
      if (isRetriable(error) || this.deps.context.signal.aborted) throw error
      const { message } = error as Error
      if (message !== this.problem)
        this.deps.context.log.warn({ table: this.snapshot.table, reason: message }, 'a reread will be retried')
      this.problem = message
      this.dueMs = performance.now() + RETRY_MS
      this.rest()
    }
  }

  private async readChunk(): Promise<void> {
    const { request } = this.snapshot
    if (request === null) return
    const { database, chunks } = (this.reader ??= await this.connect())
    if (!(await seesAllLogged(database, this.deps.context)))
      throw new Error('a transaction in the binlog is not committed yet, for example a prepared XA transaction')
    // Skip a table that no longer exists. If it is recreated, the binlog will show that.
    const chunk = (await lockMetadata(database, parsePath(request.table.name))) ? await chunks.readChunk(request) : null
    if (chunk === null) return this.snapshot.skip()
    this.awaited = await loggedEnd(database)
    this.snapshot.openWindow(chunk)
  }

  private async connect(): Promise<NonNullable<Rereads['reader']>> {
    const { context, events, connect } = this.deps
    const database = await connect()
    await database.run(`SET lock_wait_timeout = ${LOCK_SECONDS}, autocommit = 1`)
    return { database, chunks: new MySqlChunks({ context, events, database, withOverrides: true }) }
  }
}

/** Serializes the progress of a reread into offset fields. */
export function toOffsetFields(progress: SourceMap): SourceMap {
  return { [FIELD]: JSON.stringify(progress) }
}
