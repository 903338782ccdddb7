import { isDeepStrictEqual } from 'node:util'
import {
  type ChangeEvents,
  type TableEvents,
  type Column,
  type Row,
  type TableStates,
  writesTruncates,
  wantsRows,
} from '@millrace/cdc'
import type { PostgresConfig } from '../config.ts'
import type { Position } from '../replication/position.ts'
import { RowReader, textReader } from '../replication/rows.ts'
import { type EarlierKey, type LoggedTable, marksKey, type ReadableTable } from '../tables/catalog.ts'
import type { Origin } from '../tables/current-tables.ts'
import { KnownTables } from '../tables/known-tables.ts'
import { TableFiles } from '../tables/table-files.ts'
import { StoredKeys } from '../tables/table-keys.ts'
import { tableKey } from '../tables/table-names.ts'
import { type NamedTable, TopicTables } from '../tables/topic-tables.ts'
import { DeferredKeys } from './deferred-keys.ts'
import type { RowReaders } from './row-change.ts'

export interface LoggedTablesDeps {
  readonly config: PostgresConfig
  readonly events: ChangeEvents
  readonly states: TableStates
  /** Whether a newly included table gets its rows, because the connector publishes it or a snapshot is pending. */
  readonly readsIncluded: boolean
  /** Looks up a table in the catalog. */
  readonly describe: (
    table: LoggedTable,
    transaction: number | null,
    earlier: EarlierKey | undefined,
  ) => Promise<ReadableTable>
  readonly loggedNames: (table: LoggedTable, transaction: number) => Promise<string>
  readonly originOf: (id: number) => Promise<Origin | null>
  readonly isRepublished: (id: number, transaction: number) => Promise<boolean>
  readonly includes: (path: readonly [string, string]) => boolean
}

/**
 * What happens to a table whose name has no topic yet: the stream has all its rows, or they are not wanted, or the
 * connector reads them, or the status reports them.
 */
export type Arrival = 'streamed' | 'ignored' | 'read' | 'reported'

export const NEWLY_PUBLISHED = 'the table is newly published or included, or its row filter or column list changed'

export interface CapturedTable extends RowReaders {
  readonly id: number
  readonly path: readonly [string, string]
  readonly columns: readonly Column[]
  readonly events: TableEvents
  readonly labels: EnumLabels
}

interface Description {
  readonly logged: LoggedTable
  readonly transaction: number | null
  /** The table's readers and converters, or null if it is not captured. */
  readonly table: CapturedTable | null
  /** The qualified table name. Null for an uncaptured table and for the signaling table. */
  readonly name: string | null
  /** Decides about the table at its first change under a name that has no topic yet. */
  readonly needsRead: () => boolean
}

/** The tables as Relation messages have described them on this connection. */
export class LoggedTables {
  readonly keys: StoredKeys
  readonly topics: TopicTables
  readonly files: TableFiles
  readonly known: KnownTables
  readonly deferred: DeferredKeys
  /** The OID of the signaling table. */
  signals: number | null = null
  /** The type names from Type messages, by OID. */
  readonly typeNames = new Map<number, string>()
  private readonly deps: LoggedTablesDeps
  private readonly hasTruncations: boolean
  private readonly tables = new Map<number, Description>()
  /** The table of the last Relation message, until the next change. */
  private described: number | null = null

  constructor(deps: LoggedTablesDeps, { keys = null, tables = null, files = null, known }: Position) {
    this.deps = deps
    this.keys = new StoredKeys(keys)
    this.topics = new TopicTables(tables)
    this.files = new TableFiles(files)
    this.known = new KnownTables(known ?? KnownTables.textOf([]))
    this.deferred = new DeferredKeys(this.topics)
    this.hasTruncations = writesTruncates(deps.config)
  }

  /** Returns the table for a change, given its OID. Null if the change must be skipped. */
  of(id: number): CapturedTable | null {
    const { logged, table, name, needsRead } = this.description(id)
    this.topics.observeChange(id, name, needsRead)
    this.files.onChange(id, logged.columns.length)
    if (this.described !== null) this.afterDescription(id, this.described)
    if (name === null) return table
    // Skip the change if the topic still has the rows of an earlier table with this name. The new table will get a
    // snapshot, which includes the change. New changes are not skipped if truncate events are disabled: the topic is
    // then never cleared, so a skipped delete could leave its row there.
    return this.hasTruncations && this.topics.hasOther(name, id) ? null : table
  }

  /** Returns the table for a truncation, like `of`. */
  truncated(id: number, transaction: number | null): CapturedTable | null {
    // One message can truncate several tables, so the last description need not be that of a partition.
    this.described = null
    const table = this.of(id)
    const { logged, name } = this.description(id)
    if (table === null || name === null) return table
    this.files.onEmpty(id, [logged.columns.length, transaction])
    if (!this.hasTruncations) this.deps.states.mark(logged.path.join('.'), 'gap')
    return table
  }

