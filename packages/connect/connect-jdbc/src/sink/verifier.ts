import { getOrInsert } from '@millrace/base'
import type { ComparedColumn, KeyedRow, SinkChange, SinkRecord, SinkVerifier, TaskContext } from '@millrace/connect'
import { parseAddress } from '../connection-config.ts'
import {
  type Column,
  type Database,
  type ReadValue,
  type SqlValue,
  type TableName,
  tableSql,
} from '../database/database.ts'
import { Session } from '../database/session.ts'
import { plainName } from '../database/table-name.ts'
import { type ChangeEvent, changeEvent, type RecordKind, recordKind } from './change-event.ts'
import { type Layout, type LayoutField, Layouts } from './layout.ts'
import { type SinkConfig, sinkConnection, type SinkSettings, sinkSettings } from './sink-config.ts'
import { advancePosition, isBefore, type LogPosition, parseLogPosition } from './source-position.ts'
import { type ToSql, toSql } from './sql-values.ts'
import { TableNames } from './table-names.ts'
import { findColumn } from './tables.ts'
import { toCell, comparedColumn, isExact, losesDigits } from './compared-values.ts'

interface Target {
  readonly name: TableName
  /** The table's columns, or null if it does not exist. */
  readonly columns: readonly Column[] | null
  key: readonly Column[] | null
  /** The columns that the records write to. The table may have more. */
  readonly written: Set<Column>
  /** For each layout, its column binding, or the reason why its records cannot be compared. */
  readonly bindings: WeakMap<Layout, Binding | string>
  readonly shapes: Map<string, readonly ComparedColumn[]>
}

interface Binding {
  readonly parts: readonly { readonly field: LayoutField; readonly column: Column; readonly convert: ToSql }[]
  readonly columns: readonly ComparedColumn[]
}

/** The number of rows per fetch, regardless of their size. */
const FETCH_ROWS = 64
const RANGE_ROWS = 1_000
const RANGE_BYTES = 4 << 20

/** Computes the rows that the sink should have written, and reads its tables for comparison. */
export class JdbcVerifier implements SinkVerifier {
  private readonly settings: SinkSettings
  /** Whether records other than change events have a primary key. */
  private readonly hasKeys: boolean
  private kind: RecordKind = 'other'
  private readonly session: Session
  private readonly database: Database
  private readonly names: TableNames
  private readonly layouts: Layouts
  private readonly targets = new Map<string, Target>()
  /**
   * The state of each partition:
   * - `position`: the highest source log position seen so far.
   * - `repeated`: the name of the table for which the latest record replayed an old change, or null if it was not a
   *   replay.
   */
  private readonly partitions = new Map<string, { position: LogPosition | null; repeated: string | null }>()

  private constructor({ config, properties }: TaskContext<SinkConfig>, session: Session, database: Database) {
    const settings = sinkSettings(config, properties, 'keyed-change')
    this.hasKeys = sinkSettings(config, properties, 'other').keyMode !== 'none'
    this.settings = settings
    this.session = session
    this.database = database
    this.names = new TableNames(settings)
    this.layouts = new Layouts(settings)
  }

  static async open(context: TaskContext<SinkConfig>): Promise<JdbcVerifier> {
    const session = new Session(parseAddress(sinkConnection(context.config)))
    return new JdbcVerifier(context, session, await session.open())
  }

  async changesOf(record: SinkRecord): Promise<readonly SinkChange[]> {
    const { deletes, truncates, keyMode, mode } = this.settings
    this.kind = recordKind(record, this.kind)
    const event = changeEvent(record.value)
    const hasEffect = { write: true, delete: deletes, truncate: truncates, none: false }[event.operation]
    const name = hasEffect ? this.names.of(record, event.source) : null
    if (name === null) return []
    const table = plainName(name)
    this.notePosition(record, event, table)
    if (keyMode === 'none' || (this.kind === 'other' && !this.hasKeys))
      return [{ kind: 'unknown', table, reason: 'its rows have no key (pk.mode=none)' }]
    if (mode === 'update')
      return [{ kind: 'unknown', table, reason: 'the topics do not say which rows it has (insert.mode=update)' }]
    if (event.operation === 'truncate') return [{ kind: 'truncate', table }]
    const target = this.targets.get(table) ?? (await this.describe(name))
    const layout = this.layouts.of(record, event)
    const binding = getOrInsert(target.bindings, layout, () => this.bind(target, layout))
    if (typeof binding === 'string') return [{ kind: 'unknown', table, reason: binding }]
    return this.rowChanges({ record, event, table }, binding, layout.keyLength)
  }

