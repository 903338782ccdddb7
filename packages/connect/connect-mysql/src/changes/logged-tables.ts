import type { ChangeEvents } from '@millrace/cdc'
import type { Charsets } from '../binlog/charsets.ts'
import type { EventData } from '../binlog/events.ts'
import type { RowReader } from '../binlog/rows.ts'
import type { TableMap } from '../binlog/table-map.ts'
import type { MySqlConfig } from '../config.ts'
import type { Path } from '../statements/alter-table.ts'
import type { Statement } from '../statements/statement.ts'
import { type CapturedTable, capturedTable, rowReader } from '../tables/captured-table.ts'
import { isSequence, visibleMap } from '../tables/hidden-columns.ts'
import type { BinlogCoordinates } from '../tables/schema-history.ts'
import type { TableChange, TableVersions } from '../tables/versions.ts'

export interface LoggedTablesDeps {
  readonly isMariaDb: boolean
  readonly config: MySqlConfig
  readonly events: ChangeEvents
  readonly charsets: Charsets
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

/** The maximum number of cached table maps. */
const MAX_DESCRIPTIONS = 5_000

/** Tracks the tables described by the binlog's table map events. */
export class LoggedTables {
  private readonly deps: LoggedTablesDeps
  /** The cached tables, keyed by the text of their table map. Null marks a table that is not captured. */
  private readonly described = new Map<string, KnownTable | null>()
  private readonly byId = new Map<number, KnownTable | null>()

  constructor(deps: LoggedTablesDeps) {
    this.deps = deps
  }

  /** Returns the table with this binlog table ID, or null if it is not captured. */
  get(id: number): KnownTable | null {
    return this.byId.get(id) ?? null
  }

  async describe(
    { id, description, read }: Extract<EventData, { kind: 'table' }>,
    coordinates: () => BinlogCoordinates,
  ): Promise<void> {
    const known = this.described.get(description)
    if (known !== undefined) return void this.byId.set(id, known)
    const { includes, versions } = this.deps
    const map = read()
    const path: Path = [map.database, map.name]
    if (includes(path) && versions.isCovered(path, coordinates())) return void this.byId.set(id, null)
    const resolveTable = includes(path) ? await this.resolveTable(path, map, coordinates()) : null
    if (this.described.size >= MAX_DESCRIPTIONS) this.described.clear()
    this.described.set(description, resolveTable)
    this.byId.set(id, resolveTable)
  }

  private async resolveTable(path: Path, map: TableMap, coordinates: BinlogCoordinates): Promise<KnownTable | null> {
    const { charsets, isMariaDb, versions } = this.deps
    const known = isMariaDb ? await versions.last(path, coordinates) : null
    if (isMariaDb && isSequence(map, known)) return null
    const { map: visible, rowEnd } = isMariaDb ? visibleMap(map, known) : { map, rowEnd: null }
    const table = capturedTable(path, await versions.at(visible, coordinates), this.deps)
    return { table, reader: rowReader(table.shape, map, charsets), rowEnd }
  }

  /**
   * Applies a DDL statement, and returns its effects on captured tables. A table is omitted if it was reread at a later
   * binlog position, because the reread rows already reflect the statement.
   */
  applyDdl(statement: Statement, coordinates: BinlogCoordinates): readonly TableChange[] {
    const { versions } = this.deps
    const changes = versions.applyDdl(statement, coordinates)
    if (changes.length > 0) this.described.clear()
    return changes.filter(({ path }) => !versions.isCovered(path, coordinates))
  }

  /** The table that a statement truncated, if it is captured. */
  async truncatedTable(statement: Statement | null, coordinates: BinlogCoordinates): Promise<CapturedTable | null> {
    const { includes, versions } = this.deps
    if (statement?.kind !== 'truncate' || !includes(statement.table)) return null
    const shape = versions.isCovered(statement.table, coordinates)
      ? null
      : await versions.last(statement.table, coordinates)
    return shape === null ? null : capturedTable(statement.table, shape, this.deps)
  }
}
