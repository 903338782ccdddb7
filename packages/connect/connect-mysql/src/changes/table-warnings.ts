import type { StaleTopics } from '@millrace/cdc'
import type { Logger } from '@millrace/connect'
import type { Path } from '../statements/alter-table.ts'

const WARNINGS = {
  former:
    'a table was replaced, and rows of the former table stay in the topic, because skipped.operations skips truncate events',
  partition:
    'a partition was dropped or emptied, and its rows stay in the topic, because skipped.operations skips truncate events',
  unread: 'the rows of a replaced table are not read, because snapshot.include.collection.list excludes it',
  gap: 'changes are missing, and deleted rows may stay in the topic, because skipped.operations skips truncate events',
  missed: 'changes are missing, and the new snapshot does not read all rows; run millrace connector verify --repair',
  prepared:
    'the snapshot may lack the changes of XA transactions that stayed prepared; run millrace connector verify --repair when they have ended',
  altered:
    'ALTER TABLE has filled or rounded a column, and the topic lacks these values for any earlier rows; run millrace connector verify --repair',
  uncommitted:
    'too many XA transactions were prepared at once, so rows were written before their commit; end those that XA RECOVER lists, and run millrace connector verify --repair',
  merged:
    'changes of a new table were skipped up to a snapshot of its rows, because their columns are unknown without binlog_row_metadata=FULL',
}

/** The maximum number of tables named in a warning. The most recent ones are shown. */
const MAX_NAMES = 10

/**
 * Warns when a topic does not reflect everything that happened to its table. Warnings are logged, and stay in the task
 * status until a truncate event or a repair corrects the topic.
 */
export class TableWarnings {
  private readonly log: Logger
  private readonly stale: StaleTopics
  private shownVersion = 0

  constructor(log: Logger, stale: StaleTopics) {
    this.log = log
    this.stale = stale
  }

  get hasNewStatus(): boolean {
    return this.stale.version !== this.shownVersion
  }

  /** Returns a suffix for the task status; empty without warnings. */
  takeStatus(): string {
    this.shownVersion = this.stale.version
    const parts = Object.entries(WARNINGS).map(([kind, text]) => {
      const all = this.stale.tables(kind)
      const more = all.length > MAX_NAMES ? ' and others, see the offsets' : ''
      return all.length === 0 ? '' : `; ${text}: ${all.slice(-MAX_NAMES).join(', ')}${more}`
    })
    return parts.join('')
  }

  add(kind: keyof typeof WARNINGS, path: Path): void {
    const table = path.join('.')
    this.log.warn({ table }, WARNINGS[kind])
    this.stale.add(table, kind)
  }
}
