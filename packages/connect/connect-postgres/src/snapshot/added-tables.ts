import { hasElapsed, inSnapshotOrder, selectOverride, type SourceItem, writesTruncates, wantsRows } from '@millrace/cdc'
import { type Client, DatabaseError } from 'pg'
import type { Placement } from '../publications/own-publications.ts'
import { toOffset } from '../replication/position.ts'
import { closeClient } from '../server/connection.ts'
import { batchBytes } from '../server/copy-reader.ts'
import { isMissing } from '../server/errors.ts'
import { SHORT_LOCK_MS, unlessLocked } from '../server/locks.ts'
import { countColumns, currentNames } from '../tables/column-names.ts'
import { StaleTableName } from '../tables/table-ddl.ts'
import { listPartitions } from '../tables/current-tables.ts'
import { ForeignKeys } from '../tables/foreign-keys.ts'
import { addIdentities } from '../tables/identity-autoset.ts'
import { type PublishedTable, publishedTables, fromClause } from '../tables/published-tables.ts'
import { tableKey } from '../tables/table-names.ts'
import { type NamedTable, TopicTables } from '../tables/topic-tables.ts'
import { Snapshot } from './snapshot.ts'
import { type CatalogState, type SearchDeps, TableSearch, type UnreadTable } from './table-search.ts'
import { markLog, snapshotTable, type TableSnapshot } from './table-snapshot.ts'

export interface AddedTablesDeps extends SearchDeps {
  /** The OIDs of the tables that the preceding snapshot has read and the publication's comment still lists. */
  readonly newTables: readonly number[]
}

/** A table whose snapshot has been opened. */
interface OpenTable extends TableSnapshot {
  readonly table: PublishedTable & NamedTable
  readonly isPartial: boolean
  /** The number of columns in the snapshot, including dropped ones. */
  readonly columnCount: number
  /** The reader for the table's rows. Null until streaming has reached the snapshot's LSN. */
  rows: Snapshot | null
}

/** The rows that a snapshot reads. */
interface Selection {
  readonly condition?: string
  readonly truncated: readonly number[]
  readonly repeated: readonly number[]
  /** The serialized `TopicTables` to store in the last row's offset. */
  readonly tablesAfter: string
}

/** A table that cannot be read for now. */
interface Delay {
  readonly table: string
  /** How many attempts have found the table locked. */
  readonly attempts: number
  readonly notBeforeMs: number
  /** PostgreSQL's error message, or null if the table was merely locked. */
  readonly reason: string | null
}

const INTERVAL_MS = 1_000
const LOCKED_MS = 5_000
const REJECTED_MS = 10_000
const MAX_LOCK_MS = 2_000
/**
 * After a search for new tables, the connector pauses this many times as long as the search took. This bounds the load
 * on the database, however many tables it has.
 */
const PAUSE_PER_SEARCH = 50
/**
 * The maximum pause between searches. Without it, a search that was slow because the worker stalled would cause a very
 * long pause.
 */
const MAX_PAUSE_MS = 30_000
const WAIT_MS = 1_000
/**
 * The SQLSTATE codes with which PostgreSQL rejects a table: privilege and name errors, exceeded limits (such as on
 * slots), and operations unsupported on a standby.
 */
const REJECTED = /^(42|3F|53[34]|25006|55000)/

/**
 * Takes a snapshot of each table that is created, gains a key or replaces another table after the connector has
 * started. It also rereads the rows that `DeferredKeys` reports as possibly missing. These steps emit the rows at their
 * exact WAL position:
 *
 * 1. Search the catalog for tables to read, and note the WAL position.
 * 2. Stream up to that position, because the WAL may still have changes to earlier tables with the same names.
 * 3. For each table in turn, take a snapshot, stream up to the snapshot's LSN, and emit the rows.
 *
 * Unread tables are recorded in the offset or in the publication's comment, so they are read again after a crash.
 */
export class AddedTables {
  private readonly deps: AddedTablesDeps
  private readonly search: TableSearch
  /** The result of the last search, held until streaming reaches its WAL position. */
  private found: { readonly findings: CatalogState; readonly wanted: readonly Placement[] } | null = null
  private unread: UnreadTable[] = []
  /** The foreign keys at the time when `unread` was listed. */
  private foreignKeys = new ForeignKeys([])
  private open: OpenTable | null = null
  /**
   * Tables whose rows were emitted but may not be in the topics yet. A table counts as read once the committed offset
   * reaches the entry's `lsn`.
   */
  private unconfirmed: readonly { readonly id: number; readonly lsn: number }[]
  private nextSearchMs = 0
  private hasSearched = false
  private identityWarning = ''
  /** A signaling table that existed at startup. It may contain old signals, which were handled long ago. */
  private oldSignals: number | null = null
  /** The tables that cannot be read yet, by OID. */
  private readonly delays = new Map<number, Delay>()

