import { randomUUID } from 'node:crypto'
import { EXACT_TYPES, type Logger, type SourceMap, type SourcePosition, type SourceRemoval } from '@millrace/connect'
import { KEYED } from './key-schemas.ts'
import { PROTECTED } from './protected-columns.ts'
import { NAMED } from './topic-names.ts'
import type { EventConfig } from './config.ts'
import { compilePattern, type Pattern } from './names.ts'
import { REQUEST } from './repair-requests.ts'
import { RULES } from './rule-changes.ts'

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

/** The fields that name the table in a source partition. Users dismiss a mark by deleting its offset. */
const MARK = 'stale_table'
const READ = 'read_table'

/** Whether a topic is a whole copy of its table. `since` is null if no read is recorded. */
export type TableState<Position> =
  | { readonly kind: 'whole'; readonly since: Position | null }
  | { readonly kind: 'reading' }
  | { readonly kind: 'not-whole'; readonly reasons: readonly Reason[] }

/** What `TableStates` needs from its connector. A position is a number or an object that survives JSON. */
export interface TableStatesOptions<Position> {
  readonly config: EventConfig & { readonly 'snapshot.mode': string }
  readonly log: Pick<Logger, 'info' | 'warn'>
  /** Whether a change at `change` is contained in a read at `read`. */
  readonly isBefore: (change: Position, read: Position) => boolean
}

interface Mark {
  /** Changes with each event, so that a repair clears only the events that preceded its comparison. */
  readonly id: string
  readonly reasons: readonly Reason[]
}

const READING = 'reading'

/**
 * Records for each table (`schema.table`) whether its topic is a whole copy. A table without a record counts as whole,
 * because the offsets of Debezium and of earlier releases have none.
 *
 * | event | what happens |
 * |---|---|
 * | `mark` | the table is not whole, for one more reason. A read that has already begun does not end that reason |
 * | `beginRead` | the table is being read. This replaces the reasons that a read ends |
 * | `finishRead` | the table is whole since the read's position, unless reasons remain |
 * | `abandonRead` | the table is not whole, because rows are unread |
 * | `onRowsRead` | a requested incremental snapshot has finished, which ends the reasons that a read ends |
 * | `onTruncated`, `onRepaired` | all reasons end. A read that has begun must still finish |
 *
 * Each table has its own source partitions, so that the offsets of changes do not grow.
 */
export class TableStates<Position> {
  /** Increases whenever a state changes. */
  version = 0
  private readonly options: TableStatesOptions<Position>
  private readonly marks = new Map<string, Mark>()
  private readonly reads = new Map<string, Position | typeof READING>()
  private readonly unsaved = { [MARK]: new Set<string>(), [READ]: new Set<string>() }
  /** Why the last repair of a table has failed. */
  private readonly failures = new Map<string, string>()
  private readonly server: string
  private readonly isExcluded: Pattern
  private isRestored = false

  constructor(options: TableStatesOptions<Position>) {
    this.options = options
    this.server = options.config['topic.prefix']
    this.isExcluded = compilePattern(options.config['reread.exclude.list'])
  }

  /** Whether a source partition stores the state of a table, rather than a position in the log. */
  static isState(sourcePartition: SourceMap): boolean {
    return [MARK, READ, REQUEST, NAMED, KEYED, RULES, ...PROTECTED, EXACT_TYPES].some(
      (field) => field in sourcePartition,
    )
  }

  /** The tables whose read has begun and not finished. After a restart, the connector resumes or abandons each. */
  get reading(): readonly string[] {
    return [...this.reads].filter(([, read]) => read === READING).map(([table]) => table)
  }

  /** The tables that have a recorded state. */
  get tables(): readonly string[] {
    return [...new Set([...this.reads.keys(), ...this.marks.keys()])]
  }

