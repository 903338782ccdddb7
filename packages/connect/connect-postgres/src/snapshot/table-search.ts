import { writesTruncates, wantsRows } from '@millrace/cdc'
import { escapeIdentifier } from 'pg'
import type { ChangeReader } from '../changes/change-reader.ts'
import { type Arrival, NEWLY_PUBLISHED } from '../changes/logged-tables.ts'
import type { OwnPublications, Placement } from '../publications/own-publications.ts'
import type { Horizon, Position } from '../replication/position.ts'
import { queryWithTimeout } from '../server/connection.ts'
import { isMissing } from '../server/errors.ts'
import { unlessLocked } from '../server/locks.ts'
import { capturedTables } from '../tables/table-filter.ts'
import {
  nonEmptyPartitions,
  type CurrentTable,
  currentTables,
  originOf,
  type Partition,
  slotHorizon,
  withRows,
} from '../tables/current-tables.ts'
import { KnownTables } from '../tables/known-tables.ts'
import { fromClause } from '../tables/published-tables.ts'
import { runTableDdl } from '../tables/table-ddl.ts'
import type { FileFindings } from '../tables/table-files.ts'
import { plainName, tableKey } from '../tables/table-names.ts'
import type { CompareOptions, TopicTables } from '../tables/topic-tables.ts'
import type { TaskDeps } from './pending-snapshot.ts'
import type { TableRequest } from './table-snapshot.ts'

export interface SearchDeps extends TaskDeps {
  readonly log: ChangeReader
  /** The position where streaming started. */
  readonly startPosition: Position
}

/** The state of the catalog at one point in time. */
export interface CatalogState {
  readonly all: readonly CurrentTable[]
  /** The captured tables. */
  readonly tables: readonly CurrentTable[]
  /** The new partitions that were attached with rows. */
  readonly filled: ReadonlySet<Partition>
  /** The OIDs of the tables that may have rows, among those that are newly published or have no topic. */
  readonly nonEmpty: ReadonlySet<number>
  /** The known tables and entries that no longer exist. */
  readonly gone: ReadonlySet<number>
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
  /** The captured tables that cannot be read, because they are not in the publication. */
  unpublished: readonly string[] = []
  private readonly deps: SearchDeps
  private readonly topics: TopicTables
  /** The slot's horizon before the last complete search, whose result is applied before the next search begins. */
  private searched: Horizon

  constructor(deps: SearchDeps) {
    this.deps = deps
    this.topics = deps.log.tables.topics
    this.searched = deps.startPosition.horizon ?? null
  }

  /** Reads the catalog. Returns null if a lock or a concurrent rename prevents that. */
  find(): Promise<CatalogState | null> {
    const { context, events, log, publications, sql } = this.deps
    log.noteHorizon(this.searched)
    return unlessLocked(sql, async () => {
      const horizon = await slotHorizon(sql, context.config['slot.name'])
      const all = await currentTables(sql, this.searched, publications)
      const tables = capturedTables(all, context.config, events)
      const filled = await nonEmptyPartitions(sql, this.topics.newPartitions(tables))
      const misplaced = (await publications.own?.misplaced(sql)) ?? []
      const files = await log.tables.files.find(sql, tables, this.searched)
      const { known } = log.tables
      const added = tables.filter(
        (one) => one.isPublished && (known.hasNewEntry(one) || !this.topics.has(tableKey(one.path))),
      )
      const nonEmpty = await withRows(
        sql,
        added.map(({ id }) => id),
      )
      this.searched = horizon
      return { all, tables, filled, nonEmpty, gone: known.goneFrom(all), misplaced, files }
    }).catch((error: unknown) => {
      if (isMissing(error)) return null
      throw error
    })
  }

  /** Whether the tables or their files differ from those that the change reader knows. */
  hasChanges(state: CatalogState): boolean {
    const { all, tables, files } = state
    const { tables: logged } = this.deps.log
    if (files !== null || logged.known.text !== KnownTables.textOf(all)) return true
    return this.topics.differs(tables, this.options(state, this.arrivals(tables))) || logged.hasOldSchemas(all)
  }