  constructor(deps: AddedTablesDeps) {
    this.deps = deps
    this.search = new TableSearch(deps)
    this.unconfirmed = deps.newTables.map((id) => ({ id, lsn: deps.startPosition.committed }))
  }

  /**
   * Returns the next rows, or null if there are none and streaming can continue. `safe` is the LSN up to which all
   * changes are in the topics.
   */
  async next(safe: number): Promise<readonly SourceItem[] | null> {
    const { log } = this.deps
    if (this.open !== null) return log.isAtLimit ? this.nextRows(this.open) : null
    if (this.unconfirmed.length > 0) await this.noteSafe(safe)
    if (this.found === null && log.isBetweenTransactions && hasElapsed(this.nextSearchMs, MAX_PAUSE_MS))
      await this.find()
    if (this.found === null || !log.isAtLimit) return null
    const { findings, wanted } = this.found
    this.found = null
    await this.search.apply(findings)
    this.foreignKeys = await ForeignKeys.read(this.deps.sql)
    this.unread = this.inOrder(this.search.unread(findings, wanted).filter(({ table }) => this.isDue(table.id)))
    await this.openNext()
    return null
  }

  /** Whether streaming is about to stop for a search or a snapshot. */
  get isReading(): boolean {
    return this.open !== null || this.found !== null
  }

  /** The status text for locked, rejected and unpublished tables; empty if there are none. */
  get waiting(): string {
    const delays = [...this.delays.values()]
    const rejected = delays.map(({ table, reason }) =>
      reason === null ? '' : `; warning: ${table} cannot be read: ${reason}`,
    )
    const locked = delays.filter(({ reason }) => reason === null).map(({ table }) => table)
    const { unpublished } = this.search
    return (
      (unpublished.length === 0 ? '' : `; warning: not in the publication, and not read: ${unpublished.join(', ')}`) +
      rejected.join('') +
      this.identityWarning +
      (locked.length === 0 ? '' : `; waiting for the transactions that write to ${locked.join(', ')}`)
    )
  }

  async close(): Promise<void> {
    const { open } = this
    this.open = null
    await (open?.rows?.close() ?? closeClient(open?.reader ?? null))
  }

  private async find(): Promise<void> {
    const { context, publications, sql, log } = this.deps
    const begin = performance.now()
    if (publications.own !== null) this.identityWarning = await addIdentities(sql, context, publications.own)
    const findings = await this.search.find()
    const hasChanges = findings !== null && this.search.hasChanges(findings)
    const pauseMs = Math.min(PAUSE_PER_SEARCH * (performance.now() - begin), MAX_PAUSE_MS)
    this.nextSearchMs = Date.now() + Math.max(INTERVAL_MS, pauseMs)
    if (findings === null) return
    const wanted = await this.publishTables(findings)
    const due = this.search.unread(findings, wanted)
    if (!hasChanges) this.search.abandonReads(findings, due)
    const unread = due.map(({ table }) => table.id)
    const open = new Set([...unread, ...findings.misplaced.map(({ id }) => id)])
    for (const id of this.delays.keys()) if (!open.has(id)) this.delays.delete(id)
    if (!hasChanges && !unread.some((id) => this.isDue(id))) return
    this.found = { findings, wanted }
    log.stopAt(await markLog(sql))
  }

  /** Marks tables as read once the committed offset has passed their rows. */
  private async noteSafe(safe: number): Promise<void> {
    const { publications, sql } = this.deps
    const done = this.unconfirmed.filter(({ lsn }) => lsn <= safe).map(({ id }) => id)
    if (done.length === 0) return
    await publications.own?.markRead(sql, done)
    this.unconfirmed = this.unconfirmed.filter(({ id }) => !done.includes(id))
  }

  /** Publishes the tables that need no snapshot, and returns the others. */
  private async publishTables({ misplaced: all }: CatalogState): Promise<readonly Placement[]> {
    const { publications, sql } = this.deps
    const { own } = publications
    if (own === null) return []
    const isRead = ({ id, present, wanted }: Placement): boolean =>
      present === wanted && this.unconfirmed.some((pending) => pending.id === id)
    const misplaced = all.filter((table) => !isRead(table))
    const tables = misplaced.filter((table) => this.needsRows(table, own.names[0]))
    for (const table of misplaced)
      if (!tables.includes(table) && this.isDue(table.id)) await this.attempt(table, () => own.assign(sql, [table]))
    if (!this.hasSearched)
      this.oldSignals = tables.find((table) => this.isForSignals(table) && this.isOld(table))?.id ?? null
    this.hasSearched = true
    return tables
  }