  /**
   * Decides about a table whose name has no topic yet. Recorded facts tell whether the stream has all its rows: the
   * table is new, and was published from its creation. `isPartition` is true if its rows are in the topic of another.
   */
  arrival(table: Origin, isPartition: boolean): Arrival {
    const { config, readsIncluded } = this.deps
    const [isNew, isAdded] = [!this.known.has(table.id), this.known.hasNewEntry(table)]
    if (isNew && !isAdded && (table.isAlwaysPublished || !table.isMoved)) return 'streamed'
    if (table.isMoved || isPartition) return 'read'
    // Only an offset with files lists all topics.
    if (this.files.text === null) return 'ignored'
    if (isNew || (readsIncluded && wantsRows(config))) return 'read'
    if (readsIncluded) return 'ignored'
    return isAdded || wantsRows(config) ? 'reported' : 'ignored'
  }

  private description(id: number): Description {
    const description = this.tables.get(id)
    if (description === undefined) throw new Error('The WAL stream has a change without a preceding Relation message.')
    return description
  }

  /** Handles the first change after a Relation message. That of a partition follows that of its published ancestor. */
  private afterDescription(id: number, described: number): void {
    const { name } = this.description(id)
    this.described = null
    this.known.add({ id: described, entries: [] })
    if (described !== id && name !== null) this.topics.observePartition(name, described)
  }

  private async arrivalOf({ id, path, columns }: LoggedTable, transaction: number | null): Promise<() => boolean> {
    const found = await this.deps.originOf(id)
    const isRenamed = tableKey(this.tables.get(id)?.logged.path ?? path) !== tableKey(path)
    const origin = found ?? { id, path, isMoved: false, isAlwaysPublished: true, entries: [] }
    // No recorded entry shows that the table left the publication if the offset is incomplete or the table is new.
    const isUnrecorded = this.files.text === null || (!this.hasTruncations && !this.known.has(id))
    const isRepublished = isUnrecorded && transaction !== null && (await this.deps.isRepublished(id, transaction))
    return () => {
      const arrival = isRenamed ? 'read' : this.arrival(origin, this.topics.partitions.has(id))
      if (arrival === 'streamed') this.files.onEmpty(id, [columns.length, null])
      // The connector has published the table without reading it, perhaps just before a crash. Its topic begins here.
      if (arrival === 'ignored' && this.deps.readsIncluded) this.known.add(origin)
      if (arrival === 'reported' || isRepublished) this.deps.states.mark(path.join('.'), 'missed', NEWLY_PUBLISHED)
      return arrival === 'read'
    }
  }

  /**
   * Handles a Relation message, which precedes a table's first change and follows each schema change. Returns whether
   * the table is captured.
   */
  async describe(logged: LoggedTable, transaction: number | null): Promise<boolean> {
    const { events, includes } = this.deps
    const { id, path } = logged
    const isForSignals = events.signals.has(path)
    if (isForSignals || this.signals === id) this.signals = isForSignals ? id : null
    const table = includes(path) ? await this.capture(logged, transaction) : null
    const name = table === null || isForSignals ? null : tableKey(path)
    const needsRead = name === null || this.topics.has(name) ? () => true : await this.arrivalOf(logged, transaction)
    if (name !== null && hasOtherKey(this.tables.get(id)?.table ?? null, table))
      this.deps.states.mark(path.join('.'), 'rekeyed')
    this.tables.set(id, { logged, transaction, table, name, needsRead })
    const names = name === null || transaction === null ? null : await this.deps.loggedNames(logged, transaction)
    const reason = names === null ? null : this.files.onDescribed(id, names)
    if (reason !== null) this.deps.states.mark(path.join('.'), reason)
    this.described = id
    return table !== null
  }

  /** Rebuilds a table's schemas after its enums have gained labels. */
  async withNewLabels(id: number, { labels }: CapturedTable): Promise<CapturedTable> {
    const description = this.tables.get(id) as Description
    const table = { ...(await this.capture(description.logged, description.transaction)), labels }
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
    this.described = null
  }

  private withNewSchemas(tables: readonly NamedTable[]): readonly Description[] {
    return tables.flatMap(({ id, path }) => {
      const known = this.tables.get(id)
      const isOld = known !== undefined && known.logged.path[0] !== path[0] && known.logged.path[1] === path[1]
      return isOld ? [{ ...known, logged: { ...known.logged, path } }] : []
    })
  }

  private async capture(logged: LoggedTable, transaction: number | null): Promise<CapturedTable> {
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
    const key = table.key.length > 0 ? textReader(names, table.key) : null
    const deferrableKey = hasDeferrableKey ? key : null
    return {
      id: logged.id,
      path: logged.path,
      columns: table.columns,
      events: own,
      rows,
      key,
      deferrableKey,
      labels: new EnumLabels(table.columns),
    }
  }

  private earlierKey(id: number, transaction: number | null): EarlierKey | undefined {
    const columns = this.keys.get(id)
    if (columns === undefined || transaction === null) return undefined
    return { columns, transaction, isFirst: !this.tables.has(id) }
  }
}

/** Whether a table's key has other fields. A catalog search misses a key that is soon replaced. */
function hasOtherKey(before: CapturedTable | null, after: CapturedTable | null): boolean {
  const [former, current] = [before, after].map((table) => new Set(table?.events.keyColumns.map(({ name }) => name)))
  return before !== null && after !== null && !isDeepStrictEqual(former, current)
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
