import { isRetriable } from '@millrace/base'
import {
  AFTER_GAP,
  asTransaction,
  inSnapshotOrder,
  type MarkedRow,
  MarkedRows,
  selectOverride,
  snapshotFilter,
  type SourceItem,
  writesTruncates,
} from '@millrace/cdc'
import type { SourceMap, SourceRecord } from '@millrace/connect'
import type { RereadBinlog } from '../binlog/committed.ts'
import { type BinlogPosition, isReached, toOffset } from '../binlog/position.ts'
import type { Items } from '../changes/change-reader.ts'
import { findSwaps } from '../changes/look-ahead.ts'
import type { SchemaChanges } from '../changes/schema-changes.ts'
import type { CommitInfo, SourceInfo } from '../changes/source-info.ts'
import type { Database } from '../server/connection.ts'
import { firstPosition, loggedEnd } from '../server/server-state.ts'
import type { Path } from '../statements/alter-table.ts'
import { type CapturedTable, capturedTable } from '../tables/captured-table.ts'
import { readTables, type CurrentTable } from '../tables/catalog.ts'
import { recordDrop, vanishedTables } from '../tables/included-tables.ts'
import { type BinlogCoordinates } from '../tables/schema-history.ts'
import type { TableVersions } from '../tables/versions.ts'
import { markIfKeyless, type RowsDeps, tableRows } from './table-rows.ts'
import { tableStatements } from './table-statements.ts'
import { openView } from './view.ts'

export interface SnapshotDeps extends RowsDeps {
  readonly source: SourceInfo
  /** Builds the schema change records. Null unless `include.schema.changes` is enabled. */
  readonly schemaChanges: SchemaChanges | null
  readonly versions: TableVersions
  readonly partition: SourceMap
  readonly rereadBinlog: RereadBinlog
  readonly includes: (path: Path) => boolean
  /**
   * The start position of an earlier, interrupted snapshot, from which streaming must begin. Null if there was none.
   */
  readonly since: BinlogPosition | null
  /** Whether the topics have missed changes, and so may still contain deleted rows. */
  readonly hasGap: boolean
}

type Truncation = Omit<MarkedRow<CapturedTable>, 'row'> & { readonly row: null }

const SECOND = 1_000_000

/**
 * Reads all rows as of one binlog position. The tables are locked only until the position is known and a transaction
 * has its consistent read view; then writes continue.
 */
export class Snapshot {
  /** Where streaming starts; null until the snapshot has begun. */
  position: BinlogPosition | null = null
  /** Whether changes are missing, before this snapshot or since an interrupted one. */
  hasGap: boolean
  /** The position in the binlog at which the snapshot sees the rows. */
  private seen!: BinlogPosition
  private readonly deps: SnapshotDeps
  private readonly commitInfo: CommitInfo = { micros: Date.now() * 1000, gtid: null, thread: null, query: null }
  /** The offset that the snapshot rows carry. It marks the snapshot as incomplete. */
  private offset: SourceMap = {}
  private readonly marked = new MarkedRows<CapturedTable>()
  /** For each table, where the binlog ended when the snapshot finished reading that table. */
  private readonly ends = new Map<string, BinlogCoordinates>()
  /** The tables that were read without locks, so that XA transactions on them may have been prepared unnoticed. */
  private unlocked: readonly string[] = []

  constructor(deps: SnapshotDeps) {
    this.deps = deps
    this.hasGap = deps.hasGap
  }