  /**
   * Sorts the tables for reading. The signaling table comes last, because its signals can trigger snapshots of the
   * other tables.
   */
  private inOrder(unread: readonly UnreadTable[]): UnreadTable[] {
    const named = unread.map((entry) => ({ ...entry, path: entry.table.path }))
    return this.foreignKeys
      .parentsFirst(inSnapshotOrder(named, this.deps.context.config), ({ table }) => table.id)
      .toSorted((one, other) => Number(this.isForSignals(one)) - Number(this.isForSignals(other)))
  }

  /**
   * Whether a table needs a snapshot. A table that merely lost its key does not, because its rows are already in the
   * topic.
   */
  private needsRows(table: Placement, whole: string): boolean {
    const { context, log } = this.deps
    const { path, wanted, present, isUnread } = table
    if (wanted === null || (present === whole && !isUnread)) return false
    if (this.isForSignals(table)) return isUnread || present === null
    if (!this.isOld(table) || log.tables.topics.has(tableKey(path))) return true
    // The table already existed at startup, and perhaps was just added to the include list. Its rows count as initial
    // data, which the snapshot modes `no_data` and `never` do not read.
    return wantsRows(context.config)
  }

  /** Whether this is the first search and the table existed before the task started. */
  private isOld({ id, isUnread }: Placement): boolean {
    return !this.hasSearched && !isUnread && this.deps.log.tables.known.has(id)
  }

  private isForSignals({ path }: Pick<Placement, 'path'>): boolean {
    return this.deps.events.signals.has(path)
  }

  private isDue(id: number): boolean {
    return hasElapsed(this.delays.get(id)?.notBeforeMs ?? 0, REJECTED_MS)
  }

  /** Runs an action for a table. A dropped table is skipped, and a locked or rejected table is retried later. */
  private async attempt({ id, path }: UnreadTable['table'], action: () => Promise<boolean>): Promise<void> {
    const { log } = this.deps.context
    const table = path.join('.')
    const before = this.delays.get(id)
    try {
      if (await action()) return void this.delays.delete(id)
      const attempts = (before?.attempts ?? 0) + 1
      this.delays.set(id, { table, attempts, notBeforeMs: Date.now() + LOCKED_MS, reason: null })
      if (attempts === 1) log.info({ table }, 'a new table is locked, and will be read later')
      if (lockMs(attempts) === MAX_LOCK_MS)
        log.warn({ table, attempts }, 'a new table is not read yet, because it has open write transactions')
    } catch (error) {
      if (isMissing(error) || error instanceof StaleTableName) return
      if (!(error instanceof DatabaseError) || !REJECTED.test(error.code ?? '')) throw error
      const reason = error.message
      this.delays.set(id, { table, attempts: 0, notBeforeMs: Date.now() + REJECTED_MS, reason })
      if (before?.reason !== reason)
        log.warn({ table, reason }, 'a new table cannot be published or read, and is skipped until it can')
    }
  }

  /** Takes the snapshot of the next table that is not locked, and lets streaming advance to it. */
  private async openNext(): Promise<void> {
    while (this.open === null && this.unread.length > 0) {
      const next = this.unread.shift() as UnreadTable
      await this.attempt(next.table, () => this.take(next))
    }
    this.deps.log.stopAt(this.open?.lsn ?? Infinity)
  }

  /** Opens the snapshot of a table. Returns false if the table is locked. */
  private async take({ table, publish, isPartial = false }: UnreadTable): Promise<boolean> {
    const { context, publications, sql } = this.deps
    const { id, path } = table
    const wait = lockMs((this.delays.get(id)?.attempts ?? 0) + 1)
    const snapshot = await snapshotTable(sql, context, { table, publish, lockMs: wait })
    if (snapshot === null) return false
    const { reader, lsn } = snapshot
    try {
      if (this.isForSignals(table)) {
        await this.applySignals(reader, table)
        this.unconfirmed = [...this.unconfirmed, { id, lsn }]
        return true
      }
      // The published columns and rows can depend on options that the user set on the publication.
      const [published] = (await unlessLocked(sql, () => publishedTables(sql, publications, id))) ?? []
      if (published === undefined) return false
      this.open = {
        reader,
        lsn,
        table: { ...published, path, partitions: await listPartitions(reader, id) },
        isPartial,
        columnCount: countColumns((await currentNames(reader, [id]))[id] ?? ''),
        rows: null,
      }
      return true
    } finally {
      if (this.open === null) await closeClient(reader)
    }
  }