  async *rows(table: string): AsyncGenerator<readonly KeyedRow[]> {
    const target = this.targets.get(table)
    const key = target?.key ?? null
    if (target === undefined || key === null) throw new Error('no record tells its key')
    const columns = [...new Set([...key, ...target.written])]
    const compared = columns.map(comparedColumn)
    for await (const page of this.pages(target.name, columns, key))
      yield page.map((values) => {
        const cells = columns.map((column, at) => toCell(values[at] ?? null, column))
        return { key: keyText(key, cells), row: { columns: compared, cells } }
      })
  }

  /**
   * Returns the reason why a table cannot be compared yet, or null. When the source replays old changes, the topic ends
   * with outdated rows for a while. The sink may skip those changes, so its table would wrongly appear to differ.
   */
  doubtOf(table: string): string | null {
    const isReplaying = [...this.partitions.values()].some(({ repeated }) => repeated === table)
    return isReplaying ? 'the source of the topic is replaying earlier changes' : null
  }

  close(): Promise<void> {
    return this.session.close()
  }

  private notePosition({ source }: SinkRecord, event: ChangeEvent, table: string): void {
    // Ignore a tombstone, which is part of the preceding delete.
    if (event.source === null) return
    const name = `${source.topic} ${source.partition}`
    const [found, last] = [parseLogPosition(event), this.partitions.get(name)?.position ?? null]
    if (isBefore(found, last)) this.partitions.set(name, { position: last, repeated: table })
    else this.partitions.set(name, { position: advancePosition(found, last), repeated: null })
  }

  private rowChanges(
    { record, event, table }: { readonly record: SinkRecord; readonly event: ChangeEvent; readonly table: string },
    { parts, columns }: Binding,
    keyLength: number,
  ): readonly SinkChange[] {
    const cells = parts.map(({ field, column, convert }) => toCell(convert(field.of(record, event.row)), column))
    const ofKey = parts.slice(0, keyLength)
    const keyColumns = ofKey.map(({ column }) => column)
    const rounded = keyColumns.find((column, at) => losesDigits(cells[at] ?? null, column))
    if (rounded !== undefined)
      return [
        { kind: 'unknown', table, reason: `the column ${rounded.name} of the key has fewer digits than the records` },
      ]
    const key = keyText(keyColumns, cells)
    if (event.operation === 'delete') return [{ kind: 'delete', table, key }]
    const write: SinkChange = { kind: 'write', table, key, row: { columns, cells } }
    const { before } = event
    if (before === null || !this.settings.deletes) return [write]
    const old = ofKey.map(({ field, column, convert }) => toCell(convert(before[field.name]) ?? null, column))
    const former = old.includes(null) ? key : keyText(keyColumns, old)
    return former === key ? [write] : [{ kind: 'delete', table, key: former }, write]
  }

  private async describe(name: TableName): Promise<Target> {
    const columns = await this.database.target(name)
    const text = plainName(name)
    const target = { name, columns, key: null, written: new Set<Column>(), bindings: new WeakMap(), shapes: new Map() }
    this.targets.set(text, target)
    return target
  }

  /**
   * Maps record fields to table columns. Fields without a column are skipped, because the column may have been dropped.
   */
  private bind(target: Target, { fields, keyLength, isChangeEvent }: Layout): Binding | string {
    if (target.columns === null) return 'it does not exist'
    const all = fields.map((field) => ({ field, column: findColumn(target.columns ?? [], field.name) }))
    const parts = all.flatMap(({ field, column }, at) =>
      column === null || (column.isComputed === true && at >= keyLength)
        ? []
        : [{ field, column, convert: toSql(field.schema, column, { zone: this.settings.zone, isChangeEvent }) }],
    )
    const lacking = all.slice(0, keyLength).find(({ column }) => column === null || !isExact(column))
    if (lacking !== undefined) return `the column ${lacking.field.name} of the key is missing, or cannot be compared`
    const key = parts.slice(0, keyLength).map(({ column }) => column)
    target.key ??= key
    if (key.length !== target.key.length || key.some((column, at) => column !== target.key?.[at]))
      return 'its records have different keys'
    for (const { column } of parts) target.written.add(column)
    const shape = parts.map(({ column }) => column.name).join('\0')
    const columns = getOrInsert(target.shapes, shape, () => parts.map(({ column }) => comparedColumn(column)))
    return { parts, columns }
  }

