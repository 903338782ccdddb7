import {
  type Data,
  type Header,
  NOTHING,
  type Schema,
  type SourceRecord,
  lossReporter,
  type Properties,
  type ReportLoss,
} from '@millrace/connect'
import { equivalentKeys, keyField, type KeySchemas } from './key-schemas.ts'
import { adjustFieldName, adjustSchemaName, type Pattern } from './names.ts'
import { OPTIONAL } from './protected-columns.ts'
import { isSame, type CapturedColumn, rowMaker } from './rows.ts'
import { envelopeSchema, struct } from './schemas.ts'
import type { Change, Column, Operation, Row, Table } from './types.ts'
import { ColumnRules } from './column-rules.ts'
import type { EventConfig } from './config.ts'
import { SignalTable } from './signals.ts'
import type { TableStates } from './table-states.ts'
import { Transactions } from './transactions.ts'

export interface Time {
  readonly ts_ms: number
  readonly ts_us: number
  readonly ts_ns: bigint
}

/** What the records of all tables have in common. */
export interface EventSettings {
  readonly config: EventConfig
  readonly source: Schema
  readonly signals: SignalTable
  readonly states: TableStates | undefined
  readonly rules: ColumnRules
  readonly includesColumn: Pattern
  readonly excludesColumn: Pattern
  readonly keySchemas: KeySchemas
  readonly keyOf: (table: Table) => readonly Column[]
  readonly skipped: ReadonlySet<string>
  readonly hasTombstones: boolean
  readonly transactions: Transactions | null
  readonly clock: Clock
  readonly properties: Properties
}

/** Converts the changes of one table version to records. Its schemas are built once. */
export class TableEvents {
  readonly topic: string
  /** The names of the captured columns and the key columns. A connector need not read the others. */
  readonly columns: ReadonlySet<string>
  /** The columns of the record key. */
  readonly keyColumns: readonly Column[]
  private readonly settings: EventSettings
  private readonly name: string
  private readonly capturedKey: readonly CapturedColumn[]
  private readonly keySchema: Schema | null
  /** The other schemas that keys in the topic may have. */
  private readonly otherKeys: readonly (Schema | null)[]
  private envelope!: Schema
  private captured!: readonly CapturedColumn[]
  private buildRow!: (row: Row) => Row
  /** The NOT NULL columns. */
  private required: readonly string[] = []
  private readonly columnCount: number
  /** Whether the table has no key, so that only a truncate event can remove its rows. */
  private readonly isKeyless: boolean

  constructor(table: Table, topic: string, settings: EventSettings) {
    this.settings = settings
    this.name = table.path.join('.')
    this.topic = topic
    this.columnCount = table.columns.length
    this.isKeyless = table.key.length === 0
    this.keyColumns = settings.keyOf(table)
    for (const column of this.keyColumns) settings.rules.checkKey(table.path, column)
    this.capturedKey = this.keyColumns.map((column) => this.captureColumn(column, column.schema))
    this.keySchema = this.capturedKey.length === 0 ? null : struct(this.schemaName('Key'), toFields(this.capturedKey))
    const knownKeys = settings.keySchemas.of(this.name)
    this.checkExclusions(knownKeys)
    this.otherKeys = knownKeys.filter((schema) => !isSame(schema, this.keySchema))
    // This also notices a key that came with a replaced table, or during a gap in the log.
    if (
      settings.keySchemas.add(this.name, this.keySchema) &&
      !settings.states?.reasonsOf(this.name).includes('rekeyed')
    )
      settings.states?.mark(this.name, 'rekeyed')
    const included = table.columns.filter(
      ({ name }) => settings.includesColumn(`${this.name}.${name}`) && !settings.excludesColumn(`${this.name}.${name}`),
    )
    this.buildSchemas(
      included.map((column) => ({
        ...this.captureColumn(column, column.schema),
        ...settings.rules.apply(table.path, column),
      })),
    )
    // Ignore column filters when reading the signaling table, because a signal needs all columns.
    const signalColumns = settings.signals.has(table.path) ? table.columns.map(({ name }) => name) : []
    this.columns = new Set([
      ...table.key,
      ...signalColumns,
      ...[...this.capturedKey, ...this.captured].map(({ column }) => column),
    ])
  }

  /** The records of a change, in order: none if it is skipped, and at least three if the key has changed. */
  records(change: Change): readonly SourceRecord[] {
    const { operation, before, after } = change
    if (operation === 't') return this.truncation(change)
    if (operation === 'd') return this.deletion(this.buildKey(before), change)
    const key = this.buildKey(after)
    if (operation !== 'u' || before === null) return this.event(operation, key, change)
    if (this.hasNewKey(before, after)) return this.primaryKeyUpdate(this.buildKey(before), key, change)
    if (this.settings.config['skip.messages.without.change'] && this.isUnchanged(before, after)) return []
    return this.event('u', key, change)
  }

