import type { EventData, EventHeader } from '../binlog/events.ts'
import { isFullImage, type RowsEvent } from '../binlog/rows.ts'
import { UnreadableChanges } from '../server/errors.ts'
import { changedTable, temporaryTables } from '../statements/row-statement.ts'
import type { Path } from '../statements/alter-table.ts'
import type { RunsComment } from '../statements/tokens.ts'
import type { KnownTable } from './logged-tables.ts'

type Query = Extract<EventData, { readonly kind: 'query' }>

export interface SettingsDeps {
  readonly includes: (path: Path) => boolean
  readonly runsComment: RunsComment
  readonly hasLowercaseNames?: boolean
}

/** The maximum number of tracked temporary tables. */
const MAX_TEMPORARY = 10_000

/**
 * Detects database sessions that write too little to the binlog for change data capture. The missing data cannot be
 * recovered, so the task fails with an explanation. Such a session has overridden a binlog setting, or was opened
 * before the setting was corrected.
 */
export class SessionSettings {
  private readonly deps: SettingsDeps
  /** The temporary tables of each session. They appear in the binlog only with statement-based logging. */
  private readonly temporary = new Set<string>()

  constructor(deps: SettingsDeps) {
    this.deps = deps
  }

  /** Throws if the event lacks columns. */
  checkRows(event: RowsEvent, { table, reader }: KnownTable, location: string): void {
    if (isFullImage(event, reader.columns.length)) return
    throw new UnreadableChanges(
      `A change of ${table.path.join('.')} before ${location} lacks columns: a session wrote it with a binlog_row_image other than FULL. Close the sessions that predate the server's setting, and remove the setting from applications.`,
    )
  }

  /** Throws if a statement was logged instead of the rows of a captured table. */
  checkStatement({ sql, database, thread }: Query, location: string): void {
    const { includes, runsComment, hasLowercaseNames = false } = this.deps
    const stored = (name: string): string => (hasLowercaseNames ? name.toLowerCase() : name)
    const keyOf = (path: Path): string => `${thread} ${path.map(stored).join('.')}`
    const { created, dropped } = temporaryTables(sql, database, runsComment)
    if (this.temporary.size > MAX_TEMPORARY) this.temporary.clear()
    for (const path of created) this.temporary.add(keyOf(path))
    for (const path of dropped) this.temporary.delete(keyOf(path))
    const table = changedTable(sql, database, runsComment)
    if (table === null) return
    if (table !== 'unknown' && (this.temporary.has(keyOf(table)) || !includes([stored(table[0]), stored(table[1])])))
      return
    const what = table === 'unknown' ? 'some tables' : table.join('.')
    throw new UnreadableChanges(
      `The rows that a statement has changed in ${what} before ${location} are not in the binlog: its session has binlog_format=STATEMENT or MIXED. Close the sessions that predate the server's setting, and remove the setting from applications.`,
    )
  }
}

/** Formats the position of an event for messages. */
export function formatPosition(file: string, { end }: EventHeader): string {
  return `position ${end} of ${file}`
}