  /** Reads a table in key ranges. Falls back to a single query if ORDER BY and `>` may order the keys differently. */
  private async *pages(
    table: TableName,
    columns: readonly Column[],
    key: readonly Column[],
  ): ReturnType<Database['read']> {
    const { database } = this
    const names = (some: readonly Column[]): string => some.map(({ name }) => database.quote(name)).join()
    const select = `SELECT ${names(columns)} FROM ${tableSql(database, table)}`
    if (!key.every(isOrdered)) {
      yield* database.read({ sql: select, columns, pageRows: FETCH_ROWS })
      return
    }
    const notNull = key.map(({ name }) => `${database.quote(name)} IS NOT NULL`).join(' AND ')
    for (let after = '', size = FETCH_ROWS; ;) {
      const sql = `${select} WHERE ${notNull}${after} ORDER BY ${names(key)} LIMIT ${size}`
      const { page, isTruncated } = await firstRows(database.read({ sql, columns, pageRows: FETCH_ROWS }))
      yield page
      if (!isTruncated && page.length < size) return
      size = isTruncated ? page.length : Math.min(RANGE_ROWS, 2 * size)
      after = ` AND (${this.isAfter(key, page.at(-1) ?? [])})`
    }
  }

  /**
   * Builds the condition for rows after a key, in a form that all databases can serve from an index:
   * `a >= 1 AND (a > 1 OR b > 2)`.
   */
  private isAfter([column, ...rest]: readonly Column[], [value = null, ...values]: readonly ReadValue[]): string {
    if (column === undefined) return '1 = 0'
    const typed: SqlValue = column.kind === 'integer' ? BigInt(String(value)) : value
    const [name, literal] = [this.database.quote(column.name), this.database.defaultSql(typed, column)]
    return `${name} >= ${literal} AND (${name} > ${literal} OR (${this.isAfter(rest, values)}))`
  }
}

/**
 * Returns the first rows, up to about `RANGE_BYTES` but at least one row. The rest are read and discarded, because
 * stopping early would close a MySQL connection.
 */
async function firstRows(
  pages: ReturnType<Database['read']>,
): Promise<{ readonly page: readonly (readonly ReadValue[])[]; readonly isTruncated: boolean }> {
  const page: (readonly ReadValue[])[] = []
  let [bytes, isTruncated] = [0, false]
  for await (const rows of pages)
    for (const row of rows) {
      isTruncated ||= bytes > RANGE_BYTES
      if (!isTruncated) page.push(row)
      bytes += estimateSize(row)
    }
  return { page, isTruncated }
}

function estimateSize(value: ReadValue): number {
  if (value === null || typeof value === 'string' || value instanceof Uint8Array) return value?.length ?? 0
  return value.reduce<number>((sum, item) => sum + estimateSize(item), 0)
}

/**
 * Whether ORDER BY and `>` agree on the order of a column's values. They disagree for a MySQL ENUM, which ORDER BY
 * sorts by number but `>` compares as text. An ENUM column is recognized by having the type `text` without `isLoose`.
 */
function isOrdered({ kind, type, isLoose }: Column): boolean {
  return kind === 'integer' || type === 'uuid' || (kind === 'text' && (isLoose === true || type !== 'text'))
}

function keyText(key: readonly Column[], cells: readonly (string | null | false)[]): string {
  const fields = key.map(({ name, kind }, at) => {
    const cell = cells[at] ?? null
    return `${JSON.stringify(name)}:${kind === 'integer' && /^-?\d+$/.test(String(cell)) ? cell : JSON.stringify(cell)}`
  })
  return `{${fields.join()}}`
}
