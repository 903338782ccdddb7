// Records are redelivered after the sink or the source crashes. Replaying them on a table that already has newer data
// can do permanent harm: a delete cascades to newer rows, a large value is lost, or a constraint is violated. So the
// sink stores a checkpoint in the same transaction as the rows, and uses it to skip duplicates.
import {
  isNewKeyHalf,
  type Schema,
  type SinkContext,
  type SinkRecord,
  STRING,
  type TopicDescription,
  type TopicPartition,
} from '@millrace/connect'
import {
  type Column,
  type Database,
  interrupt,
  SetupError,
  type TableName,
  tableSql,
  type Write,
} from '../database/database.ts'
import type { Session } from '../database/session.ts'
import { plainName } from '../database/table-name.ts'
import {
  type Applied,
  BEGINNING,
  formatApplied,
  mayBeDuplicate,
  parseApplied,
  repeatsLastChange,
  rowNumber,
  wasRead,
  withChange,
  withRecord,
} from './applied.ts'
import { ChangeHistory, MAX_PAGES } from './change-history.ts'
import type { ParsedRecord } from './key-changes.ts'
import type { SinkConfig } from './sink-config.ts'
import { isBefore, type LogPosition, parseLogPosition } from './source-position.ts'
import type { Tables } from './tables.ts'

export interface SinkDeps {
  readonly session: Session
  readonly tables: Tables
  readonly context: SinkContext<SinkConfig>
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

/** A partition's checkpoint while a transaction advances it. */
interface Advancing {
  applied: Applied
  committed: number
  offset: number
  readonly history: ChangeHistory
}

const INT64: Schema = { type: 'int64' }
const COLUMNS = { connector: STRING, topic: STRING, topic_partition: INT64, committed_offset: INT64, applied: STRING }
const KEY_LENGTH = 3
const VERIFY = 'Run millrace connector verify'

/** Reads and writes the checkpoints in the table that `progress.table` names. */
export class Progress {
  private readonly table: TableName
  private readonly session: Session
  private readonly tables: Tables
  private readonly context: SinkContext<SinkConfig>
  /** The columns of the progress table, or null while it does not exist. */
  private columns: readonly Column[] | null = null
  private known = new WeakMap<TopicPartition, Checkpoint>()
  private readonly topics = new WeakMap<TopicPartition, TopicDescription>()
  private readonly noted = new Map<string, TopicPartition>()
  private readonly unsaved = new Map<TopicPartition, number>()
  /** The last offset that this task has stored for each partition. It decreases only if the partition is truncated. */
  private readonly reached = new WeakMap<TopicPartition, number>()
  /** The partitions whose late changes this task has reported. */
  private readonly warned = new WeakSet<TopicPartition>()
  /** The partitions for which this task has reported that it skips changes older than the history. */
  private readonly unproved = new WeakSet<TopicPartition>()

  constructor(table: TableName, { session, tables, context }: SinkDeps) {
    this.tables = tables
    this.table = table
    this.session = session
    this.context = context
  }

  /** Whether the progress table still has to be created. */
  get isMissing(): boolean {
    return this.columns === null
  }

  /** Looks up the topics of the partitions. This queries the cluster, so it runs outside the database retry loop. */
  async identify(sources: Iterable<TopicPartition>): Promise<void> {
    for (const source of sources)
      if (!this.topics.has(source)) this.topics.set(source, await this.context.topic(source.topic))
  }

  /** Reads the checkpoints of new partitions, outside of a transaction. */
  async load(database: Database, sources: readonly TopicPartition[]): Promise<void> {
    const unknown = sources.filter((source) => !this.known.has(source))
    if (unknown.length > 0) this.columns = await this.withAdvice(() => database.target(this.table))
    for (const source of unknown)
      this.known.set(source, await this.inherit(source, await this.withAdvice(() => this.read(database, source))))
  }

  /** A checkpoint of another topic with the same name is valid only for the offsets that a migration has copied. */
  private async inherit(source: TopicPartition, { applied, committed }: Checkpoint): Promise<Checkpoint> {
    const identity = this.identity(source)
    if (applied === null || applied.topicId === identity.topicId) return { applied, committed }
    const origin = await this.context.origin(source).catch(interrupt)
    if (origin?.id !== applied.topicId) return NO_CHECKPOINT
    return {
      applied: { ...applied, ...identity, next: Math.min(applied.next, origin.endOffset), epoch: undefined },
      committed: Math.min(committed, origin.endOffset),
    }
  }

  hasCheckpoint(sources: readonly TopicPartition[]): boolean {
    return sources.some((source) => (this.known.get(source)?.applied ?? null) !== null)
  }

  /** Discards the cached checkpoints after a failure, because the last transaction may or may not have committed. */
  invalidate(): void {
    this.known = new WeakMap()
  }

