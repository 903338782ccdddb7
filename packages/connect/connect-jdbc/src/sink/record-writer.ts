import {
  isOldKeyHalf,
  isTombstone,
  isUnavailable,
  type SinkContext,
  type SinkRecord,
  type TopicPartition,
} from '@millrace/connect'
import {
  type Constraints,
  type Database,
  interrupt,
  Interruption,
  inTransaction,
  RefusedError,
  SetupError,
  type TableName,
} from '../database/database.ts'
import type { Session } from '../database/session.ts'
import { plainName } from '../database/table-name.ts'
import { type ChangeEvent, changeEvent, isFromMillrace } from './change-event.ts'
import { type Change, ChangeWriter, RolledBackByRejection } from './change-writer.ts'
import { type ChangeRecords, joinAcross, joinKeyChanges, type ParsedRecord } from './key-changes.ts'
import { type Layout, Layouts } from './layout.ts'
import type { Checkpoints, Progress, SinkDeps } from './progress.ts'
import type { SinkConfig, SinkSettings } from './sink-config.ts'
import { type CopyDefinition, type KeyBinding, SourceKeys } from './source-keys.ts'
import type { TableNames } from './table-names.ts'
import type { TableTopics } from './table-topics.ts'
import { readDefinitions, type TableChange, type Tables } from './tables.ts'
import { NeedsChange, Target } from './target.ts'
import type { TruncateWaits } from './truncate-waits.ts'
import { WriteOrder } from './write-order.ts'

/** A parsed record, with the table that it changes. */
interface Routed extends ParsedRecord {
  readonly table: TableName
  /** The record's columns, or null for a truncation. */
  readonly layout: Layout | null
}

/** The records of one transaction, and what earlier attempts to store them have revealed. */
interface Batch {
  readonly steps: readonly ParsedRecord[]
  readonly sources: readonly TopicPartition[]
  /**
   * The schema changes attempted for this batch. The value is the database's error, or null if the change succeeded.
   */
  readonly tried: Map<string, Error | null>
  /** Whether the database has rejected a record of this batch. */
  isSuspect: boolean
  /** Whether changes must be tried one by one, because a rejection rolled back the whole transaction. */
  triesSingly: boolean
}

export interface WriterDeps extends SinkDeps {
  readonly progress: Progress | null
  readonly names: TableNames
  readonly topics: TableTopics
  readonly waits: TruncateWaits
}

/** Thrown to abort the transaction, so that a step can run outside of it. */
class OutOfTransactionStep extends SetupError {
  readonly step: () => Promise<void>

  constructor(step: () => Promise<void>) {
    super('A table must be changed first.')
    this.step = step
  }
}

/** Stores each batch of records in one transaction. Every transaction rereads the definitions of its tables. */
export class RecordWriter {
  private readonly settings: SinkSettings
  private readonly session: Session
  private readonly context: SinkContext<SinkConfig>
  private readonly progress: Progress | null
  private readonly names: TableNames
  private readonly topics: TableTopics
  private readonly waits: TruncateWaits
  private readonly layouts: Layouts
  private readonly tables: Tables
  private readonly rounded = new Set<string>()
  /** The records already reported as rejected, so that a retry of their batch does not report them again. */
  private readonly rejected = new WeakSet<SinkRecord>()
  /** The offset of each partition's last delete event, or of the last tombstone that has followed it. */
  private readonly deleted = new WeakMap<TopicPartition, number>()
  private duplicates = 0

  constructor(settings: SinkSettings, { session, tables, context, progress, names, topics, waits }: WriterDeps) {
    this.settings = settings
    this.session = session
    this.context = context
    this.progress = progress
    this.names = names
    this.topics = topics
    this.waits = waits
    this.layouts = new Layouts(settings)
    this.tables = tables
  }

  /**
   * Stores a batch, and reports the records that cannot be stored. If the connector is configured to fail on such
   * records, none of the batch is stored, so that a restart does not duplicate rows.
   *
   * `whole` lists the partitions that contain primary key changes and are their topic's only partition.
   */
  async store(records: readonly SinkRecord[], whole: ReadonlySet<TopicPartition>): Promise<void> {
    try {
      const read = await this.read(records)
      const steps = await this.route(
        records.some(isOldKeyHalf) && this.settings.deletes ? joinKeyChanges(read, whole) : read,
      )
      const sources = [...new Set(steps.map(({ record }) => record.source))]
      if (!steps.some(isRouted) && this.progress?.hasCheckpoint(sources) !== true) return
      await this.progress?.identify(sources)
      const batch = { steps, sources, tried: new Map(), isSuspect: false, triesSingly: false }
      await this.withRetries((database) => this.attempt(database, batch))
    } catch (error) {
      throw error instanceof Interruption ? error.cause : error
    }
  }