  private async nextRows(open: OpenTable): Promise<readonly SourceItem[]> {
    const { context, log, sql } = this.deps
    open.rows ??= this.createSnapshot(open, open.isPartial ? this.selectSuspects(open) : this.selectAll(open))
    const items = await open.rows.next(WAIT_MS)
    context.status(open.rows.status)
    if (items !== null) return items
    log.tables.deferred.clearSuspects(tableKey(open.table.path))
    if (!open.isPartial) {
      log.tables.topics.follow(open.table)
      if (open.rows.rowCount === 0) log.tables.files.setUnused(open.table.id)
      // Add 1, so that the table counts as read only when the committed offset has passed this LSN. The table's earlier
      // rows carry the same LSN, so reaching it does not prove that the last row is stored.
      this.unconfirmed = [...this.unconfirmed, { id: open.table.id, lsn: log.position.committed + 1 }]
    }
    log.noteTables()
    await this.close()
    await markLog(sql)
    await this.openNext()
    return []
  }

  private selectSuspects({ table }: OpenTable): Selection {
    const { deferred, topics } = this.deps.log.tables
    return {
      condition: deferred.suspectRows(tableKey(table.path)),
      truncated: [],
      repeated: [],
      tablesAfter: topics.text,
    }
  }

  private selectAll({ table, columnCount }: OpenTable): Selection {
    const { context, log, states } = this.deps
    const { topics } = log.tables
    const name = tableKey(table.path)
    log.tables.files.onRead(table.id, columnCount)
    const [hadRows, repeated] = [topics.has(name), topics.followed]
    topics.expectRows(table)
    if (topics.hasFormerRows(name) && !writesTruncates(context.config)) states.mark(table.path.join('.'), 'former')
    // A pending incremental snapshot chunk may have come from the table that was replaced.
    log.onTableAltered(table.path)
    // In a downstream database with the same foreign keys, the truncate event also deletes rows of dependent tables, so
    // reread those tables too. Skip tables with a custom SELECT, which may not return all rows.
    if (hadRows && writesTruncates(context.config))
      for (const path of this.foreignKeys.dependents(table.id))
        if (selectOverride(context.properties, path) === null) topics.release(tableKey(path))
    log.noteTables()
    const after = new TopicTables(topics.text)
    after.follow(table)
    // By default a new table gets no truncate event, which a sink cannot apply to a topic with several partitions.
    const isTruncated = writesTruncates(context.config) || topics.hasFormerRows(name)
    return { truncated: isTruncated ? [table.id] : [], repeated, tablesAfter: after.text }
  }

  private createSnapshot({ reader, table }: OpenTable, { tablesAfter, ...selection }: Selection): Snapshot {
    const { context, events, log, partition, sql, states } = this.deps
    const { config, properties } = context
    const position = { ...log.position, timeMicros: Date.now() * 1000 }
    return new Snapshot({
      config,
      properties,
      signal: context.signal,
      events,
      states,
      partition,
      position: { ...position, tables: tablesAfter },
      offset: toOffset(position),
      sql: reader,
      present: sql,
      bufferBytes: batchBytes(context),
      log: context.log,
      later: table,
      ...selection,
    })
  }

  /**
   * Handles the signals that were written before the signaling table was published. Later signals, and all watermarks,
   * arrive through the stream.
   */
  private async applySignals(reader: Client, table: UnreadTable['table']): Promise<void> {
    const { events, log } = this.deps
    const { transaction } = this.deps.startPosition
    const since = transaction === null ? 'false' : `age(xmin) <= age('${transaction}'::xid)`
    const { rows } = await reader.query<(string | null)[]>({
      text: `SELECT * FROM ${fromClause(table)} WHERE ${this.oldSignals === table.id ? since : 'true'}`,
      rowMode: 'array',
      types: { getTypeParser: () => String },
    })
    for (const row of rows) {
      const signal = events.signals.parseSignal('c', { before: null, after: Object.fromEntries(row.entries()) })
      if (signal !== null && !signal.type.startsWith('snapshot-window-')) await log.follow(signal)
    }
  }
}

/**
 * Returns the lock timeout for an attempt. A waiting lock request blocks new writers, so most attempts give up quickly.
 * Attempts 2, 4, 8 and so on wait longer, so that even a table that is never idle is locked eventually.
 */
function lockMs(attempt: number): number {
  const isPowerOfTwo = (attempt & (attempt - 1)) === 0
  return isPowerOfTwo ? Math.min(SHORT_LOCK_MS * attempt ** 3, MAX_LOCK_MS) : SHORT_LOCK_MS
}
