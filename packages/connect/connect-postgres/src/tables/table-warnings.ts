import type { Logger } from '@millrace/connect'

/** The maximum number of tables named in the status. */
const MAX_NAMES = 10

/** Warns, in the log and the task status, about topics that no longer match their tables. */
export class TableWarnings {
  private readonly log: Logger
  private former: readonly string[] = []
  private deleted: readonly string[] = []
  private missing: readonly string[] = []

  constructor(log: Logger) {
    this.log = log
  }

  /** A suffix for the task status; empty without warnings. */
  get status(): string {
    const { former, deleted, missing } = this
    const parts = [
      former.length > 0 &&
        `rows of a former table or partition stay in the topic of ${formatNames(former)}, because skipped.operations contains t`,
      deleted.length > 0 &&
        `deleted rows may stay in the topic of ${formatNames(deleted)}, because skipped.operations contains t`,
      missing.length > 0 &&
        `${formatNames(missing)} was replaced by a table that is not in the publication, and is not read`,
    ]
    return parts.map((part) => (part === false ? '' : `; warning: ${part}`)).join('')
  }

  /** Warns that a table was replaced, but its topic gets no truncate event. */
  replaced(table: string): void {
    this.former = this.stay(this.former, table, 'a table was replaced, and rows of the former table stay in the topic')
  }

  lostPartition(table: string): void {
    this.former = this.stay(this.former, table, 'a partition was detached or dropped, and its rows stay in the topic')
  }

  /**
   * Warns that deleted rows stay in a table's topic: the deletes were missed, and the table is reread without a
   * truncate event.
   */
  missedDeletions(table: string): void {
    this.deleted = this.stay(
      this.deleted,
      table,
      'changes of a table are missing, and rows that were deleted meanwhile stay in the topic',
    )
  }

  /** Sets the list of replacement tables that are not published, and warns about new entries. */
  unpublished(tables: readonly string[]): void {
    const known = new Set(this.missing)
    for (const table of tables.filter((name) => !known.has(name)))
      this.log.warn(
        { table },
        'a table was replaced by one that is not in the publication; its rows and changes come after ALTER PUBLICATION … ADD TABLE',
      )
    this.missing = tables
  }

  private stay(names: readonly string[], table: string, what: string): readonly string[] {
    this.log.warn({ table }, `${what}; with skipped.operations=none the topic gets a truncate event in this case`)
    return [table, ...names.filter((name) => name !== table).slice(0, MAX_NAMES)]
  }
}

function formatNames(names: readonly string[]): string {
  return names.slice(0, MAX_NAMES).join(', ') + (names.length > MAX_NAMES ? ' and others' : '')
}
