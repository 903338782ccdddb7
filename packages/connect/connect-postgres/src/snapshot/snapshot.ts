import {
  asTransaction,
  type Change,
  type ChangeEvents,
  inSnapshotOrder,
  type MarkedRow,
  MarkedRows,
  selectOverride,
  snapshotFilter,
  type SourceItem,
  type TableEvents,
  type TableStates,
  writesTruncates,
} from '@millrace/cdc'
import type { Logger, Properties, SourceMap, SourceRecord } from '@millrace/connect'
import { type Client, escapeIdentifier } from 'pg'
import { type CommitInfo, toCommitInfo, SourceInfo } from '../changes/source-info.ts'
import type { PostgresConfig } from '../config.ts'
import type { Publications } from '../publications/own-publications.ts'
import { toOffset, type Position } from '../replication/position.ts'
import { RowReader } from '../replication/rows.ts'
import { closeClient, connect, type ConnectContext } from '../server/connection.ts'
import { type Chunk, CopyReader } from '../server/copy-reader.ts'
import { isMissing, LostConnection } from '../server/errors.ts'
import { isLocked, SHORT_LOCKS } from '../server/locks.ts'
import { type LoggedColumn, readableTable } from '../tables/catalog.ts'
import { ForeignKeys } from '../tables/foreign-keys.ts'
import {
  whereClause,
  describeTable,
  hasName,
  isOfOtherTable,
  leafPartitionsSql,
  qualifiedName,
  type PublishedTable,
  publishedTables,
  fromClause,
} from '../tables/published-tables.ts'

interface CommonDeps {
  readonly config: PostgresConfig
  readonly properties: Properties
  readonly signal: AbortSignal
  readonly events: ChangeEvents
  readonly states: TableStates
  readonly partition: SourceMap
  /** Where streaming starts after the snapshot. */
  readonly position: Position
  /** A dedicated connection for the snapshot. */
  readonly sql: Client
  /** A connection outside the snapshot, which sees the current state of the database. */
  readonly present: Client
  readonly bufferBytes: number
  readonly log: Logger
  /** The offset of all records but the last. */
  readonly offset: SourceMap
  /**
   * The OIDs of the tables that get a truncate event, because their topics may have rows of earlier tables with the
   * same names.
   */
  readonly truncated: readonly number[]
  /** The OIDs of the tables whose topics may already have some of their rows. */
  readonly repeated: readonly number[]
  /** An SQL condition that limits the rows to read. It also applies to a select override. */
  readonly condition?: string
}

interface AllTables {
  readonly includes: (path: readonly [string, string]) => boolean
  readonly publications: Publications
  readonly later?: undefined
}

interface AddedTable {
  /** The single table to read, which was added after streaming began. */
  readonly later: PublishedTable
}

export type SnapshotDeps = CommonDeps & (AllTables | AddedTable)

interface OpenTable {
  readonly path: readonly [string, string]
  readonly events: TableEvents
  readonly rows: RowReader
  readonly copy: CopyReader
  /** A separate connection that reads the rows, or null if the snapshot's connection does. */
  readonly own: Client | null
}

/** Reads all rows as of one point in time, table by table. `bufferBytes` limits its memory. */
export class Snapshot {
  /** Whether all rows have been returned. */
  isComplete = false
  /** Where streaming starts. */
  readonly position: Position
  private activity = 'starting the snapshot'
  private readonly deps: SnapshotDeps
  private readonly info: SourceInfo
  private readonly commitInfo: CommitInfo
  private tables: PublishedTable[] | null = null
  private table: OpenTable | null = null
  /** The names of the tables of which all rows are read. */
  private whole: readonly string[] = []
  private readonly marked = new MarkedRows<OpenTable>()

  constructor(deps: SnapshotDeps) {
    const { config, position } = deps
    this.deps = deps
    this.position = position
    this.info = new SourceInfo(config['topic.prefix'], config['database.dbname'])
    this.commitInfo = toCommitInfo(position.timeMicros, position.transaction)
  }

  /** The offset of all records but the last. */
  get offset(): SourceMap {
    return this.deps.offset
  }

  get rowCount(): number {
    return this.marked.count
  }

  /** The task's status text, which names the table being read and those that are not whole. */
  get status(): string {
    return this.activity + this.deps.states.status
  }

  /**
   * Returns the next records, an empty array if none arrive within `timeoutMs`, or null at the end. The final records
   * carry the position where streaming starts.
   */
  async next(timeoutMs: number): Promise<readonly SourceItem[] | null> {
    if (this.isComplete) return null
    this.tables ??= this.beginReads(await this.selectTables())
    if (this.table === null) {
      const next = this.tables.shift()
      if (next === undefined) return this.complete()
      this.table = await this.open(next)
      if (this.table === null) return this.unlock()
      const isDoubled = this.doublesRows(next, this.table)
      if (isDoubled && !writesTruncates(this.deps.config)) this.deps.states.mark(next.path.join('.'), 'doubled')
      if (isDoubled || this.deps.truncated.includes(next.id)) return this.truncation(this.table)
    }
    const { table } = this
    const chunks = await this.readChunks(table, timeoutMs)
    if (chunks !== null) return asTransaction(chunks.flatMap((chunk) => this.rows(table, chunk)))
    this.table = null
    await closeClient(table.own)
    return this.unlock()
  }

