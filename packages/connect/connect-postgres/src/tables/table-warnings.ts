import type { StaleTopics } from '@millrace/cdc'
import type { Logger } from '@millrace/connect'
import { plainName } from './topic-tables.ts'

/** The maximum number of tables named in the status. */
const MAX_NAMES = 10

/** Warns, in the log and the task status, about topics that no longer match their tables. */
export class TableWarnings {
  private readonly log: Logger
  private readonly stale: StaleTopics
  private missing: readonly string[] = []

  constructor(log: Logger, stale: StaleTopics) {
    this.log = log
    this.stale = stale
  }

  /** A suffix for the task status; empty without warnings. */
  get status(): string {
    const { stale, missing } = this
    const [former, deleted, unread] = [stale.tables('former'), stale.tables('gap'), stale.tables('missed')]
    const parts = [
      former.length > 0 &&
        `rows of a former table or partition stay in the topic of ${formatNames(former)}, because skipped.operations contains t`,
      deleted.length > 0 &&
        `deleted rows may stay in the topic of ${formatNames(deleted)}, because skipped.operations contains t`,
      unread.length > 0 &&
        `the topic of ${formatNames(unread)} may lack changes: run millrace connector verify --repair`,
      missing.length > 0 &&
        `${formatNames(missing)} was replaced by a table that is not in the publication, and is not read`,
    ]
    return parts.map((part) => (part === false ? '' : `; warning: ${part}`)).join('')
  }

  /** Warns that a table was replaced, but its topic gets no truncate event. */
  replaced(table: string): void {
    this.stay('former', table, 'a table was replaced, and rows of the former table stay in the topic')
  }

  lostPartition(table: string): void {
    this.stay('former', table, 'a partition was detached or dropped, and its rows stay in the topic')
  }

  /**
   * Warns that deleted rows stay in a table's topic: the deletes were missed, and the table is reread without a
   * truncate event.
   */
  missedDeletions(table: string): void {
    this.stay('gap', table, 'changes of a table are missing, and rows that were deleted meanwhile stay in the topic')
  }

  /** Warns that a topic may lack changes, and that no snapshot makes up for them. */
  missedChanges(table: string, reason: string): void {
    this.log.warn({ table, reason }, 'a topic may lack changes; run millrace connector verify --repair')
    this.stale.add(plainName(table), 'missed')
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

  private stay(reason: 'former' | 'gap', table: string, what: string): void {
    this.log.warn({ table }, `${what}; with skipped.operations=none the topic gets a truncate event in this case`)
    this.stale.add(plainName(table), reason)
  }
}

function formatNames(names: readonly string[]): string {
  return names.slice(-MAX_NAMES).join(', ') + (names.length > MAX_NAMES ? ' and others' : '')
}