  /** Applies the result of a catalog search. Call this once streaming has reached the WAL position of that search. */
  async apply(state: CatalogState): Promise<void> {
    const { all, tables, nonEmpty, gone, files } = state
    const { log, states } = this.deps
    const { known } = log.tables
    const arrivals = this.arrivals(tables)
    for (const name of this.topics.compare(tables, this.options(state, arrivals)))
      states.mark(plainName(name), 'partition')
    const changed = files === null ? null : log.tables.files.apply(files)
    for (const table of tables) {
      const [key, name, arrival] = [tableKey(table.path), table.path.join('.'), arrivals.get(table)]
      const reason = changed?.get(table)
      // Without a truncate event, a read does not remove the rows that DDL has removed.
      const keepsRows = reason === 'missed' && arrival === undefined && !writesTruncates(this.deps.context.config)
      if (keepsRows && this.topics.needsSnapshot(key)) states.mark(name, 'gap')
      if (reason === 'rekeyed' && this.topics.has(key)) states.mark(name, reason)
      if (arrival === undefined && known.hasNewEntry(table)) this.onRepublished(table)
      if (!this.topics.has(key) || this.topics.needsSnapshot(key)) continue
      if (arrival === 'streamed' && reason === undefined) log.tables.files.setUnused(table.id)
      // The next search then checks whether a partition was attached with rows.
      if (arrival === 'streamed') this.topics.follow({ ...table, partitions: [] })
      if (arrival === 'reported' && nonEmpty.has(table.id)) states.mark(name, 'missed', NEWLY_PUBLISHED)
      else if (reason !== undefined && reason !== 'rekeyed' && arrival !== 'ignored')
        states.mark(name, reason, 'ALTER TABLE has filled or rewritten its rows, or a partition was truncated')
    }
    known.update(all, gone)
    if (gone.size > 0) await log.tables.keys.findGone(this.deps.sql)
    await log.tables.renameSchemas(all)
    log.noteTables()
  }

  /**
   * Handles a table with a publication entry that the connector has not added, or added in an interrupted run. Its
   * topic may have missed deletes, which a read does not make up for, even if one is due anyway.
   */
  private onRepublished({ id, path }: CurrentTable): void {
    const { publications, states } = this.deps
    if (publications.own !== null) this.topics.release(tableKey(path))
    else if (this.topics.followed.includes(id)) states.mark(path.join('.'), 'missed', NEWLY_PUBLISHED)
  }

  /** Ends the recorded reads that nothing continues, because their tables are gone or are not due to be read. */
  abandonReads({ tables }: CatalogState, unread: readonly UnreadTable[]): void {
    const { states } = this.deps
    for (const name of states.reading) {
      const hasName = ({ path }: Pick<CurrentTable, 'path'>): boolean => path.join('.') === name
      const table = tables.find(hasName)
      if (table === undefined || !table.isPublished) states.forgetRead(name)
      else if (!unread.some((next) => hasName(next.table) && next.isPartial !== true)) states.abandonRead(name)
    }
  }

  /** Decides about the tables whose names have no topics yet. */
  private arrivals(tables: readonly CurrentTable[]): ReadonlyMap<CurrentTable, Arrival> {
    const { context, log, publications } = this.deps
    const { partitions } = this.topics
    const isFiltered = context.config['publication.autocreate.mode'] === 'filtered'
    const arrival = (table: CurrentTable): Arrival => {
      if (table.isPublished) return log.tables.arrival(table, partitions.has(table.id))
      // Without snapshots, only the entry tells after a restart that the table's rows are wanted.
      const isOwed = publications.own !== null && !wantsRows(context.config) && !log.tables.known.has(table.id)
      return this.isPublishable(table) && (isFiltered || isOwed || table.isMoved) ? 'read' : 'ignored'
    }
    return new Map(tables.filter(({ path }) => !this.topics.has(tableKey(path))).map((one) => [one, arrival(one)]))
  }