  /** Whether the read adds rows that the topic already has. Without a key, a record does not replace an earlier one. */
  private doublesRows({ id, path }: PublishedTable, { events }: OpenTable): boolean {
    return events.keyColumns.length === 0 && this.deps.repeated.includes(id) && this.whole.includes(path.join('.'))
  }

  private async readChunks({ copy, path }: OpenTable, timeoutMs: number): Promise<readonly Chunk[] | null> {
    try {
      return await copy.next(timeoutMs)
    } catch (error) {
      const isOwnStatement = selectOverride(this.deps.properties, path) === null
      if (!isOwnStatement || !(isMissing(error) || isOfOtherTable(error))) throw error
      throw new LostConnection(`The schema of ${path.join('.')} was renamed before its rows were read.`, {
        cause: error,
      })
    }
  }

  /** Releases the lock on the table that was just read, so that migrations can proceed. */
  private async unlock(): Promise<readonly SourceItem[]> {
    await this.deps.sql.query('ROLLBACK TO SAVEPOINT one_table')
    return []
  }

  async close(): Promise<void> {
    this.table?.copy.interrupt()
    await Promise.all([closeClient(this.table?.own ?? null), closeClient(this.deps.sql)])
  }

  private rows(table: OpenTable, { bytes, start, ends }: Chunk): readonly SourceItem[] {
    const items: SourceItem[] = []
    let from = start
    for (const end of ends) {
      const row = this.attempt(() => table.rows.readCopyLine(bytes, from, end))
      from = end
      if (row !== undefined) for (const record of this.toRecords(this.marked.next(table, row))) items.push(record)
    }
    return items
  }

  /** Emits a truncate event, because the topic may have rows of an earlier table with the same name. */
  private truncation(table: OpenTable): readonly SourceItem[] {
    return asTransaction(this.records(table, { operation: 't', after: null, snapshot: 'true' }))
  }

  private async complete(): Promise<readonly SourceItem[]> {
    this.isComplete = true
    await this.deps.sql.query('COMMIT')
    for (const table of this.whole) this.deps.states.forgetRead(table)
    const sourceOffset = toOffset(this.deps.position)
    const last = this.toRecords(this.marked.end()).map((record) => ({ ...record, sourceOffset }))
    return asTransaction(last.length > 0 ? last : [{ sourcePartition: this.deps.partition, sourceOffset }])
  }

  private attempt<Result>(convert: () => Result): Result | undefined {
    return this.deps.events.attempt({ sourcePartition: this.deps.partition, sourceOffset: this.deps.offset }, convert)
  }

  private beginReads(tables: PublishedTable[]): PublishedTable[] {
    const { condition, properties, states } = this.deps
    const whole = tables.filter(({ path }) => condition === undefined && selectOverride(properties, path) === null)
    this.whole = whole.map(({ path }) => path.join('.'))
    for (const table of this.whole) states.beginRead(table)
    return tables
  }

  private async selectTables(): Promise<PublishedTable[]> {
    const { deps } = this
    if (deps.later !== undefined) return [deps.later]
    const { config, events, includes, publications, sql } = deps
    const included = (await publishedTables(sql, publications)).filter(({ path }) => includes(path))
    const tables = inSnapshotOrder(included.filter(snapshotFilter(config, events)), config)
    if (deps.truncated.length === 0 || !writesTruncates(config)) return [...tables]
    return (await ForeignKeys.read(sql)).parentsFirst(tables, ({ id }) => id)
  }

  /**
   * Locks a table and starts reading it. The table may have changed since the snapshot was taken. Returns null if the
   * table is skipped or will be retried.
   */
  private async open(chosen: PublishedTable): Promise<OpenTable | null> {
    const { config, events, sql, present, bufferBytes, log } = this.deps
    const published = await this.lockTable(chosen)
    if (published === null) {
      log.warn({ table: chosen.path.join('.') }, 'the snapshot skips a table that was dropped since it began')
      return null
    }
    // A custom SELECT uses the table's old name, so after a rename it would read the wrong table or fail.
    if (
      qualifiedName(published) !== qualifiedName(chosen) &&
      selectOverride(this.deps.properties, chosen.path) !== null
    ) {
      log.warn(
        { table: chosen.path.join('.') },
        'the snapshot skips a table with a custom SELECT that was renamed since it began',
      )
      return null
    }
    // Emit the rows under the table's name at the time of the snapshot. If it was renamed since, the new topic gets the
    // rows when streaming reaches the rename.
    const { path } = chosen
    this.activity = `snapshot: reading ${path.join('.')} after ${this.marked.count} rows`
    const described = await describeTable(present, chosen)
    const table = await readableTable(present, { config, events }, described)
    const own = events.table(table)
    // If the table was rewritten after the snapshot began, the snapshot cannot see its rows, so read the current rows
    // instead. Streaming later replays the changes made since the snapshot.
    const isRewritten = await this.isRewritten(published)
    const reading = isRewritten ? await currentReader(this.deps, published) : null
    if (isRewritten && reading === null) {
      this.tables?.unshift(chosen)
      return null
    }
    const copy = new CopyReader(this.statement(published, described.columns), bufferBytes)
    ;(reading ?? sql).query(copy)
    return { path, events: own, rows: new RowReader(table, own, ''), copy, own: reading }
  }

