import { randomUUID } from 'node:crypto'
import type { Logger, SourceMap, SourcePosition, SourceRemoval } from '@millrace/connect'
import type { SnapshotConfig } from './config.ts'
import { compilePattern, type Pattern } from './names.ts'
import { TableRecords } from './table-records.ts'

/** The offset field that marks an unfinished snapshot as the recovery from a gap in the database's log. */
export const AFTER_GAP = 'snapshot_after_gap'

/** The warning for each reason why a topic is not a whole copy, if it cannot be repaired. Offsets store the keys. */
const WARNINGS = {
  former: (names: string) => `rows of a former table or partition stay in the topic of ${names}`,
  partition: (names: string) => `rows of a dropped or emptied partition stay in the topic of ${names}`,
  gap: (names: string) => `deleted rows may stay in the topic of ${names}`,
  missed: (names: string) => `the topic of ${names} may lack changes`,
  unread: (names: string) => `the topic of ${names} lacks rows that no snapshot has read`,
  altered: (names: string) => `the topic of ${names} may lack changes that ALTER TABLE made to its rows`,
  outdated: (names: string) => `the topic of ${names} has outdated records of all rows`,
  placeholder: (names: string) => `the topic of ${names} has placeholders for TOAST values`,
  rekeyed: (names: string) => `the topic of ${names} has rows under a former key`,
  doubled: (names: string) => `the topic of ${names} may have rows twice`,
  cascaded: (names: string) => `the topic of ${names} may lack changes of foreign keys with CASCADE or SET NULL`,
  prepared: (names: string) => `the topic of ${names} may lack changes of XA transactions that stayed prepared`,
  uncommitted: (names: string) => `the topic of ${names} has uncommitted rows of XA transactions`,
  requested: (names: string) => `the topic of ${names} differs from the table`,
}

/** Why a topic is not a whole copy of its table. */
export type Reason = keyof typeof WARNINGS

/** Whether a reason can leave rows that the table no longer has. A read ends the other reasons. */
export function leavesSurplus(reason: Reason): boolean {
  return !['unread', 'altered', 'outdated', 'placeholder'].includes(reason)
}

/** The reasons that leave nothing but rows that were removed with their table or partition. */
const ONLY_SURPLUS: ReadonlySet<string> = new Set<Reason>(['former', 'partition', 'gap'])

/** The maximum number of tables in one part of the status. The offsets list all of them. */
const MAX_NAMES = 50

/** The reasons why a topic is not whole, each with the ID of its last event. */
type Mark = Readonly<Partial<Record<Reason, string>>>

/**
 * Records for each table (`schema.table`) whether its topic is a whole copy. A table without a record counts as whole,
 * because the offsets of Debezium and of earlier releases have none.
 *
 * | event | what happens |
 * |---|---|
 * | `mark` | the table is not whole, for one more reason. A read or repair that has begun does not end that reason |
 * | `beginRead` | the table is being read. This replaces the reasons that a read ends |
 * | `finishRead`, `forgetRead` | the table is whole, unless reasons remain |
 * | `abandonRead` | the table is not whole, because rows are unread |
 * | `onRowsRead` | a requested incremental snapshot has finished, which ends the reasons that a read ends |
 * | `onTruncated`, `onRepaired` | all reasons end. A read that has begun must still finish |
 */
export class TableStates {
  private readonly config: SnapshotConfig
  private readonly log: Pick<Logger, 'info' | 'warn'>
  /** Users dismiss a mark by deleting its offset. */
  private readonly marks: TableRecords<Mark>
  /** Whether each table's last read is unfinished. */
  private readonly reads: TableRecords<boolean>
  /** Why the last repair of a table has failed. */
  private readonly failures = new Map<string, string>()
  private failureChanges = 0
  /** Why the log has had a gap, if this task has seen one. */
  private gap: string | null = null
  private readonly isExcluded: Pattern

  constructor({ config, log }: { readonly config: SnapshotConfig; readonly log: TableStates['log'] }) {
    this.config = config
    this.log = log
    this.marks = new TableRecords(config['topic.prefix'], 'stale_table', { encode: encodeMark, decode: decodeMark })
    this.reads = new TableRecords<boolean>(config['topic.prefix'], 'read_table', {
      encode: (isReading) => (isReading ? { reading: true } : { read: true }),
      decode: (offset) => 'reading' in offset,
    })
    this.isExcluded = compilePattern(config['reread.exclude.list'])
  }