  private options({ all, filled, gone }: CatalogState, arrivals: ReadonlyMap<CurrentTable, Arrival>): CompareOptions {
    const { context, log } = this.deps
    const present = new Set(all.map(({ id }) => id))
    return {
      filled,
      hasTruncations: writesTruncates(context.config),
      needsRead: (table) => arrivals.get(table) === 'read',
      isNewer: (id) => log.tables.known.has(id) && !present.has(id) && !gone.has(id),
    }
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
    const { publications } = this.deps
    const lacking = tables.filter(({ id, path }) => this.topics.needsSnapshot(tableKey(path)) && !wanted.some(is(id)))
    const { own } = publications
    if (own !== null) {
      // Unpublished tables are either in `wanted` already, or will be published by the next search.
      const published = lacking.filter(({ isPublished }) => isPublished)
      return [...published, ...wanted].map((table) => this.toUnreadTable(own, table))
    }
    const isReadable = (table: CurrentTable): boolean => table.isPublished || this.mayPublish(table)
    this.reportUnpublished(lacking.filter((table) => !isReadable(table) && this.isPublishable(table)))
    return lacking
      .filter(isReadable)
      .map((table) => ({ table, publish: table.isPublished ? null : () => this.add(table) }))
  }

  private reportUnpublished(tables: readonly CurrentTable[]): void {
    const { config, log } = this.deps.context
    // If nothing but the user's publication selects the tables, a table that leaves it is no longer captured.
    const isListed = config['table.include.list'].length > 0 || config['publication.autocreate.mode'] === 'filtered'
    const names = tables
      .filter(({ id, path }) => isListed || this.topics.hasOther(tableKey(path), id))
      .map(({ path }) => path.join('.'))
    for (const table of names.filter((name) => !this.unpublished.includes(name)))
      log.warn(
        { table },
        'a table is not in the publication; its rows and changes come after ALTER PUBLICATION … ADD TABLE',
      )
    this.unpublished = names
  }

  private toUnreadTable(own: OwnPublications, table: Placement | CurrentTable): UnreadTable {
    const { context, events, sql, states } = this.deps
    const misplaced = 'wanted' in table ? [table] : []
    const [whole, inserts] = own.names
    const hasNewKey = misplaced.some(({ present, wanted }) => present === inserts && wanted === whole)
    const publish = async (): Promise<void> => {
      await own.publish(sql, table, misplaced)
      if (hasNewKey && !writesTruncates(context.config) && !events.signals.has(table.path))
        states.mark(table.path.join('.'), 'gap', 'its deletes were not published while it had no key')
      await this.noteEntries(table.id)
    }
    return { table, publish }
  }

  /**
   * Whether the running connector may add a table to a publication in `filtered` mode. A table without a replica
   * identity is never added, because PostgreSQL would then reject updates to it.
   */
  private mayPublish(table: CurrentTable): boolean {
    const isFiltered = this.deps.context.config['publication.autocreate.mode'] === 'filtered'
    return isFiltered && table.hasIdentity && this.isPublishable(table)
  }

  /** Whether a table would be published under its own name, rather than that of its partitions or its root. */
  private isPublishable({ isPartition, isPartitioned }: CurrentTable): boolean {
    return this.deps.context.config['publish.via.partition.root'] ? !isPartition : !isPartitioned
  }

  private async add(table: CurrentTable): Promise<void> {
    const { context, sql } = this.deps
    const publication = escapeIdentifier(context.config['publication.name'])
    await runTableDdl(sql, [table], queryWithTimeout(`ALTER PUBLICATION ${publication} ADD TABLE ${fromClause(table)}`))
    await this.noteEntries(table.id)
  }

  private async noteEntries(id: number): Promise<void> {
    const { log, publications, sql } = this.deps
    log.tables.known.add((await originOf(sql, id, { horizon: null, publications })) ?? { id, entries: [] })
  }
}

function is(id: number): (table: { readonly id: number }) => boolean {
  return (table) => table.id === id
}