  async create(database: Database): Promise<void> {
    const fields = Object.entries(COLUMNS).map(([name, schema]) => ({ name, schema, of: () => null }))
    const layout = { fields, keyLength: KEY_LENGTH, isDeletion: false, isChangeEvent: false }
    await this.withAdvice(() => this.tables.change(database, { kind: 'create', table: this.table, layout }))
    this.invalidate()
  }

  /** Writes a row that is no checkpoint, outside of a transaction. */
  async writeRow(database: Database, place: TopicPartition, values: readonly [number, string]): Promise<void> {
    if ((await this.withAdvice(() => database.target(this.table))) === null) await this.create(database)
    await this.withAdvice(async () => {
      this.columns = await database.target(this.table)
      await this.upsert(database, [[...this.rowKey(place), ...values]])
    })
  }

  /** Selects a value from this connector's rows about a topic, or from all rows. Null if there is none. */
  async select(database: Database, [value, condition]: readonly [string, string], of?: TopicPartition) {
    this.columns ??= await database.target(this.table)
    if (this.columns === null) return null
    const from = of ? `${this.rowsSql(database, of)} AND` : `FROM ${tableSql(database, this.table)} WHERE`
    return database.firstValue(`SELECT ${value} ${from} ${condition} LIMIT 1`)
  }

  private upsert(database: Database, rows: Write['rows']): Promise<void> {
    const { table, columns } = this
    return database.write([{ action: 'upsert', table, columns: columns ?? [], keyLength: KEY_LENGTH, rows }])
  }

  /** Filters out the records that were already applied, and writes the new checkpoints in the open transaction. */
  async advance(
    database: Database,
    steps: readonly ParsedRecord[],
  ): Promise<{ fresh: readonly ParsedRecord[]; notes: Checkpoints }> {
    const open = new Map<TopicPartition, Advancing>()
    if (this.columns === null) return { fresh: steps, notes: open }
    const fresh: ParsedRecord[] = []
    for (const step of steps) {
      const { record, event } = step
      const own = this.moveTo(database, record, open)
      const last = own.applied
      if (wasRead(last, record)) continue
      const found = parseLogPosition(event)
      if (this.isDeadLetter(record)) {
        // The record has an old log position, but was never stored. The checkpoint keeps its position, which is still
        // needed to check the records that come directly from the source.
        own.applied = withRecord(last, record, last)
        fresh.push(step)
      } else if (event.source === null && event.operation === 'delete' && record.offset === last.next) {
        // A tombstone belongs to the preceding change event, unless compaction has removed records between them.
        // A source can write several, one for each encoding of the key.
        own.applied = withRecord(last, record, last)
        if (!last.skipsTombstone) fresh.push(step)
      } else if (
        found !== null &&
        isBefore(found, last.position) &&
        (await this.isRepeated(record, found, own.history))
      ) {
        const row = isSentBack(record) ? last.row : undefined
        const skipsTombstone = event.operation === 'delete' || isNewKeyHalf(record)
        own.applied = { ...withRecord(last, record, { skipsTombstone }), row }
      } else if (repeatsLastChange(step, found, last))
        own.applied = { ...withRecord(last, record, BEGINNING), row: rowNumber(step, found, last) }
      else {
        own.applied = withChange(last, step, found)
        if (found !== null) own.history.add(step, found, own.applied.position ?? found)
        fresh.push(mayBeDuplicate(step, last, own.applied) ? { ...step, mayBeDuplicate: true } : step)
      }
    }
    const checkpoints = new Map<TopicPartition, Checkpoint & { readonly offset: number }>()
    const rows: (string | number)[][] = []
    for (const [source, { history, ...own }] of open) {
      const applied = { ...own.applied, recent: history.recent }
      checkpoints.set(source, { ...own, applied })
      rows.push([...this.rowKey(source), own.committed, formatApplied(applied)])
      for (const [page, digests] of history.newPages) rows.push([...this.rowKey(pageKey(source, page)), 0, digests])
    }
    await this.upsert(database, rows)
    return { fresh, notes: checkpoints }
  }

  /** Returns the checkpoint against which a record is checked, and notes the record's offset in it. */
  private moveTo(database: Database, record: SinkRecord, open: Map<TopicPartition, Advancing>): Advancing {
    const { source, offset } = record
    const { applied: former, committed } = this.previousCheckpoint(record, open)
    const applied = former ?? { ...BEGINNING, ...this.identity(source) }
    const history = open.get(source)?.history ?? this.history(database, source, applied)
    const own = { applied, committed, offset, history }
    open.set(source, own)
    return own
  }

  private history(database: Database, source: TopicPartition, { recent }: Applied): ChangeHistory {
    return new ChangeHistory(recent, (text, count) => {
      const pages = `BETWEEN ${pageKey(source, count - 1).partition} AND ${pageKey(source, 0).partition}`
      return this.select(database, ['applied', `topic_partition ${pages} AND applied LIKE '%${text}%'`], source)
    })
  }