  private async read(records: readonly SinkRecord[]): Promise<readonly ParsedRecord[]> {
    const steps: ParsedRecord[] = []
    for (const record of records)
      try {
        steps.push({ record, event: changeEvent(record.value) })
      } catch (error) {
        await this.rejectOrThrow({ record }, error)
      }
    return steps
  }

  /**
   * Finds the table for each record. Records without an effect are kept, because they advance the partition's
   * checkpoint.
   */
  private async route(steps: readonly ParsedRecord[]): Promise<readonly ParsedRecord[]> {
    const routed: (ParsedRecord | Routed)[] = []
    for (const step of steps) {
      const { record, event, left } = step
      try {
        const source = this.isLoneTombstone(step)
          ? await this.withRetries((database) => this.topics.sourceOf(database, record))
          : event.source
        const table = this.hasEffect(event) ? this.names.of(record, source) : null
        if (table === null) routed.push(step)
        else {
          const layout = event.operation === 'truncate' ? null : this.layouts.of(record, event)
          const route = {
            record,
            table,
            source,
            isChangeEvent: layout?.isChangeEvent !== false || isFromMillrace(record),
          }
          if (!this.topics.has(route)) await this.withRetries((database) => this.topics.add(database, route))
          if (layout === null) await this.checkTruncation(table, record.source)
          routed.push({ record, event, left, table, layout })
        }
      } catch (error) {
        await this.rejectOrThrow(step, error)
      }
    }
    return routed
  }

  /** Whether a tombstone lacks the delete event that would name its table. */
  private isLoneTombstone({ record, event }: ParsedRecord): boolean {
    const { deletes, tableFormat } = this.settings
    if (event.operation !== 'delete' || !deletes || !tableFormat.includes('${source.')) return false
    if (isTombstone(record) && this.deleted.get(record.source) !== record.offset - 1) return true
    this.deleted.set(record.source, record.offset)
    return false
  }

  private hasEffect({ operation, before, hasOldRow }: ChangeEvent): boolean {
    const { deletes, truncates, refusesUnkeyed, findsOldRows } = this.settings
    if (findsOldRows && hasOldRow && before === null)
      throw new RefusedError(
        'The change event has neither a key nor the old values of its row. Make the source log full rows, or give the records a key. To skip deletes and append updates, set delete.enabled=false.',
      )
    if (findsOldRows && operation === 'delete' && hasOldRow) return true
    if (refusesUnkeyed && operation === 'delete' && before !== null)
      throw new RefusedError(
        'The sink cannot tell which row this change event deletes. Set pk.mode=record_key. To skip deletes, set delete.enabled=false.',
      )
    return operation === 'write' || (operation === 'delete' && deletes) || (operation === 'truncate' && truncates)
  }

  private async checkTruncation(table: TableName, { topic }: TopicPartition): Promise<void> {
    const { partitions } = await this.context.topic(topic)
    if (partitions > 1)
      throw new RefusedError(
        `The table ${plainName(table)} cannot be truncated, because the topic ${topic} has ${partitions} partitions: which rows of the others came before the truncation is unknown. Use a topic with one partition, or set truncate.enabled=false and remove the former rows yourself.`,
      )
    if (this.settings.truncatesShared) return
    const other = await this.withRetries((database) => this.topics.otherTopic(database, table, topic))
    if (other !== null) throw new RefusedError(sharedTableProblem(table, topic, other))
  }

  private async attempt(database: Database, batch: Batch): Promise<void> {
    for (;;)
      try {
        await this.progress?.load(database, batch.sources)
        const tracksProgress = this.progress?.hasCheckpoint(batch.sources) === true
        const { notes, duplicates } = await inTransaction(database, () => this.write(database, batch, tracksProgress))
        this.reportDuplicates(duplicates)
        return this.progress?.confirm(notes)
      } catch (error) {
        this.progress?.invalidate()
        if (error instanceof OutOfTransactionStep) await error.step()
        else if (error instanceof RolledBackByRejection) await this.blame(batch, error)
        else if (this.session.classifyError(error) === 'refused' && !batch.isSuspect) batch.isSuspect = true
        else throw error
      }
  }

