// Records are redelivered after the sink or the source crashes. Replaying them on a table that already has newer data
// can do permanent harm: a delete cascades to newer rows, a large value is lost, or a constraint is violated. So the
// sink stores a checkpoint in the same transaction as the rows, and uses it to skip duplicates.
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

/** How far a partition has been applied to the database. */
interface Applied {
  readonly topicId: string
  /** The value of `TopicDescription.restores` when the checkpoint was written. */
  readonly restores?: number | undefined
  /** The offset after the last record. */
  readonly next: number
  /** The highest record timestamp so far. A record with an old offset but a later timestamp is new, not a duplicate. */
  readonly timestamp: number
  /**
   * The source log position of the last applied change. Its `ms` field is the highest timestamp of any change so far.
   */
  readonly position: LogPosition | null
  /** Digests of the most recent changes. Absent if the partition's earlier changes are unknown. */
  readonly recent?: RecentChanges | undefined
  /** Whether the last record was a duplicate delete. Its tombstone has no log position, and must be skipped as well. */
  readonly skipsTombstone: boolean
}

interface Checkpoint {
  /** The stored progress, or null if the partition has no checkpoint. */
  readonly applied: Applied | null
  /**
   * A lower bound on the consumer group's committed offset. Receiving a record below this offset means that the group's
   * offsets were reset.
   */
  readonly committed: number
}

/** The checkpoints that a transaction writes, each with the offset of the partition's last record. */
export type Checkpoints = ReadonlyMap<TopicPartition, Checkpoint & { readonly offset: number }>

const INT64: Schema = { type: 'int64' }
const COLUMNS = { connector: STRING, topic: STRING, topic_partition: INT64, committed_offset: INT64, applied: STRING }
const KEY_LENGTH = 3

/** Reads and writes the checkpoints in the table that `progress.table` names. */
export class Progress {
  private readonly table: TableName
  private readonly session: Session
  private readonly context: SinkContext<unknown>
  /** The columns of the progress table, or null while it does not exist. */
  private columns: readonly Column[] | null = null
  private isRefused = false
  private known = new WeakMap<TopicPartition, Checkpoint>()
  /** Checkpoints written for a different topic with the same name. They stay here until `inherit` examines them. */
  private readonly foreign = new Map<TopicPartition, Checkpoint & { readonly applied: Applied }>()
  private readonly topics = new WeakMap<TopicPartition, TopicDescription>()
  private readonly noted = new Map<string, TopicPartition>()
  private readonly unsaved = new Map<TopicPartition, number>()
  /** The last offset that this task has stored for each partition. It decreases only if the partition is truncated. */
  private readonly reached = new WeakMap<TopicPartition, number>()

  constructor(table: TableName, session: Session, context: SinkContext<unknown>) {
    this.table = table
    this.session = session
    this.context = context
  }

  /** Whether the progress table still has to be created. */
  get isMissing(): boolean {
    return this.columns === null && !this.isRefused
  }

  /** Looks up the topics of the partitions. This queries the cluster, so it runs outside the database retry loop. */
  async identify(sources: Iterable<TopicPartition>): Promise<void> {
    for (const source of sources)
      if (!this.topics.has(source)) this.topics.set(source, await this.context.topic(source.topic))
  }

  /** Reads the checkpoints of new partitions, outside of a transaction. */
  async load(database: Database, sources: readonly TopicPartition[]): Promise<void> {
    const unknown = sources.filter((source) => !this.known.has(source))
    if (unknown.length > 0 && !this.isRefused)
      await this.unlessRefused(async () => {
        this.columns = await database.target(this.table)
        for (const source of unknown) this.known.set(source, await this.read(database, source))
      })
  }

  /**
   * Adopts checkpoints that were written for the original topic before a migration. Such a checkpoint is still valid
   * for the offsets that the migration copied. This method sends requests to the cluster.
   */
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

  /** Discards the cached checkpoints after a failure, because the last transaction may or may not have committed. */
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
      // Another task may be creating the table at the same time.
      await database.execute(sql).catch(async (error: unknown) => {
        if ((await database.target(this.table)) === null) throw error
      })
    })
    this.invalidate()
  }

  /** Filters out the records that were already applied, and writes the new checkpoints in the open transaction. */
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

  /** Called once the transaction that wrote these checkpoints has committed. */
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

  /**
   * Requests a partition's first offset commit without waiting for the interval. Until a checkpoint includes a
   * committed offset, an offset reset cannot be distinguished from a crash.
   */
  private requestEarlyCommit(source: TopicPartition): void {
    if (this.known.get(source)?.committed === 0) this.context.requestCommit()
  }

  /** Saves the committed offsets, so that the next task can distinguish an offset reset from a crash. */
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

  /** Whether the record may have been resubmitted to its topic from this sink's dead letter queue. */
  private isDeadLetter({ headers }: SinkRecord): boolean {
    const queue = this.context.properties['errors.deadletterqueue.topic.name'] ?? ''
    return queue !== '' && headers.some(({ key }) => key === 'millrace-sent-back')
  }

  /**
   * Returns the part of the checkpoint that still applies to this record. Offsets may have gone backwards after a log
   * truncation or an offset reset.
   */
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
   * Waits for any transaction that a stalled task or a lost connection may still commit.
   *
   * Such a transaction holds a lock on the checkpoint row, so this method blocks by writing that row, and then rolls
   * back. A SELECT would not work, because it cannot see or lock a row whose insert is uncommitted.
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
        // After a restore, offsets may be reused for different records, so discard the stored offset.
        else
          found =
            applied.restores === restores ? checkpoint : { ...checkpoint, applied: { ...applied, restores, next: 0 } }
      }
    return found
  }

  /**
   * Runs a step on the progress table. If the table is unusable, for example for lack of privileges, duplicate
   * detection is turned off instead of failing the task. Sinks that were set up before the table was introduced thus
   * keep working.
   */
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
  // A record that is sent back from the dead letter queue has an old log position, but was never stored, so it is not a
  // duplicate. Leave the checkpoint's position unchanged, because it is still needed to check the records that come
  // directly from the source.
  if (isDeadLetter) return { applied: read, isDuplicate: false }
  if (event.source === null && event.operation === 'delete')
    return { applied: { ...read, skipsTombstone: false }, isDuplicate: last.skipsTombstone }
  const found = parseLogPosition(event)
  if (found !== null && isBefore(found, last.position) && !wasOvertaken(last.recent, step, found))
    return { applied: { ...read, skipsTombstone: event.operation === 'delete' }, isDuplicate: true }
  // If this change arrived late, the position moves backwards. That is intended: the late change may overwrite newer
  // data, so the newer changes must be applied again when they are redelivered.
  const position = advancePosition(found, last.position)
  const recent = found === null ? last.recent : withChange(last.recent, step, found)
  return { applied: { ...read, position, recent, skipsTombstone: false }, isDuplicate: false }
}
