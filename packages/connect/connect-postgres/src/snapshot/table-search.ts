import type { ChangeEvents } from '@millrace/cdc'
import type { SourceContext } from '@millrace/connect'
import { type Client, escapeIdentifier } from 'pg'
import type { ChangeReader } from '../changes/change-reader.ts'
import type { PostgresConfig } from '../config.ts'
import { Membership, withRows } from '../publications/membership.ts'
import type { OwnPublications, Placement, Publications } from '../publications/own-publications.ts'
import type { Horizon, Position } from '../replication/position.ts'
import { queryWithTimeout } from '../server/connection.ts'
import { isMissing } from '../server/errors.ts'
import { unlessLocked } from '../server/locks.ts'
import { capturedTables, hasTruncations } from '../tables/table-filter.ts'
import { nonEmptyPartitions, type CurrentTable, currentTables, slotHorizon } from '../tables/current-tables.ts'
import { fromClause } from '../tables/published-tables.ts'
import { runTableDdl } from '../tables/table-ddl.ts'
import type { FileFindings } from '../tables/table-files.ts'
import type { TableWarnings } from '../tables/table-warnings.ts'
import { tableKey, type PartitionOptions, TopicTables } from '../tables/topic-tables.ts'
import type { TableRequest } from './table-snapshot.ts'

export interface SearchDeps {
  readonly context: SourceContext<PostgresConfig>
  readonly events: ChangeEvents
  readonly publications: Publications
  readonly warnings: TableWarnings
  readonly sql: Client
  readonly log: ChangeReader
  /** The position where streaming started. */
  readonly startPosition: Position
  /** The OIDs of the tables that existed at the position where the task started. */
  readonly oldTables: ReadonlySet<number>
}

/** The state of the catalog at one point in time. */
export interface CatalogState {
  readonly all: readonly CurrentTable[]
  /** The captured tables. */
  readonly tables: readonly CurrentTable[]
  readonly options: PartitionOptions
  /** The tables that are missing from their intended publication, or whose rows are still unread. */
  readonly misplaced: readonly Placement[]
  readonly files: FileFindings | null
}

/** A table whose rows are to be read. */
export interface UnreadTable extends Pick<TableRequest, 'table' | 'publish'> {
  /** Whether to read only the rows that `DeferredKeys` reports as possibly missing from the topic. */
  readonly isPartial?: boolean
}

/**
 * Finds tables whose rows are missing from their topics. It compares the catalog with `TopicTables`, which records each
 * topic's source table.
 */
export class TableSearch {
  private readonly deps: SearchDeps
  private readonly topics: TopicTables
  /** Null if the connector itself adds the tables to the publication. */
  private readonly membership: Membership | null
  /** The topics at the start of streaming, until the first search has looked for newly included tables. */
  private atStart: TopicTables | null
  /** The slot's horizon before the last complete search, whose result is applied before the next search begins. */
  private searched: Horizon

  constructor(deps: SearchDeps) {
    this.deps = deps
    this.topics = deps.log.tables.topics
    const { config } = deps.context
    const { transaction, tables = null, files, horizon = null } = deps.startPosition
    this.searched = horizon
    const isUserManaged = deps.publications.own === null && config['publication.autocreate.mode'] !== 'filtered'
    this.membership = isUserManaged ? new Membership(config['publication.name'], transaction) : null
    // Only an offset with files lists all tables. The connector reads what it adds to its own publication.
    const isChecked = typeof files === 'string' && transaction !== null && deps.publications.own === null
    const wantsRows = config['snapshot.mode'] !== 'no_data' && config['snapshot.mode'] !== 'never'
    this.atStart = isChecked && wantsRows ? new TopicTables(tables) : null
  }

  /** Reads the catalog. Returns null if a lock or a concurrent rename prevents that. */
  find(): Promise<CatalogState | null> {
    const { context, events, log, publications, sql } = this.deps
    log.noteHorizon(this.searched)
    return unlessLocked(sql, async () => {
      const horizon = await slotHorizon(sql, context.config['slot.name'])
      const all = await currentTables(sql, this.searched, publications.names)
      const tables = capturedTables(all, context.config, events)
      const filled = await nonEmptyPartitions(sql, this.topics.newPartitions(tables))
      const misplaced = (await publications.own?.misplaced(sql)) ?? []
      const files = await log.tables.files.find(sql, tables)
      await this.warnOfAdded(tables)
      this.searched = horizon
      return { all, tables, options: { filled, hasTruncations: hasTruncations(context.config) }, misplaced, files }
    }).catch((error: unknown) => {
      if (isMissing(error)) return null
      throw error
    })
  }