  /**
   * Whether a change with an old log position has arrived before. Beyond the history, its position is the only
   * evidence, which suffices with `old.changes=skip`: applying a long replay could cascade deletes to newer rows.
   */
  private async isRepeated(record: SinkRecord, position: LogPosition, history: ChangeHistory): Promise<boolean> {
    const { source, offset } = record
    const mayHaveExpired = history.mayHaveExpired(position)
    // A search without a match reads all pages, which is too slow for each change of a long replay.
    if (mayHaveExpired && this.unproved.has(source)) return true
    // Another consumer's dead letter was in the topic before, however long ago.
    if (isSentBack(record) || (await history.has(record, position))) return true
    const problem = `the change at offset ${offset} of ${source.topic} partition ${source.partition} precedes changes that are already stored`
    if (mayHaveExpired && this.context.config['old.changes'] === 'fail')
      throw new SetupError(
        `Cannot tell whether a record is a duplicate: ${problem}, and may be older than the history in ${plainName(this.table)}. To apply it, delete the connector's rows in that table. To skip such changes, set old.changes=skip.`,
      )
    if (mayHaveExpired) {
      this.unproved.add(source)
      this.context.warn(`${problem}, and is too old to be checked. Such changes are skipped as duplicates. ${VERIFY}`)
      return true
    }
    if (!this.warned.has(source)) this.context.warn(`${problem}, and was applied. ${VERIFY}`)
    this.warned.add(source)
    return false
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
  private isDeadLetter(record: SinkRecord): boolean {
    const queue = this.context.properties['errors.deadletterqueue.topic.name'] ?? ''
    return queue !== '' && isSentBack(record)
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
  private async awaitWriters(database: Database, source: TopicPartition): Promise<void> {
    await database.execute(database.begin)
    try {
      await this.upsert(database, [[...this.rowKey(source), 0, '']])
    } finally {
      await database.execute('ROLLBACK').catch(() => undefined)
    }
  }

  private identity(source: TopicPartition): Pick<Applied, 'topicId' | 'restores' | 'lastReset'> {
    const topic = this.topics.get(source)
    return { topicId: topic?.id ?? '', restores: topic?.restores, lastReset: this.context.lastReset }
  }

  private rowKey({ topic, partition }: TopicPartition): readonly (string | number)[] {
    return [this.context.connector, topic, partition]
  }

  /** Returns the FROM and WHERE clauses for this connector's rows about a topic. */
  private rowsSql(database: Database, { topic }: TopicPartition): string {
    const isOwn = [this.context.connector, topic].map((value, at) => {
      const column = this.columns?.[at] as Column
      return `${column.name} = ${database.defaultSql(value, column)}`
    })
    return `FROM ${tableSql(database, this.table)} WHERE ${isOwn.join(' AND ')}`
  }

  private async read(database: Database, source: TopicPartition): Promise<Checkpoint> {
    if (this.columns === null) return NO_CHECKPOINT
    await this.awaitWriters(database, source)
    const sql = `SELECT committed_offset, applied ${this.rowsSql(database, source)} AND topic_partition = ${source.partition}`
    let found = NO_CHECKPOINT
    for await (const page of database.read({ sql, columns: [], pageRows: 2 }))
      for (const [committed, text] of page) {
        const applied = parseApplied(String(text))
        const checkpoint = { applied, committed: Number(committed) }
        const { topicId, restores, lastReset = applied.lastReset } = this.identity(source)
        // Without a committed offset, only the worker can tell that records are redelivered on purpose.
        if (checkpoint.committed === 0 && lastReset !== applied.lastReset) continue
        // After a restore, offsets may be reused for different records, so discard the stored offset.
        const next = applied.restores === restores ? applied.next : 0
        found =
          applied.topicId === topicId
            ? { ...checkpoint, applied: { ...applied, restores, lastReset, next } }
            : checkpoint
      }
    return found
  }

  /** Runs a step on the progress table. Without that table, a crash would make the sink apply records twice. */
  private async withAdvice<T>(step: () => Promise<T>): Promise<T> {
    try {
      return await step()
    } catch (error) {
      if (/lost|conflict/.test(this.session.classifyError(error))) throw error
      throw new SetupError(
        `The progress table ${plainName(this.table)} cannot be used: ${(error as Error).message}. Grant privileges on it, or name another in progress.table. An empty value accepts duplicates after a crash.`,
        { cause: error },
      )
    }
  }
}

const NO_CHECKPOINT: Checkpoint = { applied: null, committed: 0 }

/** Pages are stored under negative partition numbers, so that they need no other table or column. */
function pageKey({ topic, partition }: TopicPartition, page: number): TopicPartition {
  return { topic, partition: -1 - partition * MAX_PAGES - page }
}

function isSentBack({ headers }: SinkRecord): boolean {
  return headers.some(({ key }) => key === 'millrace-sent-back')
}