  /** Increases whenever a state changes. */
  get version(): number {
    return this.marks.version + this.reads.version + this.failureChanges
  }

  /** The tables whose read has begun and not finished. After a restart, the connector resumes or abandons each. */
  get reading(): readonly string[] {
    return [...this.reads.all.keys()].filter((table) => this.isReading(table))
  }

  /** The tables that have a recorded state. */
  get tables(): readonly string[] {
    return [...new Set([...this.reads.all.keys(), ...this.marks.all.keys()])]
  }

  /** A suffix for the task status that names the tables that are not whole. It is empty if all are whole. */
  get status(): string {
    const { reading } = this
    const texts = [...this.marks.all.keys()].flatMap((table) => {
      const problem = this.excuse(table) ?? this.failures.get(table)
      return problem === undefined
        ? { table, key: '' }
        : this.reasonsOf(table).map((reason) => ({ table, key: `${reason} ${problem}` }))
    })
    const parts = Array.from(
      Map.groupBy(texts, ({ key }) => key),
      ([key, own]) => {
        const [names, space] = [formatNames(own.map(({ table }) => table)), key.indexOf(' ')]
        if (key === '') return `; repairing the topic of ${names}`
        return `; warning: ${WARNINGS[key.slice(0, space) as Reason](names)}: ${key.slice(space + 1)}`
      },
    )
    const unread = reading.length === 0 ? '' : `; not completely read yet: ${formatNames(reading)}`
    const gap = this.gap === null || !this.isAfterGap ? '' : `; warning: changes are missing: ${this.gap}`
    return unread + parts.slice(0, MAX_NAMES).join('') + gap
  }

  /** Whether the snapshot or the repairs that follow a gap may be unfinished. */
  private get isAfterGap(): boolean {
    return this.reads.all.values().some(Boolean) || this.marks.all.values().some((mark) => 'gap' in mark)
  }

  /** The tables whose topics are to be repaired, the longest unchanged mark first. */
  get repairable(): readonly string[] {
    return [...this.marks.all.keys()].filter((table) => !this.isReading(table) && this.excuse(table) === null)
  }

  restore(offsets: readonly SourcePosition[]): void {
    for (const records of [this.marks, this.reads]) records.restore(offsets)
  }

  isReading(table: string): boolean {
    return this.reads.all.get(table) === true
  }

  /** Records that a topic is not whole, and logs it. `cause` tells the operator what happened. */
  mark(table: string, reason: Reason, cause?: string): void {
    const mark = this.marks.all.get(table)
    if (cause !== undefined || mark?.[reason] === undefined)
      this.log.info({ table, ...(cause !== undefined && { reason: cause }) }, WARNINGS[reason](table))
    this.marks.set(table, { ...mark, [reason]: randomUUID() })
  }

  /** Makes the status give the cause of a gap in the log, until the topics that it has affected are repaired. */
  onGap(cause: string): void {
    this.gap = cause
  }

  /** Records a reason that the repair of `markId` has found, so that it outlasts a restart. That is no new event. */
  addReason(table: string, markId: string, reason: Reason): void {
    const mark = this.marks.all.get(table)
    if (mark !== undefined) this.marks.set(table, { [reason]: String(markId.split(',')[0]), ...mark })
  }

  /** Ends one reason, unless it has had an event after `markId`. */
  endReason(table: string, markId: string, ended: Reason): void {
    this.end(table, markId, (reason) => reason === ended)
  }

  /** Call this before the first row of a read of all rows, and before its truncate event. */
  beginRead(table: string): void {
    this.onRowsRead(table, this.markId(table))
    this.reads.set(table, true)
  }

  /** Call this with the last rows of a read, or after them. The table stays in `tables`. */
  finishRead(table: string): void {
    this.reads.set(table, false)
    if (this.gap !== null && !this.isAfterGap) this.gap = null
  }

  /** Ends a read, and removes its record. Reasons stay. */
  forgetRead(table: string): void {
    this.reads.set(table, undefined)
  }

  abandonRead(table: string): void {
    if (!this.isReading(table)) return
    this.forgetRead(table)
    this.mark(table, 'unread')
  }

  /** Called when a topic gets a truncate event. */
  onTruncated(table: string): void {
    this.onRepaired(table, this.markId(table))
  }