  private async blame(batch: Batch, { changes: [first, other], cause }: RolledBackByRejection): Promise<void> {
    batch.triesSingly = true
    if (first !== undefined && other === undefined) await this.reject(first, cause as Error)
  }

  private async write(
    database: Database,
    batch: Batch,
    tracksProgress: boolean,
  ): Promise<{ readonly notes: Checkpoints; readonly duplicates: number }> {
    const { targets, order } = await this.describe(database, batch)
    const progress = tracksProgress || order.isSensitive || this.needsDeduplication(batch.steps) ? this.progress : null
    if (progress?.isMissing === true) throw new OutOfTransactionStep(() => progress.create(database))
    const { fresh = batch.steps, notes = new Map() } = (await progress?.advance(database, batch.steps)) ?? {}
    const changes: Change[] = []
    for (const step of this.settings.deletes ? joinAcross(fresh) : fresh)
      try {
        if (!isRouted(step) || this.rejected.has(step.record)) continue
        const change = targets.get(step.table)?.toChange(step, step.layout) ?? null
        if (change !== null) changes.push(change)
      } catch (error) {
        await this.rejectOrThrow(
          step,
          error instanceof NeedsChange ? this.leaveTransaction(database, batch, error) : error,
        )
      }
    const writer = new ChangeWriter(database, {
      mode: this.settings.mode,
      order,
      triesSingly: batch.triesSingly,
      isRejection: (error) => this.session.classifyError(error) === 'refused',
      reject: (change, error) => this.reject(change, error),
    })
    await (batch.isSuspect ? writer.isolateRejected(changes) : writer.write(changes))
    await this.checkStillUnshared(database, changes)
    // After a process pause, another task may have stored newer values. From here on, the locks make a new owner wait.
    await this.context.certainty().catch(interrupt)
    return { notes, duplicates: batch.steps.length - fresh.length + writer.duplicates }
  }

  /** Another task may have begun to write its topic to a table between `checkTruncation` and the truncation. */
  private async checkStillUnshared(database: Database, changes: readonly Change[]): Promise<void> {
    for (const { operation, table, record } of changes) {
      if (operation !== 'truncate' || this.settings.truncatesShared) continue
      const other = await this.topics.foreignTopic(database, table, record.source.topic)
      if (other !== null) throw new SetupError(sharedTableProblem(table, record.source.topic, other))
    }
  }

  private reportDuplicates(records: number): void {
    if (records === 0) return
    this.duplicates += records
    this.context.gauge('duplicate_records', this.duplicates)
    this.context.log.info({ records }, 'skipped records that were already stored')
  }

  /** Reads the definitions of the batch's tables. Nobody can alter, rename or drop them until the transaction ends. */
  private async describe(database: Database, { steps, tried }: Batch) {
    const { settings, rounded, context } = this
    const wasTried = (change: TableChange): boolean => tried.has(changeName(change))
    const targets = new Map<TableName, Target>()
    const constraints = new Map<TableName, Constraints>()
    const byTable = Map.groupBy(steps.filter(isRouted), (step) => step.table)
    const definitions = await readDefinitions(database, [...byTable.keys()])
    for (const [table, own] of byTable) {
      const definition = definitions.get(table)
      const columns = definition?.columns ?? null
      if (columns === null && !settings.creates)
        throw new SetupError(`The table ${plainName(table)} does not exist. Create it, or set auto.create=true.`)
      if (definition !== undefined) constraints.set(table, definition.constraints)
      const { indexes = null, references = [] } = definition?.constraints ?? {}
      const keys =
        settings.followsKeys && columns !== null && indexes !== null
          ? await this.sourceKeys(database, { table, columns, indexes, references }, tried).bind(own)
          : new Map<Layout, KeyBinding>()
      targets.set(table, new Target(table, columns, { settings, rounded, wasTried, keys, context }))
    }
    return { targets, order: new WriteOrder(constraints) }
  }

