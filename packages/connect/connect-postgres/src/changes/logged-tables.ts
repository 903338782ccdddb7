import type { ChangeEvents, TableEvents, Column, Row } from '@millrace/cdc'
import type { PostgresConfig } from '../config.ts'
import type { Position } from '../replication/position.ts'
import { RowReader, textReader } from '../replication/rows.ts'
import { type EarlierKey, type LoggedTable, marksKey, type ReadableTable } from '../tables/catalog.ts'
import { TableFiles } from '../tables/table-files.ts'
import { hasTruncations } from '../tables/table-filter.ts'
import { StoredKeys } from '../tables/table-keys.ts'
import { tableKey, type NamedTable, TopicTables } from '../tables/topic-tables.ts'
import { DeferredKeys } from './deferred-keys.ts'
import type { RowReaders } from './row-change.ts'

export interface LoggedTablesDeps {
  readonly config: PostgresConfig
  readonly events: ChangeEvents
  /** Looks up a table in the catalog. */
  readonly describe: (
    table: LoggedTable,
    transaction: number | null,
    earlier: EarlierKey | undefined,
  ) => Promise<ReadableTable>
  /**
   * Queries the catalog to find out whether a table was recently renamed or moved. Such a table may have rows that were
   * never streamed under its current name.
   */
  readonly wasMoved: (table: LoggedTable) => Promise<boolean>
  readonly includes: (path: readonly [string, string]) => boolean
  readonly overlap: Overlap
}

/**
 * Streaming can start at a position before the most recent snapshot. This describes the changes that are then in both
 * the stream and the snapshot.
 */
export interface Overlap {
  /** The snapshot contains what was committed before this LSN. */
  readonly lsn: number
  /**
   * The OIDs of the tables that were published just before the snapshot. The stream lacks some of their earlier
   * changes, so all their changes before `lsn` are skipped.
   */
  readonly newTables: readonly number[]
}

export const NO_OVERLAP: Overlap = { lsn: 0, newTables: [] }

export interface KnownTable extends RowReaders {
  readonly path: readonly [string, string]
  readonly events: TableEvents
  readonly labels: EnumLabels
}

interface Description {
  readonly logged: LoggedTable
  readonly transaction: number | null
  /** The table's readers and converters, or null if it is not captured. */
  readonly table: KnownTable | null
  /** The qualified table name. Null for an uncaptured table and for the signaling table. */
  readonly name: string | null
  readonly isMoved: boolean
}

/** The tables as Relation messages have described them on this connection. */
export class LoggedTables {
  readonly keys: StoredKeys
  readonly topics: TopicTables
  readonly files: TableFiles
  readonly deferred: DeferredKeys
  /** The OID of the signaling table. */
  signals: number | null = null
  /** The type names from Type messages, by OID. */
  readonly typeNames = new Map<number, string>()
  private readonly deps: LoggedTablesDeps
  private readonly hasTruncations: boolean
  private readonly tables = new Map<number, Description>()

  constructor(deps: LoggedTablesDeps, { keys = null, tables = null, files = null }: Position) {
    this.deps = deps
    this.keys = new StoredKeys(keys)
    this.topics = new TopicTables(tables)
    this.files = new TableFiles(files)
    this.deferred = new DeferredKeys(this.topics)
    this.hasTruncations = hasTruncations(deps.config)
  }

  /**
   * Returns the table for a change, given its OID and the transaction's commit LSN. Null if the change must be skipped.
   */
  of(id: number, commitLsn: number): KnownTable | null {
    const description = this.tables.get(id)
    if (description === undefined) throw new Error('The WAL stream has a change without a preceding Relation message.')
    const { table, name } = description
    const { overlap } = this.deps
    const isRepeated = commitLsn < overlap.lsn
    // Changes from before the snapshot are replayed on top of it, which is correct only if all of them reach the same
    // topic. A change made under another table name does not. In that case, `leave` marks the topic as out of date.
    if (isRepeated) this.topics.leave(id, name)
    else this.topics.observeChange(id, name, description)
    if (name === null) return table
    if (isRepeated && overlap.newTables.includes(id)) return null
    // Skip the change if the topic still has the rows of an earlier table with this name. The new table will get a
    // snapshot, which includes the change. New changes are not skipped if truncate events are disabled: the topic is
    // then never cleared, so a skipped delete could leave its row there.
    return this.topics.hasOther(name, id) && (isRepeated || this.hasTruncations) ? null : table
  }

