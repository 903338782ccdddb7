import type { ChangeEvents } from '@millrace/cdc'
import type { Charsets } from '../binlog/charsets.ts'
import type { EventData } from '../binlog/events.ts'
import type { RowReader } from '../binlog/rows.ts'
import type { TableMap } from '../binlog/table-map.ts'
import type { MySqlConfig } from '../config.ts'
import type { Path, Statement } from '../statements/statement.ts'
import { type CapturedTable, capturedTable, rowReader } from '../tables/captured-table.ts'
import { isSequence, visibleMap } from '../tables/hidden-columns.ts'
import type { Place } from '../tables/schema-history.ts'
import type { TableChange, TableVersions } from '../tables/versions.ts'

export interface LoggedTablesParts {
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

/** The tables that the binlog describes before their rows. */
export class LoggedTables {
  private readonly parts: LoggedTablesParts
  /** Keyed by the text of the table map; null for tables that are not captured. */
  private readonly described = new Map<string, KnownTable | null>()
  private readonly byId = new Map<number, KnownTable | null>()

  constructor(parts: LoggedTablesParts) {
    this.parts = parts
  }

  /** Null for tables that are not captured. */
  get(id: number): KnownTable | null {
    return this.byId.get(id) ?? null
  }

  async describe({ id, description, read }: Extract<EventData, { kind: 'table' }>, place: () => Place): Promise<void> {
    const known = this.described.get(description)
    if (known !== undefined) return void this.byId.set(id, known)
    const { includes, versions } = this.parts
    const map = read()
    const path: Path = [map.database, map.name]
    if (includes(path) && versions.isCovered(path, place())) return void this.byId.set(id, null)
    const found = includes(path) ? await this.found(path, map, place()) : null
    if (this.described.size >= MAX_DESCRIPTIONS) this.described.clear()
    this.described.set(description, found)
    this.byId.set(id, found)
  }

  private async found(path: Path, map: TableMap, place: Place): Promise<KnownTable | null> {
    const { charsets, isMariaDb, versions } = this.parts
    const known = isMariaDb ? await versions.last(path, place) : null
    if (isMariaDb && isSequence(map, known)) return null
    const { map: visible, rowEnd } = isMariaDb ? visibleMap(map, known) : { map, rowEnd: null }
    const table = capturedTable(path, await versions.at(visible, place), this.parts)
    return { table, reader: rowReader(table.shape, map, charsets), rowEnd }
  }

  /** Applies a DDL statement. Returns its effects on captured tables, unless their rows were read after it. */
  run(statement: Statement, place: Place): readonly TableChange[] {
    const { versions } = this.parts
    const changes = versions.run(statement, place)
    if (changes.length > 0) this.described.clear()
    return changes.filter(({ path }) => !versions.isCovered(path, place))
  }

  /** The table that a statement truncated, if it is captured. */
  async emptied(statement: Statement | null, place: Place): Promise<CapturedTable | null> {
    const { includes, versions } = this.parts
    if (statement?.kind !== 'truncate' || !includes(statement.table)) return null
    const shape = versions.isCovered(statement.table, place) ? null : await versions.last(statement.table, place)
    return shape === null ? null : capturedTable(statement.table, shape, this.parts)
  }
}