  private sourceKeys(database: Database, copy: CopyDefinition, tried: Batch['tried']): SourceKeys {
    const { table } = copy
    return new SourceKeys(copy, {
      database,
      log: this.context.log,
      columnName: (field) => this.tables.columnName(field),
      orderProblem: async ({ source: { topic } }) => {
        const { partitions } = await this.context.topic(topic).catch(interrupt)
        if (partitions > 1) return `the topic ${topic} has ${partitions} partitions`
        const other = await this.topics.otherTopic(database, table, topic)
        return other && `it also has the rows of ${other}`
      },
      change(what, run) {
        const name = `${what} of ${plainName(table)}`
        if (tried.has(name)) return new SetupError(`The schema change "${name}" had no effect. Make it yourself.`)
        return new OutOfTransactionStep(() => run().then(() => void tried.set(name, null)))
      },
    })
  }

  /**
   * Whether duplicates must be skipped even in a table without constraints, because replaying them would fail or lose a
   * value.
   */
  private needsDeduplication(steps: readonly ParsedRecord[]): boolean {
    const { mode, keyMode, findsOldRows } = this.settings
    if (keyMode === 'none') return findsOldRows && steps.some(({ event }) => event.source !== null)
    return mode === 'insert' || steps.some(({ event }) => Object.values(event.row ?? {}).some(isUnavailable))
  }

  /**
   * Returns an error that aborts the transaction so that a table can be created or altered.
   *
   * Each schema change is tried once per batch. If a record still needs the change afterwards, the record is rejected.
   * A table that cannot be created is an error for the whole batch.
   */
  private leaveTransaction(database: Database, { tried }: Batch, { change, message }: NeedsChange): Error {
    const name = changeName(change)
    if (tried.has(name))
      return new RefusedError(
        `${message} The sink could not change that: ${tried.get(name)?.message ?? 'do it yourself.'}`,
      )
    return new OutOfTransactionStep(async () => {
      const failure = await this.tables.change(database, change).catch((error: unknown) => {
        // Lacking permission to widen a column is not fatal, because the table still accepts the other records.
        const errorKind = this.session.classifyError(error)
        if (errorKind !== 'refused' && (errorKind !== 'setup' || change.kind === 'add')) throw error
        if (change.kind !== 'create') return error as Error
        throw new SetupError(`${message} The sink could not create it: ${(error as Error).message}`, { cause: error })
      })
      tried.set(name, failure ?? null)
    })
  }

  private async withRetries<T>(step: (database: Database) => Promise<T>): Promise<T> {
    const { signal } = this.context
    let hasFailed = false
    const failed = (error: Error, backoffMs: number): void => {
      hasFailed = true
      this.context.status(`waiting ${Math.ceil(backoffMs / 1000)} s for the database: ${error.message}`)
    }
    const result = await this.session.withRetries(step, { ...this.settings.retries, signal, failed })
    if (hasFailed) this.context.status('storing records again')
    return result
  }

  /** Reports the record as rejected if the error is the record's fault. Any other error is thrown. */
  private async rejectOrThrow(change: ChangeRecords, error: unknown): Promise<void> {
    if (error instanceof RefusedError) return this.reject(change, error)
    throw error instanceof SetupError ? error : interrupt(error)
  }

  /** Rejects a change. For a key change, neither event is applied, so both go to the dead letter queue. */
  private async reject({ record, left }: ChangeRecords, error: Error): Promise<void> {
    if (left !== undefined) await this.reject({ record: left }, error)
    if (this.rejected.has(record)) return
    await this.waits.reject(record, error).catch(interrupt)
    this.rejected.add(record)
  }
}

function sharedTableProblem(table: TableName, topic: string, other: string): string {
  return `A truncate event in ${topic} would delete the rows that ${other} has in the table ${plainName(table)}. Give each topic its own table, or set truncate.shared.tables=true.`
}

function isRouted(step: ParsedRecord): step is Routed {
  return 'table' in step
}

function changeName(change: TableChange): string {
  const table = plainName(change.table)
  // Include the column's definition, so that widening is tried again if somebody else alters the column.
  if (change.kind === 'widen') return JSON.stringify([table, change.column, change.wider])
  return JSON.stringify([table, change.kind === 'add' ? change.fields.map(({ name }) => name) : null])
}