  /**
   * Handles a Relation message, which precedes a table's first change and follows each schema change. Returns whether
   * the table is captured.
   */
  async describe(logged: LoggedTable, transaction: number | null): Promise<boolean> {
    const { events, includes, wasMoved } = this.deps
    const { id, path } = logged
    const isForSignals = events.signals.has(path)
    if (isForSignals || this.signals === id) this.signals = isForSignals ? id : null
    const table = includes(path) ? await this.known(logged, transaction) : null
    const name = table === null || isForSignals ? null : tableKey(path)
    const before = this.tables.get(id)?.logged.path ?? path
    const isMoved = name !== null && !this.topics.has(name) && (tableKey(before) !== name || (await wasMoved(logged)))
    this.tables.set(id, { logged, transaction, table, name, isMoved })
    return table !== null
  }

  /** Rebuilds a table's schemas after its enums have gained labels. */
  async withNewLabels(id: number, { labels }: KnownTable): Promise<KnownTable> {
    const description = this.tables.get(id) as Description
    const table = { ...(await this.known(description.logged, description.transaction)), labels }
    this.tables.set(id, { ...description, table })
    return table
  }

  /**
   * Whether any table is still known under an old schema name. This can happen because PostgreSQL sends no new Relation
   * messages when a schema is renamed.
   */
  hasOldSchemas(tables: readonly NamedTable[]): boolean {
    return this.withNewSchemas(tables).length > 0
  }

  /** Updates the known tables after a schema rename. `tables` has their names at the current WAL position. */
  async renameSchemas(tables: readonly NamedTable[]): Promise<void> {
    for (const { logged, transaction } of this.withNewSchemas(tables)) await this.describe(logged, transaction)
  }

  private withNewSchemas(tables: readonly NamedTable[]): readonly Description[] {
    return tables.flatMap(({ id, path }) => {
      const known = this.tables.get(id)
      const isOld = known !== undefined && known.logged.path[0] !== path[0] && known.logged.path[1] === path[1]
      return isOld ? [{ ...known, logged: { ...known.logged, path } }] : []
    })
  }

  private async known(logged: LoggedTable, transaction: number | null): Promise<KnownTable> {
    const { config, events, describe } = this.deps
    const columns = logged.columns.map((column) => ({ ...column, typeName: this.typeNames.get(column.typeId) }))
    const table = await describe({ ...logged, columns }, transaction, this.earlierKey(logged.id, transaction))
    if (!marksKey(logged)) this.keys.set(logged.id, table.key)
    const own = events.table(table)
    const rows = new RowReader(table, own, config['unavailable.value.placeholder'])
    const hasDeferrableKey =
      table.hasDeferrableKey === true &&
      table.key.length > 0 &&
      table.key.every((name) => own.keyColumns.some((column) => column.name === name))
    const names = table.columns.map(({ name }) => name)
    const deferrableKey = hasDeferrableKey ? textReader(names, table.key) : null
    return { path: logged.path, events: own, rows, deferrableKey, labels: new EnumLabels(table.columns) }
  }

  private earlierKey(id: number, transaction: number | null): EarlierKey | undefined {
    const columns = this.keys.get(id)
    if (columns === undefined || transaction === null) return undefined
    return { columns, transaction, isFirst: !this.tables.has(id) }
  }
}

/**
 * The known labels of a table's enum columns. PostgreSQL sends no Relation message when a label is added, so new labels
 * must be detected in row values.
 */
class EnumLabels {
  private readonly columns: readonly (readonly [string, Set<unknown>])[]

  constructor(columns: readonly Column[]) {
    this.columns = columns.flatMap(({ name, schema }) => {
      const allowed = (schema.values ?? schema).parameters?.['allowed']
      return allowed === undefined ? [] : [[name, new Set<unknown>([null, undefined, ...allowed.split(',')])] as const]
    })
  }

  /**
   * Records a row's enum labels, and returns whether any label is new. A label counts as new only once. Otherwise a
   * label that has since been renamed, and so is missing from the catalog, would trigger a catalog query for every row.
   */
  add(row: Row | null): boolean {
    let isNew = false
    for (const [name, labels] of this.columns) {
      const { size } = labels
      const value = row?.[name]
      for (const label of Array.isArray(value) ? value : [value]) labels.add(label)
      isNew ||= labels.size > size
    }
    return isNew
  }
}