  private async isRewritten(table: PublishedTable): Promise<boolean> {
    const { later, present, sql } = this.deps
    const [seen, current] = [await readFileNodes(sql, table), await readFileNodes(present, table)]
    // An added table stays locked between attempts, so a second connection would wait forever behind a migration. A
    // partition that was attached meanwhile is therefore left to the next search.
    const files = new Set(current)
    return seen.some((file) => !files.has(file)) || (later === undefined && seen.length !== files.size)
  }

  /** Locks a table against DDL while it is read. Returns it with its current name, or null if it was dropped. */
  private async lockTable(chosen: PublishedTable): Promise<PublishedTable | null> {
    const { sql, present } = this.deps
    await sql.query('SAVEPOINT one_table')
    for (;;) {
      const { rows } = await present.query<{ schema: string; name: string }>(
        'SELECT nspname AS schema, relname AS name FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace WHERE pg_class.oid = $1',
        [chosen.id],
      )
      const [row] = rows
      if (row === undefined) return null
      const table: PublishedTable = { ...chosen, path: [row.schema, row.name] }
      try {
        await sql.query(`LOCK TABLE ${fromClause(table)} IN ACCESS SHARE MODE`)
        if (await hasName(present, table)) return table
      } catch (error) {
        if (!isMissing(error)) throw error
      }
      // The table was renamed or dropped in the meantime.
      await sql.query('ROLLBACK TO SAVEPOINT one_table')
    }
  }

  private statement(published: PublishedTable, columns: readonly LoggedColumn[]): string {
    const { path } = published
    const names = columns.map(({ name }) => escapeIdentifier(name)).join(', ')
    const { properties, condition = 'true' } = this.deps
    const override = selectOverride(properties, path)
    const where = override === null ? `(${whereClause(published)}) AND (${condition})` : condition
    return `COPY (SELECT ${names} FROM ${override ?? fromClause(published)} WHERE ${where}) TO STDOUT`
  }

  private toRecords(marked: MarkedRow<OpenTable> | null): readonly SourceRecord[] {
    if (marked === null) return []
    const { table, row, mark } = marked
    return this.attempt(() => this.records(table, { operation: 'r', after: row, snapshot: mark })) ?? []
  }

  private records(
    { path, events }: OpenTable,
    { operation, after, snapshot }: Pick<Change, 'operation' | 'after'> & { readonly snapshot: string },
  ): readonly SourceRecord[] {
    const { info, commitInfo, deps } = this
    const { offset } = deps
    const source = info.at(commitInfo, { path, committed: null, lsn: deps.position.committed, snapshot })
    const offsets = { sourcePartition: deps.partition, sourceOffset: offset, previousOffset: offset }
    return events.records({ operation, before: null, after, source, ...offsets })
  }
}

/**
 * Makes a query fail if row-level security would hide rows, as pg_dump does. The snapshot needs all rows, because the
 * WAL has changes for all of them.
 */
export const ALL_ROWS = 'SET row_security = off'

/** Begins a transaction that imports an exported snapshot. */
export function beginWith(snapshot: string): string {
  return `BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; SET TRANSACTION SNAPSHOT '${snapshot}'; ${ALL_ROWS}`
}

/**
 * Opens a second connection, which sees a table's current state. Returns null if a migration is queued behind the
 * snapshot's lock on the table. Waiting would deadlock: the new connection would queue behind the migration, and the
 * snapshot would keep its lock meanwhile.
 */
async function currentReader(owner: ConnectContext, table: PublishedTable): Promise<Client | null> {
  const reader = await connect(owner, 'sql')
  try {
    await reader.query(`${ALL_ROWS}; BEGIN; ${SHORT_LOCKS}; LOCK TABLE ${fromClause(table)} IN ACCESS SHARE MODE`)
    return reader
  } catch (error) {
    await closeClient(reader)
    if (isLocked(error) || isMissing(error)) return null
    throw error
  }
}

/**
 * Returns the file nodes of a table and its partitions, as this connection sees them. They change when the table is
 * rewritten.
 */
async function readFileNodes(sql: Client, { id }: PublishedTable): Promise<readonly string[]> {
  const { rows } = await sql.query<{ files: string | null }>(
    `SELECT string_agg(oid || ':' || relfilenode, ' ' ORDER BY oid) AS files FROM pg_class
     WHERE oid = $1 OR oid IN (${leafPartitionsSql('$1::oid')})`,
    [id],
  )
  return rows[0]?.files?.split(' ') ?? []
}
