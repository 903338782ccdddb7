import { isSameList } from '@millrace/base'
import type { ChangeEvents, DerivedTable } from '@millrace/cdc'
import type { EventData } from '../binlog/events.ts'
import type { RowReader, RowsEvent } from '../binlog/rows.ts'
import type { TableMap } from '../binlog/table-map.ts'
import type { MySqlConfig } from '../config.ts'
import { UnreadableChanges } from '../server/errors.ts'
import { type Path, renamedColumns } from '../statements/alter-table.ts'
import { computeEffects } from '../statements/effects.ts'
import type { Statement } from '../statements/statement.ts'
import { type CapturedTable, capturedTable, rowReader } from '../tables/captured-table.ts'
import { isSequence, visibleMap } from '../tables/hidden-columns.ts'
import type { BinlogCoordinates } from '../tables/schema-history.ts'
import type { TableChange, TableVersions } from '../tables/versions.ts'
import { type CascadeDeps, watchParent } from './cascades.ts'

export interface LoggedTablesDeps extends CascadeDeps {
  readonly isMariaDb: boolean
  readonly config: MySqlConfig
  readonly events: ChangeEvents
  readonly versions: TableVersions
  readonly includes: (path: Path) => boolean
}

/** A captured table. */
export interface KnownTable {
  readonly table: CapturedTable
  readonly reader: RowReader
  /** The index of the row end column, in MariaDB's system-versioned tables. */
  readonly rowEnd: number | null
}

interface LoggedTable {
  /** The table, or null if it is not captured. */
  readonly known: KnownTable | null
  /** Detects cascades. It is null unless foreign keys refer to the table. */
  readonly watch: ((event: RowsEvent) => void) | null
}

/** The maximum number of cached table maps. */
const MAX_DESCRIPTIONS = 5_000

/** Tracks the tables described by the binlog's table map events. */
export class LoggedTables {
  private readonly deps: LoggedTablesDeps
  /** The cached tables, keyed by the text of their table map. */
  private readonly described = new Map<string, LoggedTable>()
  private readonly byId = new Map<number, LoggedTable>()

  constructor(deps: LoggedTablesDeps) {
    this.deps = deps
  }

  /** Returns the table with this binlog table ID, or null if it is not captured. */
  get(id: number): KnownTable | null {
    return this.byId.get(id)?.known ?? null
  }

  /** Called when a transaction ends. The server describes its tables again for each statement, often with new IDs. */
  onCommit(): void {
    this.byId.clear()
  }

  /** Discards the cached tables, because their versions have changed. */
  forget(): void {
    this.described.clear()
  }

  checkCascades(event: RowsEvent): void {
    this.byId.get(event.table)?.watch?.(event)
  }

  async describe(
    { id, description, read }: Extract<EventData, { kind: 'table' }>,
    coordinates: () => BinlogCoordinates,
  ): Promise<void> {
    const cached = this.described.get(description)
    if (cached !== undefined) return void this.byId.set(id, cached)
    const { includes, versions, foreignKeys } = this.deps
    const map = read()
    const path: Path = [map.database, map.name]
    const isParent = foreignKeys.to(path).length > 0
    const watch = isParent ? watchParent(map, await versions.last(path, coordinates()), this.deps) : null
    if (includes(path) && versions.isCovered(path, coordinates())) return void this.byId.set(id, { known: null, watch })
    try {
      const table = { known: includes(path) ? await this.resolveTable(path, map, coordinates()) : null, watch }
      if (this.described.size >= MAX_DESCRIPTIONS) this.described.clear()
      this.described.set(description, table)
      this.byId.set(id, table)
    } catch (error) {
      this.skipUnreadable(path, error)
      this.byId.set(id, { known: null, watch })
    }
  }

  /** A repair makes up for changes with unknown columns. They fail the task unless one is allowed, or due anyway. */
  private skipUnreadable(path: Path, error: unknown): void {
    const { config, states } = this.deps
    const reasons = states.reasonsOf(path.join('.'))
    const isMarked = reasons.includes('missed')
    const maySkip = config['snapshot.mode'] === 'when_needed' || isMarked || reasons.includes('unread')
    if (!(error instanceof UnreadableChanges && maySkip)) throw error
    states.mark(path.join('.'), 'missed', isMarked ? undefined : error.message)
  }

  private async resolveTable(path: Path, map: TableMap, coordinates: BinlogCoordinates): Promise<KnownTable | null> {
    const { charsets, isMariaDb, versions } = this.deps
    const known = await versions.last(path, coordinates)
    if (isMariaDb && isSequence(map, known)) return null
    const { map: visible, rowEnd } = isMariaDb ? visibleMap(map, known) : { map, rowEnd: null }
    const shape = await versions.at(visible, coordinates)
    // The names differ if a session has altered the table without the binlog.
    const [expected, names] = [known, shape].map((version) => version?.columns.map(({ name }) => name).join())
    const table = capturedTable(path, shape, { ...this.deps, isFollowed: expected === names })
    return { table, reader: rowReader(table.shape, map, charsets), rowEnd }
  }

  /**
   * Applies a DDL statement, and returns its effects on captured tables. A table is omitted if it was reread at a later
   * binlog position, because the reread rows already reflect the statement.
   */
  async applyDdl(statement: Statement, coordinates: BinlogCoordinates): Promise<readonly TableChange[]> {
    const { events, versions, foreignKeys, states } = this.deps
    await foreignKeys.reload(computeEffects(statement, () => []).map(({ path }) => path))
    for (const path of foreignKeys.affectedBefore(statement)) states.mark(path.join('.'), 'cascaded')
    const changes = versions.applyDdl(statement, coordinates)
    if (events.protectedColumns.hasRules)
      events.protectedColumns.follow(await this.derivedTables(statement, changes, coordinates))
    this.described.clear()
    return changes.filter(({ path }) => !versions.isCovered(path, coordinates))
  }

  private async derivedTables(
    statement: Statement,
    changes: readonly TableChange[],
    coordinates: BinlogCoordinates,
  ): Promise<readonly DerivedTable[]> {
    const { includes, versions } = this.deps
    const renames = renamedColumns(statement.kind === 'alter' ? statement.clauses : [])
    const tables: DerivedTable[] = []
    for (const { kind, path, from } of computeEffects(statement, () => [])) {
      const [change, isCaptured] = [changes.find((other) => isSameList(other.path, path)), includes(path)]
      if (kind === 'gone' || (isCaptured && change === undefined)) continue
      const columns = (await versions.last(path, coordinates))?.columns ?? null
      tables.push({ path, from, columns, renames, isCaptured, isFirst: change?.hadTable === false })
    }
    return tables
  }

  /** The table that a statement truncated, if it is captured. */
  async truncatedTable(statement: Statement | null, coordinates: BinlogCoordinates): Promise<CapturedTable | null> {
    const { includes, versions } = this.deps
    if (statement?.kind !== 'truncate' || !includes(statement.table)) return null
    const shape = versions.isCovered(statement.table, coordinates)
      ? null
      : await versions.last(statement.table, coordinates)
    return shape === null ? null : capturedTable(statement.table, shape, { ...this.deps, isFollowed: true })
  }
}
