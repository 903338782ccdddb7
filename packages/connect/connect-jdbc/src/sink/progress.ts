// Records are redelivered after a crash of the sink or of the source. On a table that is ahead of them, some do harm that later records do not repair: a
// delete cascades to newer rows, a large value is lost, a constraint is violated. So the transaction that writes such a table also records its progress.
import {
  type Schema,
  type SinkContext,
  type SinkRecord,
  STRING,
  type TopicDescription,
  type TopicPartition,
} from '@millrace/connect'
import { type Column, type Database, type TableName, tableSql } from '../database/database.ts'
import type { Session } from '../database/session.ts'
import { plainName } from '../database/table-name.ts'
import type { ParsedRecord } from './key-changes.ts'
import { NO_CHANGES, type RecentChanges, wasOvertaken, withChange } from './recent-changes.ts'
import { advancePosition, isBefore, isSamePosition, type LogPosition, parseLogPosition } from './source-position.ts'

/** What is stored of a partition. */
interface Applied {
  readonly topicId: string
  /** As in `TopicDescription`. */
  readonly restores?: number | undefined
  /** The offset after the last record. */
  readonly next: number
  /** The greatest timestamp so far. A later record at an earlier offset is another record. */
  readonly timestamp: number
  /** Of the last change that was applied, with the greatest time so far. */
  readonly position: LogPosition | null
  /** Absent if the earlier changes of the partition are unknown. */
  readonly recent?: RecentChanges | undefined
  /** The last record was a duplicate delete, whose tombstone has no position of its own. */
  readonly skipsTombstone: boolean
}

interface Checkpoint {
  /** Null if there is no note. */
  readonly applied: Applied | null
  /** The group has committed this offset, or a later one. Only an offset reset makes the sink read before it. */
  readonly committed: number
}

/** What a transaction records, with the offset of its last record in each partition. */
export type Checkpoints = ReadonlyMap<TopicPartition, Checkpoint & { readonly offset: number }>

const INT64: Schema = { type: 'int64' }
const COLUMNS = { connector: STRING, topic: STRING, topic_partition: INT64, committed_offset: INT64, applied: STRING }
const KEY_LENGTH = 3

/** The table of `progress.table`. */
export class Progress {
  private readonly table: TableName
  private readonly session: Session
  private readonly context: SinkContext<unknown>
  /** Null while the table does not exist. */
  private columns: readonly Column[] | null = null
  private isRefused = false
  private known = new WeakMap<TopicPartition, Checkpoint>()
  /** Notes that have the ID of another topic with the same name, until `inherit` has examined them. */
  private readonly foreign = new Map<TopicPartition, Checkpoint & { readonly applied: Applied }>()
  private readonly topics = new WeakMap<TopicPartition, TopicDescription>()
  private readonly noted = new Map<string, TopicPartition>()
  private readonly unsaved = new Map<TopicPartition, number>()
  /** The last offsets that this task has stored itself. They go back only when the partition is truncated. */
  private readonly reached = new WeakMap<TopicPartition, number>()

  constructor(table: TableName, session: Session, context: SinkContext<unknown>) {
    this.table = table
    this.session = session
    this.context = context
  }

  /** The table must be created before a transaction can record progress. */
  get isMissing(): boolean {
    return this.columns === null && !this.isRefused
  }

  /** Queries the cluster, so it runs outside the database retry loop. */
  async identify(sources: Iterable<TopicPartition>): Promise<void> {
    for (const source of sources)
      if (!this.topics.has(source)) this.topics.set(source, await this.context.topic(source.topic))
  }

  /** Reads the notes of new partitions, outside of a transaction. */
  async load(database: Database, sources: readonly TopicPartition[]): Promise<void> {
    const unknown = sources.filter((source) => !this.known.has(source))
    if (unknown.length > 0 && !this.isRefused)
      await this.unlessRefused(async () => {
        this.columns = await database.target(this.table)
        for (const source of unknown) this.known.set(source, await this.read(database, source))
      })
  }

  /** A note about the origin of a migrated topic is valid up to the end of the copied records. Queries the cluster. */
  async inherit(): Promise<void> {
    for (const [source, { applied, committed }] of this.foreign) {
      const origin = await this.context.origin(source)
      this.foreign.delete(source)
      if (origin?.id !== applied.topicId) continue
      const next = Math.min(applied.next, origin.endOffset)
      this.known.set(source, {
        applied: { ...applied, ...this.identity(source), next },
        committed: Math.min(committed, origin.endOffset),
      })
    }
  }

  hasCheckpoint(sources: readonly TopicPartition[]): boolean {
    return sources.some((source) => (this.known.get(source)?.applied ?? null) !== null)
  }