  /** Warns about tables that the user has published or included with rows, unless they are read as replacements. */
  private async warnOfAdded(tables: readonly CurrentTable[]): Promise<void> {
    const { oldTables, sql, warnings } = this.deps
    const unlisted = tables
      .filter(
        ({ id, path, isPublished }) => this.atStart?.has(tableKey(path)) === false && isPublished && oldTables.has(id),
      )
      .map(({ id }) => id)
    const added = new Set([...(await withRows(sql, unlisted)), ...((await this.membership?.added(sql)) ?? [])])
    this.atStart = null
    for (const { id, path, isMoved } of tables) {
      if (!added.has(id)) continue
      const name = tableKey(path)
      if (isMoved || this.topics.needsSnapshot(name) || this.topics.hasOther(name, id)) continue
      warnings.missedChanges(name, 'the table is newly published or included, or its row filter or column list changed')
    }
  }

  /** Whether the tables or their files differ from those that the change reader knows. */
  hasChanges({ all, tables, options, files }: CatalogState): boolean {
    return files !== null || this.topics.differs(tables, options) || this.deps.log.tables.hasOldSchemas(all)
  }

  /** Applies the result of a catalog search. Call this once streaming has reached the WAL position of that search. */
  async apply({ all, tables, options, files }: CatalogState): Promise<void> {
    const { log, warnings } = this.deps
    for (const name of this.topics.compare(tables, options)) warnings.lostPartition(name)
    for (const { path } of files === null ? [] : log.tables.files.apply(files)) {
      const name = tableKey(path)
      if (this.topics.has(name) && !this.topics.needsSnapshot(name))
        warnings.missedChanges(name, 'ALTER TABLE has filled or rewritten its rows, or a partition was truncated')
    }
    await log.tables.renameSchemas(all)
    log.noteTables()
  }

  /**
   * Returns the tables to read: those in `wanted`, and those whose topics lack rows. Warns about tables that cannot be
   * read because they are not published.
   */
  unread({ tables }: CatalogState, wanted: readonly Placement[]): readonly UnreadTable[] {
    const suspects = tables.filter(({ path }) => this.topics.isSuspect(tableKey(path)))
    return [
      ...this.wholeTables(tables, wanted),
      ...suspects.map((table) => ({ table, publish: null, isPartial: true })),
    ]
  }

  private wholeTables(tables: readonly CurrentTable[], wanted: readonly Placement[]): readonly UnreadTable[] {
    const { publications, warnings } = this.deps
    const lacking = tables.filter(({ id, path }) => this.topics.needsSnapshot(tableKey(path)) && !wanted.some(is(id)))
    const { own } = publications
    if (own !== null) {
      // Unpublished tables are either in `wanted` already, or will be published by the next search.
      const published = lacking.filter(({ isPublished }) => isPublished)
      return [...published, ...wanted].map((table) => this.toUnreadTable(own, table))
    }
    const isReadable = (table: CurrentTable): boolean => table.isPublished || this.mayPublish(table)
    const left = lacking.filter((table) => !isReadable(table) && this.topics.hasOther(tableKey(table.path), table.id))
    warnings.unpublished(left.map(({ path }) => tableKey(path)))
    return lacking
      .filter(isReadable)
      .map((table) => ({ table, publish: table.isPublished ? null : () => this.add(table) }))
  }

  private toUnreadTable(own: OwnPublications, table: Placement | CurrentTable): UnreadTable {
    const { context, events, sql, warnings } = this.deps
    const misplaced = 'wanted' in table ? [table] : []
    const [whole, inserts] = own.names
    const hasNewKey = misplaced.some(({ present, wanted }) => present === inserts && wanted === whole)
    const publish = async (): Promise<void> => {
      await own.publish(sql, table.id, misplaced)
      if (hasNewKey && !hasTruncations(context.config) && !events.signals.has(table.path))
        warnings.missedDeletions(tableKey(table.path))
    }
    return { table, publish }
  }

  /**
   * Whether the running connector may add a table to a publication in `filtered` mode. A table without a replica
   * identity is never added, because PostgreSQL would then reject updates to it.
   */
  private mayPublish({ hasIdentity, isPartitioned }: CurrentTable): boolean {
    const { config } = this.deps.context
    const isLogged = !isPartitioned || config['publish.via.partition.root']
    return config['publication.autocreate.mode'] === 'filtered' && hasIdentity && isLogged
  }

  private async add(table: CurrentTable): Promise<void> {
    const { context, sql } = this.deps
    const publication = escapeIdentifier(context.config['publication.name'])
    await runTableDdl(sql, [table], queryWithTimeout(`ALTER PUBLICATION ${publication} ADD TABLE ${fromClause(table)}`))
  }
}

function is(id: number): (table: { readonly id: number }) => boolean {
  return (table) => table.id === id
}