  /** A suffix for the task status that names the tables that are not whole. It is empty if all are whole. */
  get status(): string {
    const { reading } = this
    const texts = [...this.marks].flatMap(([table, { reasons }]) => {
      const problem = this.excuse(table, reasons) ?? this.failures.get(table)
      return problem === undefined
        ? { table, key: '' }
        : reasons.map((reason) => ({ table, key: `${reason} ${problem}` }))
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
    return unread + parts.slice(0, MAX_NAMES).join('')
  }

  /** The tables whose topics are to be repaired, the longest unchanged mark first. */
  get repairable(): readonly string[] {
    return [...this.marks]
      .filter(([table, { reasons }]) => this.reads.get(table) !== READING && this.excuse(table, reasons) === null)
      .map(([table]) => table)
  }

  /** Takes over the committed states. Only the first call has an effect. */
  restore(offsets: readonly SourcePosition[]): void {
    if (this.isRestored) return
    this.isRestored = true
    for (const { sourcePartition, sourceOffset } of offsets) {
      const { server, [MARK]: marked, [READ]: read } = sourcePartition
      const { id, reasons, since } = sourceOffset
      if (server !== this.server) continue
      if (typeof marked === 'string') this.marks.set(marked, { id: String(id), reasons: parseReasons(reasons) })
      if (typeof read === 'string')
        this.reads.set(read, typeof since === 'string' ? (JSON.parse(since) as Position) : READING)
    }
    this.version++
  }

  of(table: string): TableState<Position> {
    const [mark, read = null] = [this.marks.get(table), this.reads.get(table)]
    if (read === READING) return { kind: 'reading' }
    return mark === undefined ? { kind: 'whole', since: read } : { kind: 'not-whole', reasons: mark.reasons }
  }

  /** Whether the table's last finished read already contains a change. Such a change must not be applied over it. */
  isOutdated(table: string, change: Position): boolean {
    const read = this.reads.get(table)
    return read !== undefined && read !== READING && this.options.isBefore(change, read)
  }

  /** Records that a topic is not whole, and logs it. `cause` tells the operator what happened. */
  mark(table: string, reason: Reason, cause?: string): void {
    const reasons = new Set(this.marks.get(table)?.reasons)
    if (cause !== undefined || !reasons.has(reason))
      this.options.log.info({ table, ...(cause !== undefined && { reason: cause }) }, WARNINGS[reason](table))
    this.setMark(table, { id: randomUUID(), reasons: [...reasons.add(reason)] })
  }

  /** Records whether the running repair must read all rows, also after a restart. That is no new event. */
  setOutdated(table: string, isOutdated: boolean): void {
    const mark = this.marks.get(table)
    if (mark === undefined || mark.reasons.includes('outdated') === isOutdated) return
    const others = mark.reasons.filter((reason) => reason !== 'outdated')
    const reasons = isOutdated ? [...others, 'outdated' as const] : others
    this.setMark(table, reasons.length === 0 ? null : { id: mark.id, reasons })
  }

  /** Call this before the first row of a read of all rows, and before its truncate event. */
  beginRead(table: string): void {
    this.onRowsRead(table, this.markId(table))
    this.setRead(table, READING)
  }

  /**
   * Call this with the last rows of a read, or after them. The rows contain all changes before `position`. Pass null
   * if streaming has already passed those changes: the table then needs no offset of its own. The call has no effect
   * unless the table is being read. The creation of an empty table counts as a read that begins and finishes.
   */
  finishRead(table: string, position: Position | null): void {
    if (this.reads.get(table) === READING) this.setRead(table, position)
  }

  abandonRead(table: string): void {
    if (this.reads.get(table) !== READING) return
    this.setRead(table, null)
    this.mark(table, 'unread')
  }

  /** Removes the record of a read, because the table is gone or the position has lost its meaning. Reasons stay. */
  forgetRead(table: string): void {
    this.setRead(table, null)
  }

  /** Called when a topic gets a truncate event. */
  onTruncated(table: string): void {
    this.setMark(table, null)
  }

  reasonsOf(table: string): readonly Reason[] {
    return this.marks.get(table)?.reasons ?? []
  }

  /** Identifies the table's current reasons. A new event changes it. */
  markId(table: string): string | undefined {
    return this.marks.get(table)?.id
  }

  /** Ends the reasons that a read ends, unless an event has followed `markId`. The read began after that mark. */
  onRowsRead(table: string, markId: string | undefined): void {
    const mark = this.marks.get(table)
    if (mark === undefined || mark.id !== markId) return
    const reasons = mark.reasons.filter(leavesSurplus)
    this.setMark(table, reasons.length === 0 ? null : { id: mark.id, reasons })
  }

  /** Ends the reasons that a table had when its repair began, unless an event has followed `markId`. */
  onRepaired(table: string, markId: string | undefined): void {
    if (this.failures.delete(table)) this.version++
    if (this.markId(table) === markId) this.setMark(table, null)
  }

  /** Makes the status warn about a table until a later repair succeeds. */
  onRepairFailed(table: string, problem: string): void {
    if (this.failures.get(table) === problem || !this.marks.has(table)) return
    this.options.log.warn({ table, reason: problem }, 'a topic cannot be repaired')
    this.failures.set(table, problem)
    this.version++
  }

  /** Returns the setting that keeps a table from being repaired, or null. A requested repair overrides them all. */
  private excuse(table: string, reasons: readonly Reason[]): string | null {
    if (reasons.includes('requested')) return null
    const { config } = this.options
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
    const { [MARK]: marks, [READ]: reads } = this.unsaved
    if (marks.size + reads.size === 0 || items.length === 0) return items
    // A commit can end after any of these, so those that keep a table in the status come first.
    const changes = [
      ...[...reads].filter((table) => this.reads.get(table) === READING).map((table) => this.readOffset(table)),
      ...[...marks].map((table) => this.markOffset(table)),
      ...[...reads].filter((table) => this.reads.get(table) !== READING).map((table) => this.readOffset(table)),
    ]
    marks.clear()
    reads.clear()
    return [...changes, ...items]
  }

  private markOffset(table: string): SourcePosition | SourceRemoval {
    const [mark, sourcePartition] = [this.marks.get(table), { server: this.server, [MARK]: table }]
    if (mark === undefined) return { sourcePartition, sourceOffset: null }
    return { sourcePartition, sourceOffset: { id: mark.id, reasons: mark.reasons.join() } }
  }

  private readOffset(table: string): SourcePosition | SourceRemoval {
    const [read, sourcePartition] = [this.reads.get(table), { server: this.server, [READ]: table }]
    if (read === undefined) return { sourcePartition, sourceOffset: null }
    return { sourcePartition, sourceOffset: read === READING ? { reading: true } : { since: JSON.stringify(read) } }
  }

  private setMark(table: string, mark: Mark | null): void {
    if (!this.marks.delete(table) && mark === null) return
    if (mark === null) this.failures.delete(table)
    else this.marks.set(table, mark)
    this.unsaved[MARK].add(table)
    this.version++
  }

  private setRead(table: string, read: Position | typeof READING | null): void {
    if ((this.reads.get(table) ?? null) === read) return
    if (read === null) this.reads.delete(table)
    else this.reads.set(table, read)
    this.unsaved[READ].add(table)
    this.version++
  }
}

/** A reason of another release counts as missed changes, so that the status still names the table. */
function parseReasons(text: SourceMap[string] | undefined): readonly Reason[] {
  return String(text)
    .split(',')
    .map((reason) => (Object.hasOwn(WARNINGS, reason) ? (reason as Reason) : 'missed'))
}

/** Lists table names for the task status. */
export function formatNames(names: readonly string[]): string {
  const more = names.length - MAX_NAMES
  return names.slice(-MAX_NAMES).join(', ') + (more > 0 ? ` and ${more} others` : '')
}