  /** Runs the snapshot. If `withRows` is false, it only stores the table structures. */
  async *read({ withRows }: { readonly withRows: boolean }): Items {
    const { context, events, versions, states, partition } = this.deps
    context.status(`waiting for the snapshot locks${states.status}`)
    await using view = await openView(this.deps, {
      tables: (database) => this.includedTables(database),
      isLocked: true,
    })
    const { database, tables } = view
    this.seen = view.position
    const position = await this.start(this.deps.catalog)
    this.position = position
    this.hasGap ||= this.deps.since !== null && position !== this.deps.since
    if (position === this.seen) versions.skipStatements()
    const vanished = vanishedTables(this.deps, tables)
    versions.endAt(this.seen)
    for (const path of vanished) {
      if (position === this.seen && this.deps.includes(path)) recordDrop(this.deps, path, this.seen)
      else if (states.isReading(path.join('.'))) states.forgetRead(path.join('.'))
    }
    const sourceOffset = toOffset(position, { serverId: 0, seconds: Math.floor(this.commitInfo.micros / SECOND) })
    this.offset = { ...sourceOffset, snapshot: 'INITIAL', ...(this.hasGap && { [AFTER_GAP]: true }) }
    // Streaming trusts the schema history, so check the protected columns even if no rows are read.
    for (const { path, shape } of tables) events.protectedColumns.check({ path, columns: shape.columns })
    for (const { path, shape } of tables) versions.add(path, shape, this.seen)
    const read = withRows ? tables.filter(snapshotFilter(context.config, events)) : []
    const names = read.map(({ path }) => path.join('.'))
    for (const name of names) states.beginRead(name)
    // Store the position and table structures before any rows, because the next snapshot needs them after a crash.
    yield [...versions.changes(), { sourcePartition: partition, sourceOffset: this.offset, endsTransaction: true }]
    if (this.deps.schemaChanges !== null)
      yield asTransaction(await this.statements(database, tables, this.deps.schemaChanges))
    if (this.hasGap) yield* this.truncations(tables, new Set(read))
    // The topics may have rows of the earlier snapshot, and streaming will repeat the rows that were written since.
    if (position !== this.seen) for (const table of read) markIfKeyless(table, this.deps)
    if (view.lacksPrepared && position === this.seen) for (const name of names) states.mark(name, 'prepared')
    if (!view.hasLock) this.unlocked = names
    if (withRows) yield* this.tables(database, read)
    if (context.config['snapshot.mode'] === 'initial_only') await this.failIfTablesMissed()
    for (const name of names) states.finishRead(name)
    yield [{ sourcePartition: partition, sourceOffset, endsTransaction: true }]
    context.log.info({ tables: tables.length, rows: this.marked.count, position: sourceOffset }, 'snapshot done')
  }

  /** Warns if an XA transaction was prepared before the snapshot's position, and has committed after it. */
  onUnknownCommit(streamStart: BinlogPosition): void {
    if (streamStart !== this.seen) return
    for (const name of this.unlocked) this.deps.states.mark(name, 'prepared')
  }

  /**
   * Whether the statement ran after the snapshot started, but before the snapshot finished reading this table. If such
   * a statement replaced the table, the snapshot may have missed rows.
   */
  hasMissed(path: Path, statement: BinlogCoordinates): boolean {
    const end = this.ends.get(path.join('.'))
    return end !== undefined && isReached(statement, end) && !isReached(statement, this.seen)
  }

  /**
   * Throws if a table was replaced during the snapshot. Needed when no streaming follows, because nothing else would
   * detect the missing rows.
   */
  private async failIfTablesMissed(): Promise<void> {
    const { catalog, context, rereadBinlog } = this.deps
    const { runsComment, hasLowercaseNames } = catalog
    const range = { from: this.seen, to: await loggedEnd(catalog) }
    const missed = new Set<string>()
    try {
      for await (const [path, coordinates] of findSwaps(range, { rereadBinlog, runsComment, hasLowercaseNames }))
        if (this.hasMissed(path, coordinates)) missed.add(path.join('.'))
    } catch (error) {
      if (isRetriable(error)) throw error
      const reason = (error as Error).message
      context.log.warn(
        { reason },
        'the binlog cannot be read: a table that was replaced during the snapshot may lack rows',
      )
    }
    if (missed.size === 0) return
    throw new Error(
      `The snapshot may lack rows of tables that were replaced while it ran: ${[...missed].join(', ')}. Restart the task, so that it takes the snapshot again.`,
    )
  }