  /** Returns a table's reasons, or only those with an event after `markId`. */
  reasonsOf(table: string, markId = ''): readonly Reason[] {
    const events = Object.entries(this.marks.all.get(table) ?? {})
    return events.filter(([, id]) => !markId.split(',').includes(id)).map(([reason]) => reason as Reason)
  }

  /** Identifies the events that have marked a table so far. It is empty if the table has no mark. */
  markId(table: string): string {
    return Object.values(this.marks.all.get(table) ?? {}).join()
  }

  /** Ends the reasons that a read ends. The read began after `markId`. */
  onRowsRead(table: string, markId: string | undefined): void {
    this.end(table, markId, (reason) => !leavesSurplus(reason))
  }

  /** Ends the reasons that a table had when its repair began, after `markId`. */
  onRepaired(table: string, markId: string): void {
    if (this.failures.delete(table)) this.failureChanges++
    this.end(table, markId, () => true)
    if (this.gap !== null && !this.isAfterGap) this.gap = null
  }

  /** Ends the selected reasons, unless they have had an event after `markId`. */
  private end(table: string, markId: string | undefined, isEnded: (reason: Reason) => boolean): void {
    const newer = this.reasonsOf(table, markId)
    const left = Object.entries(this.marks.all.get(table) ?? {}).filter(
      ([reason]) => newer.includes(reason as Reason) || !isEnded(reason as Reason),
    )
    if (left.length === 0) this.failures.delete(table)
    this.marks.set(table, left.length === 0 ? undefined : Object.fromEntries(left))
  }

  /** Makes the status warn about a table until a later repair succeeds. */
  onRepairFailed(table: string, problem: string): void {
    if (this.failures.get(table) === problem || !this.marks.all.has(table)) return
    this.log.warn({ table, reason: problem }, 'a topic cannot be repaired')
    this.failures.set(table, problem)
    this.failureChanges++
  }

  /** Returns the setting that keeps a table from being repaired, or null. A requested repair overrides them all. */
  private excuse(table: string): string | null {
    const reasons = this.reasonsOf(table)
    if (reasons.includes('requested')) return null
    const { config } = this
    const skipped = config['skipped.operations'] ?? []
    const isSkipped = (operation: string): boolean =>
      operation === 't' ? reasons.every((reason) => ONLY_SURPLUS.has(reason)) : 'cur'.includes(operation)
    const operation = skipped.find(isSkipped)
    if (operation !== undefined) return `skipped.operations contains ${operation}`
    if (config['snapshot.mode'] === 'initial_only') return 'snapshot.mode is initial_only'
    return this.isExcluded(table) ? 'reread.exclude.list matches it, so run millrace connector verify --repair' : null
  }

  /**
   * Puts the changed states before the items, so that no offset passes an event whose effect is not stored. Without
   * items the states wait, because they would begin a Kafka transaction that nothing ends.
   */
  saveWith<Item>(items: readonly Item[]): readonly (Item | SourcePosition | SourceRemoval)[] {
    if (items.length === 0) return items
    const [marks, reads] = [this.marks.takeChanges(), this.reads.takeChanges()]
    if (marks.length + reads.length === 0) return items
    // A commit can end after any of these, so those that keep a table in the status come first.
    const { begun = [], ended = [] } = Object.groupBy(reads, ({ sourceOffset }) =>
      sourceOffset?.['reading'] === true ? 'begun' : 'ended',
    )
    return [...begun, ...marks, ...ended, ...items]
  }
}

function encodeMark(mark: Mark): SourceMap {
  return { id: Object.values(mark).join(), reasons: Object.keys(mark).join() }
}

/** Earlier releases have one ID for all reasons. An unknown reason counts as missed changes. */
function decodeMark({ id, reasons }: SourceMap): Mark {
  const [ids, names] = [String(id).split(','), String(reasons).split(',')]
  return Object.fromEntries(
    names.map((name, at) => [Object.hasOwn(WARNINGS, name) ? name : 'missed', ids[at] ?? ids[0]]),
  )
}

/** Lists table names for the task status. */
export function formatNames(names: readonly string[]): string {
  const more = names.length - MAX_NAMES
  return names.slice(-MAX_NAMES).join(', ') + (more > 0 ? ` and ${more} others` : '')
}