  /** The records that delete a key, which may be one from before a change of the table's key. */
  removal(key: Data, change: Omit<Change, 'operation' | 'before' | 'after'>): readonly SourceRecord[] {
    const before = Object.fromEntries(
      this.captured.map(({ column, field, schema }) => [column, keyField(key, field, schema)]),
    )
    return this.deletion(key, { ...change, operation: 'd', before, after: null })
  }

  /** Whether a key has the fields of the table's current key, in their order. */
  hasKeyFields({ value }: Data): boolean {
    const fields = Object.fromEntries(this.capturedKey.map(({ field }) => [field, null]))
    return isSame(Object.keys(value as Row), Object.keys(fields))
  }

  /** The truncate event of a repair. Nothing else removes the records from before the table had a key. */
  removalOfAll(change: Omit<Change, 'operation' | 'before' | 'after'>): readonly SourceRecord[] {
    return this.event('t', NOTHING, { ...change, operation: 't', before: null, after: null })
  }

  /** Replaces the new row of a record that has not been returned yet. Has no effect on a delete. */
  replaceRow({ value: { value } }: SourceRecord, after: Row): void {
    const event = value as { after: Row | null } | null
    if (event?.after) event.after = this.buildRow(after)
  }

  /** Returns the reporter for a column's inexact values, if the column appears in the records of a task. */
  lossReporter(column: string): ReportLoss | undefined {
    return this.columns.has(column) ? lossReporter(this.settings.properties, `${this.name}.${column}`) : undefined
  }

  /** Keys keep their columns, so a new key, such as the unique index that replaces a primary key, can expose one. */
  private checkExclusions(knownKeys: readonly (Schema | null)[]): void {
    const { config, excludesColumn } = this.settings
    if (knownKeys.length === 0 || config['column.rules.optional']) return
    const knownFields = new Set(knownKeys.flatMap((key) => key?.fields ?? []).map(({ name }) => name))
    for (const { column, field } of this.capturedKey)
      if (excludesColumn(`${this.name}.${column}`) && !knownFields.has(field))
        throw new Error(
          `The excluded column ${this.name}.${column} has become part of the record key, which would have it in clear text. Name other columns in message.key.columns. If its values are not sensitive, set ${OPTIONAL} for one start.`,
        )
  }

  private schemaName(end: string): string {
    return adjustSchemaName(`${this.topic}.${end}`, this.settings.config['schema.name.adjustment.mode'])
  }

  private buildSchemas(captured: readonly CapturedColumn[]): void {
    for (const [field, own] of Map.groupBy(captured, (part) => part.field))
      if (own.length > 1)
        throw new Error(
          `The columns ${own.map(({ column }) => column).join(' and ')} of ${this.name} would share the field ${field}. Set field.name.adjustment.mode=avro_unicode.`,
        )
    const row = struct(this.schemaName('Value'), toFields(captured), { optional: true })
    this.captured = captured
    this.envelope = envelopeSchema(this.schemaName('Envelope'), row, this.settings.source)
    this.buildRow = rowMaker(captured, this.columnCount)
    this.required = captured.filter(({ schema }) => schema.optional !== true).map(({ column }) => column)
  }

  /**
   * Makes the columns that are null in this row optional. The catalog may report a column as NOT NULL although it was
   * null when the row was written.
   */
  private allowNulls(row: Row | null): void {
    if (row === null) return
    for (const column of this.required)
      if (row[column] === null)
        this.buildSchemas(
          this.captured.map((part) =>
            part.column === column ? { ...part, schema: Object.freeze({ ...part.schema, optional: true }) } : part,
          ),
        )
  }

  private captureColumn({ name, type: { scale } }: Column, schema: Schema): CapturedColumn {
    const field = adjustFieldName(name, this.settings.config['field.name.adjustment.mode'])
    return { column: name, field, schema, ...(scale !== undefined && { scale }) }
  }

  private buildKey(row: Row | null): Data {
    if (this.keySchema === null) return NOTHING
    const value: Record<string, unknown> = {}
    for (const { column, field } of this.capturedKey) {
      value[field] = row?.[column]
      if (value[field] === undefined) throw this.missingKeyError(column)
    }
    return { schema: this.keySchema, value }
  }

  private missingKeyError(column: string): Error {
    return new Error(
      `A change of ${this.name} lacks the old value of ${column}, which is part of the record key. Configure the database to log full rows (REPLICA IDENTITY FULL, binlog_row_image=FULL), or change message.key.columns.`,
    )
  }