  private async statements(
    database: Database,
    tables: readonly CurrentTable[],
    schemaChanges: SchemaChanges,
  ): Promise<readonly SourceItem[]> {
    const { source, partition } = this.deps
    const { file, pos } = this.seen
    const position = { sourcePartition: partition, sourceOffset: this.offset }
    return (await tableStatements(database, tables)).map((change) => {
      const path: Path = change.table?.path ?? [change.database, '']
      const at = { path, snapshot: 'true', serverId: 0, file, pos, row: 0 }
      return schemaChanges.record(change, source.at(this.commitInfo, at), position)
    })
  }

  /**
   * Returns the position where streaming starts. If an earlier snapshot was interrupted, this is the position of that
   * earlier snapshot. Some of the rows that it emitted may have been deleted since, and streaming must not miss those
   * deletes.
   */
  private async start(database: Database): Promise<BinlogPosition> {
    const { since, context } = this.deps
    if (since === null || !isReached(since, this.seen)) return this.seen
    if (isReached(await firstPosition(database), since.prepared?.[0] ?? since)) return since
    context.log.warn({ since }, 'the server no longer has the changes since the last snapshot, including deletes')
    return this.seen
  }

  private async includedTables(database: Database): Promise<readonly CurrentTable[]> {
    const { context, includes } = this.deps
    const tables = (await readTables(database)).filter(({ path }) => includes(path))
    return inSnapshotOrder(tables, context.config)
  }

  /**
   * Empties the topics of the tables that the snapshot reads completely, and warns about the others. All truncate
   * events precede all rows, because a sink's foreign keys may cascade them. They are in reverse order, because
   * `table.include.list` usually names parents first.
   */
  private *truncations(
    tables: readonly CurrentTable[],
    read: ReadonlySet<CurrentTable>,
  ): Generator<readonly SourceItem[]> {
    const { context, events, states } = this.deps
    const { config, properties } = context
    for (const table of tables.toReversed()) {
      const { path, shape } = table
      if (events.signals.has(path)) continue
      if (!read.has(table) || selectOverride(properties, path) !== null) states.mark(path.join('.'), 'missed')
      else {
        // A truncate event ends this mark. By default, only a table without a key gets one.
        if (!writesTruncates(config)) states.mark(path.join('.'), 'gap')
        const captured = capturedTable(path, shape, { config, events })
        yield asTransaction(this.records({ table: captured, row: null, mark: 'true' }))
      }
    }
  }

  private async *tables(database: Database, tables: readonly CurrentTable[]): Items {
    const { context, states } = this.deps
    for (const [at, { path }] of tables.entries()) {
      context.status(`reading ${path.join('.')}, table ${at + 1} of ${tables.length} of the snapshot${states.status}`)
      for await (const rows of tableRows(database, path, this.deps))
        yield asTransaction(rows.flatMap(({ table, row }) => this.records(this.marked.next(table, row))))
      this.ends.set(path.join('.'), await loggedEnd(database))
    }
    yield asTransaction(this.records(this.marked.end()))
  }

  private records(row: MarkedRow<CapturedTable> | Truncation | null): readonly SourceRecord[] {
    if (row === null) return []
    const { events, partition, source } = this.deps
    const { file, pos } = this.seen
    const position = { sourcePartition: partition, sourceOffset: this.offset }
    const { path } = row.table
    const coordinates = { path, snapshot: row.mark, serverId: 0, file, pos, row: 0 }
    const operation = row.row === null ? 't' : 'r'
    const change = { operation, before: null, after: row.row, previousOffset: position.sourceOffset } as const
    const whole = { ...change, ...position, source: source.at(this.commitInfo, coordinates) }
    return events.attempt(position, () => row.table.events.records(whole)) ?? []
  }
}
