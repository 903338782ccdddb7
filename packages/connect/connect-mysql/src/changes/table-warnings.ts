import type { Logger } from '@millrace/connect'
import type { Path } from '../statements/alter-table.ts'

const WARNINGS = {
  former:
    'a table was replaced, and rows of the former table stay in the topic, because skipped.operations skips truncate events',
  partition:
    'a partition was dropped or emptied, and its rows stay in the topic, because skipped.operations skips truncate events',
  unread: 'the rows of a replaced table are not read, because snapshot.include.collection.list excludes it',
  merged:
    'changes of a new table were skipped up to a snapshot of its rows, because their columns are unknown without binlog_row_metadata=FULL',
}

/** The maximum number of tables named in a warning. The most recent ones are shown. */
const MAX_NAMES = 10

/**
 * Warns when a topic does not reflect everything that happened to its table. Warnings are logged, and stay in the task
 * status until the task stops.
 */
export class TableWarnings {
  private readonly log: Logger
  private readonly tables = new Map<keyof typeof WARNINGS, readonly string[]>()

  constructor(log: Logger) {
    this.log = log
  }

  /** A suffix for the task status; empty without warnings. */
  get status(): string {
    const names = (all: readonly string[]): string =>
      `${all.slice(-MAX_NAMES).join(', ')}${all.length > MAX_NAMES ? ' and others, see the log' : ''}`
    return Array.from(this.tables, ([kind, all]) => `; ${WARNINGS[kind]}: ${names(all)}`).join('')
  }

  add(kind: keyof typeof WARNINGS, path: Path): void {
    const table = path.join('.')
    this.log.warn({ table }, WARNINGS[kind])
    const others = (this.tables.get(kind) ?? []).filter((name) => name !== table)
    this.tables.set(kind, [...others.slice(-MAX_NAMES), table])
  }
}