  /** Whether an update changed the key. If the before image lacks the key columns, the key is unchanged. */
  private hasNewKey(before: Row, after: Row | null): boolean {
    for (const { column } of this.capturedKey) {
      const old = before[column]
      if (old !== undefined && !isSame(old, after?.[column])) return true
    }
    return false
  }

  private isUnchanged(before: Row, after: Row | null): boolean {
    return this.captured.every(({ column }) => isSame(before[column], after?.[column]))
  }

  private truncation(change: Change): readonly SourceRecord[] {
    if (this.settings.config['skipped.operations'] === null && !this.isKeyless) return []
    const records = this.event('t', NOTHING, change)
    if (records.length > 0) this.settings.states?.onTruncated(this.name)
    return records
  }

  private deletion(key: Data, change: Change): readonly SourceRecord[] {
    if (!this.settings.hasTombstones || key === NOTHING) return this.event('d', key, change)
    const early = earlyPart(change)
    const records = this.event('d', key, early)
    return records.length === 0
      ? []
      : [...records, ...this.otherTombstones(key, early), this.record(key, NOTHING, change)]
  }

  /** The tombstones that let compaction remove a row from under the other forms of its key. */
  private otherTombstones(key: Data, change: Change): readonly SourceRecord[] {
    const { otherKeys, settings } = this
    if (otherKeys.length === 0 || !settings.hasTombstones || settings.skipped.has('d')) return []
    return equivalentKeys(key, otherKeys).map((other) => this.record(other, NOTHING, change))
  }

  /**
   * Converts a primary key update to a delete of the old row and a create of the new row. As in Debezium, the delete
   * carries the new key in a header, and the create carries the old key.
   */
  private primaryKeyUpdate(oldKey: Data, newKey: Data, change: Change): readonly SourceRecord[] {
    const early = earlyPart(change)
    const withHeader = (key: string, data: Data) => (record: SourceRecord) => {
      const headers: readonly Header[] = [{ key, ...data }]
      return { ...record, headers }
    }
    const deleted = this.event('d', oldKey, { ...early, after: null })
    const tombstone = deleted.length > 0 && this.settings.hasTombstones ? [this.record(oldKey, NOTHING, early)] : []
    const records = [
      ...[...deleted, ...tombstone].map(withHeader('__debezium.newkey', newKey)),
      ...this.event('c', newKey, { ...early, before: null }).map(withHeader('__debezium.oldkey', oldKey)),
      // Sinks join exactly those three records into one update, so a tombstone among them would delete the row.
      ...this.otherTombstones(oldKey, early),
    ]
    const { sourceOffset, endsTransaction = false } = change
    return records.map((record) => (record === records.at(-1) ? { ...record, sourceOffset, endsTransaction } : record))
  }

  private event(operation: Operation, key: Data, change: Change): readonly SourceRecord[] {
    const { settings } = this
    if (settings.skipped.has(operation)) return []
    const { before, after, source } = change
    this.allowNulls(before)
    this.allowNulls(after)
    const now = settings.clock.now()
    const value = {
      before: before === null ? null : this.buildRow(before),
      after: after === null ? null : this.buildRow(after),
      source,
      // Snapshot rows get no transaction block. An incremental snapshot emits them while some transaction is being
      // streamed, but they are not part of it.
      transaction: operation === 'r' ? null : (settings.transactions?.next(this.name) ?? null),
      op: operation,
      ts_ms: now.ts_ms,
      ts_us: now.ts_us,
      ts_ns: now.ts_ns,
    }
    return [this.record(key, { schema: this.envelope, value }, change)]
  }

  private record(key: Data, value: Data, change: Change): SourceRecord {
    const { sourcePartition, sourceOffset, endsTransaction = false } = change
    return { topic: this.topic, key, value, sourcePartition, sourceOffset, endsTransaction }
  }
}

/** Only the last record of a change has its offset, so that a restart repeats an incomplete change. */
function earlyPart(change: Change): Change {
  return { ...change, sourceOffset: change.previousOffset, endsTransaction: false }
}

function toFields(captured: readonly CapturedColumn[]): { readonly name: string; readonly schema: Schema }[] {
  return captured.map(({ field, schema }) => ({ name: field, schema }))
}

/** Provides the processing timestamps of records. Records from the same millisecond share one object. */
export class Clock {
  private last: Time = { ts_ms: 0, ts_us: 0, ts_ns: 0n }

  now(): Time {
    const now = Date.now()
    if (now !== this.last.ts_ms) this.last = { ts_ms: now, ts_us: now * 1000, ts_ns: BigInt(now) * 1_000_000n }
    return this.last
  }
}