  /** After a failure it is unknown whether the last transaction was committed. */
  invalidate(): void {
    this.known = new WeakMap()
    this.foreign.clear()
  }

  async create(database: Database): Promise<void> {
    const columns = Object.entries(COLUMNS).map(
      ([name, schema], at) => `${name} ${database.typeFor(schema, at < KEY_LENGTH)} NOT NULL`,
    )
    const key = Object.keys(COLUMNS).slice(0, KEY_LENGTH).join()
    const sql = `CREATE TABLE IF NOT EXISTS ${tableSql(database, this.table)} (${columns.join(', ')}, PRIMARY KEY (${key}))`
    await this.unlessRefused(async () => {
      // Another task may create it at the same time.
      await database.execute(sql).catch(async (error: unknown) => {
        if ((await database.target(this.table)) === null) throw error
      })
    })
    this.invalidate()
  }

  /** Skips the steps that were already applied, and records the others in the open transaction. */
  async advance(
    database: Database,
    steps: readonly ParsedRecord[],
  ): Promise<{ fresh: readonly ParsedRecord[]; notes: Checkpoints }> {
    const checkpoints = new Map<TopicPartition, Checkpoint & { readonly offset: number }>()
    if (this.columns === null) return { fresh: steps, notes: checkpoints }
    const fresh: ParsedRecord[] = []
    for (const step of steps) {
      const { source, offset } = step.record
      const { applied: former, committed } = this.previousCheckpoint(step.record, checkpoints)
      const isDeadLetter = this.isDeadLetter(step.record)
      const { applied, isDuplicate } = after(
        former ?? { ...BEGINNING, ...(offset === 0 && { recent: NO_CHANGES }), ...this.identity(source) },
        step,
        { isDeadLetter },
      )
      checkpoints.set(source, { applied, committed, offset })
      const mayBeDuplicate =
        !isDeadLetter && step.event.before === null && isSamePosition(applied.position, former?.position ?? null)
      if (!isDuplicate) fresh.push(mayBeDuplicate ? { ...step, mayBeDuplicate } : step)
    }
    const rows = Array.from(checkpoints, ([source, one]) => [
      ...this.rowKey(source),
      one.committed,
      JSON.stringify(one.applied),
    ])
    await database.write([{ action: 'upsert', table: this.table, columns: this.columns, keyLength: KEY_LENGTH, rows }])
    return { fresh, notes: checkpoints }
  }

  /** The transaction with these notes is committed. */
  confirm(checkpoints: Checkpoints): void {
    for (const [source, checkpoint] of checkpoints) {
      this.known.set(source, checkpoint)
      this.reached.set(source, checkpoint.offset)
      this.noted.set(`${source.topic} ${source.partition}`, source)
      this.requestEarlyCommit(source)
    }
  }

  committed({ topic, partition }: TopicPartition, offset: number): void {
    const source = this.noted.get(`${topic} ${partition}`)
    if (source === undefined) return
    this.unsaved.set(source, offset)
    this.requestEarlyCommit(source)
  }

  /** Until a note has a committed offset, a reset looks like a crash. So the first commit, and the flush that notes it, do not wait for their interval. */
  private requestEarlyCommit(source: TopicPartition): void {
    if (this.known.get(source)?.committed === 0) this.context.requestCommit()
  }

  /** Records the committed offsets, by which the next task distinguishes an offset reset from a crash. */
  async saveCommitted(): Promise<void> {
    const { table, columns } = this
    const offsets = [...this.unsaved]
    if (columns === null || offsets.length === 0) return
    const rows = offsets.map(([source, offset]) => [...this.rowKey(source), offset])
    const database = await this.session.open()
    await database.write([{ action: 'update', table, columns: columns.slice(0, -1), keyLength: KEY_LENGTH, rows }])
    for (const [source, committed] of offsets) {
      const checkpoint = this.known.get(source)
      if (checkpoint !== undefined) this.known.set(source, { ...checkpoint, committed })
      if (this.unsaved.get(source) === committed) this.unsaved.delete(source)
    }
  }

  /** Whether the record was sent back from a dead letter queue that may be the one of this sink. */
  private isDeadLetter({ headers }: SinkRecord): boolean {
    const queue = this.context.properties['errors.deadletterqueue.topic.name'] ?? ''
    return queue !== '' && headers.some(({ key }) => key === 'millrace-sent-back')
  }

  /** What is still valid in a note when a record arrives: offsets may have gone back through log truncation or a reset. */
  private previousCheckpoint({ source, offset }: SinkRecord, checkpoints: Checkpoints): Checkpoint {
    const { applied, committed: saved } = checkpoints.get(source) ?? this.known.get(source) ?? NO_CHECKPOINT
    if (offset <= (checkpoints.get(source)?.offset ?? this.reached.get(source) ?? -1)) {
      this.unsaved.delete(source)
      return { applied: applied && { ...applied, next: 0 }, committed: 0 }
    }
    const committed = this.unsaved.get(source) ?? saved
    return offset < committed ? NO_CHECKPOINT : { applied, committed }
  }

  /**
   * A commit may still be in flight: that of a stalled task, or one whose connection was lost. Its transaction has locked the note, so a write
   * waits for it. A query would not, and cannot lock a row that is being inserted.
   */
  private async awaitWriters(database: Database, columns: readonly Column[], source: TopicPartition): Promise<void> {
    const rows = [[...this.rowKey(source), 0, '']]
    await database.execute(database.begin)
    try {
      await database.write([{ action: 'upsert', table: this.table, columns, keyLength: KEY_LENGTH, rows }])
    } finally {
      await database.execute('ROLLBACK').catch(() => undefined)
    }
  }

  private identity(source: TopicPartition): Pick<Applied, 'topicId' | 'restores'> {
    const topic = this.topics.get(source)
    return { topicId: topic?.id ?? '', restores: topic?.restores }
  }

  private rowKey({ topic, partition }: TopicPartition): readonly (string | number)[] {
    return [this.context.connector, topic, partition]
  }

  private async read(database: Database, source: TopicPartition): Promise<Checkpoint> {
    const { columns } = this
    if (columns === null) return NO_CHECKPOINT
    await this.awaitWriters(database, columns, source)
    const isOwn = this.rowKey(source).map((value, at) => {
      const column = columns[at] as Column
      return `${column.name} = ${database.defaultSql(value, column)}`
    })
    const sql = `SELECT committed_offset, applied FROM ${tableSql(database, this.table)} WHERE ${isOwn.join(' AND ')}`
    let found = NO_CHECKPOINT
    for await (const page of database.read({ sql, columns: [], pageRows: 2 }))
      for (const [committed, text] of page) {
        const applied = JSON.parse(String(text)) as Applied
        const checkpoint = { applied, committed: Number(committed) }
        const { topicId, restores } = this.identity(source)
        if (applied.topicId !== topicId) this.foreign.set(source, checkpoint)
        // After a restore, other records can have the noted offsets.
        else
          found =
            applied.restores === restores ? checkpoint : { ...checkpoint, applied: { ...applied, restores, next: 0 } }
      }
    return found
  }

  /** A user without privileges on the table could run the sink in versions that had no progress table. */
  private async unlessRefused(step: () => Promise<void>): Promise<void> {
    try {
      await step()
    } catch (error) {
      if (/lost|conflict/.test(this.session.classifyError(error))) throw error
      this.isRefused = true
      this.columns = null
      const table = plainName(this.table)
      this.context.log.warn({ table, error }, 'progress table cannot be used')
      this.context.status(
        `storing records, but duplicates after a crash are not detected, because the table ${table} cannot be used: ${(error as Error).message}. Grant privileges on it, or set progress.table`,
      )
    }
  }
}

const NO_CHECKPOINT: Checkpoint = { applied: null, committed: 0 }
const BEGINNING = { next: 0, timestamp: -1, position: null, skipsTombstone: false } as const

function after(
  last: Applied,
  step: ParsedRecord,
  { isDeadLetter }: { readonly isDeadLetter: boolean },
): { readonly applied: Applied; readonly isDuplicate: boolean } {
  const { record, event } = step
  if (record.offset < last.next && record.timestamp <= last.timestamp) return { applied: last, isDuplicate: true }
  const read = { ...last, next: record.offset + 1, timestamp: Math.max(last.timestamp, record.timestamp) }
  // The log position has passed a dead letter without storing it, and remains valid for the source's own records.
  if (isDeadLetter) return { applied: read, isDuplicate: false }
  if (event.source === null && event.operation === 'delete')
    return { applied: { ...read, skipsTombstone: false }, isDuplicate: last.skipsTombstone }
  const found = parseLogPosition(event)
  if (found !== null && isBefore(found, last.position) && !wasOvertaken(last.recent, step, found))
    return { applied: { ...read, skipsTombstone: event.operation === 'delete' }, isDuplicate: true }
  // Once a record is applied, all after it must be, also if they were before.
  const position = advancePosition(found, last.position)
  const recent = found === null ? last.recent : withChange(last.recent, step, found)
  return { applied: { ...read, position, recent, skipsTombstone: false }, isDuplicate: false }
}
