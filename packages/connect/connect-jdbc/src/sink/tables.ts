import { isDeepStrictEqual } from 'node:util'
import type { Logger } from '@millrace/connect'
import {
  type Column,
  type Constraints,
  type Database,
  RefusedError,
  SetupError,
  type TableName,
  tableSql,
  type WiderType,
  type ColumnKind,
} from '../database/database.ts'
import type { Session } from '../database/session.ts'
import { plainName } from '../database/table-name.ts'
import type { Layout, LayoutField } from './layout.ts'
import type { SinkSettings } from './sink-config.ts'
import { toSql } from './sql-values.ts'

/** Patterns that map a type name to its column kind. The first match wins. */
const KINDS: readonly (readonly [RegExp, ColumnKind])[] = [
  [/\[\]$/, 'array'],
  [/^BOOL/, 'boolean'],
  [/^INTERVAL/, 'interval'],
  [/INT/, 'integer'],
  [/^TIMESTAMPTZ/, 'instant'],
  [/^(?:TIMESTAMP|DATETIME)/, 'timestamp'],
  [/^DATE/, 'date'],
  [/^TIME(?!TZ)/, 'time'],
  [/^JSON/, 'json'],
  [/^(?:VAR)?BIT/, 'bits'],
  [/CHAR|TEXT/, 'text'],
  [/BYTEA|BLOB|BINARY/, 'bytes'],
  [/^(?:REAL|FLOAT|DOUBLE)/, 'float'],
  [/^(?:DEC|NUM)/, 'decimal'],
]

/** A schema change that the sink makes outside of the transaction that writes rows. */
export type TableChange = { readonly table: TableName } & (
  | { readonly kind: 'create'; readonly layout: Layout }
  | { readonly kind: 'add'; readonly fields: readonly LayoutField[]; readonly isCopy: boolean }
  | { readonly kind: 'widen'; readonly column: Column; readonly wider: WiderType }
)

interface ColumnOptions {
  readonly isKey?: boolean
  /** Whether the column is being added to an existing table, which may have rows. */
  readonly isNew?: boolean
  /** Whether the table copies a source table, whose column may be dropped, renamed or made nullable. */
  readonly isCopy: boolean
  readonly hasDefaults: boolean
}

/** Creates tables, and adds and widens columns. */
export class Tables {
  private readonly settings: SinkSettings
  private readonly session: Pick<Session, 'classifyError'>
  private readonly log: Logger

  constructor(settings: SinkSettings, session: Pick<Session, 'classifyError'>, log: Logger) {
    this.session = session
    this.settings = settings
    this.log = log
  }

  change(database: Database, change: TableChange): Promise<void> {
    if (change.kind === 'create') return this.create(database, change.table, change.layout)
    return change.kind === 'add' ? this.addColumns(database, change) : this.widen(database, change)
  }

  private async widen(database: Database, { table, column, wider }: TableChange & { kind: 'widen' }): Promise<void> {
    const sql = await database.widenSql(table, column, wider)
    if (sql === null) throw new RefusedError('the database has no type that is wide enough.')
    // Skip a column that was altered in the meantime, because the statement could now make it narrower.
    if (!isDeepStrictEqual(findColumn((await database.target(table)) ?? [], column.name), column)) return
    await database.execute(sql)
    this.log.info({ sql }, 'table changed')
  }

  private async create(
    database: Database,
    name: TableName,
    { fields, keyLength, isChangeEvent }: Layout,
  ): Promise<void> {
    const key = fields.slice(0, keyLength).map((field) => database.quote(this.columnName(field)))
    const statement = (hasDefaults: boolean): string => {
      const columns = fields.map((field, at) =>
        this.columnSql(database, name, field, { isKey: at < keyLength, isCopy: isChangeEvent, hasDefaults }),
      )
      if (key.length > 0) columns.push(`PRIMARY KEY (${key.join()})`)
      return `CREATE TABLE IF NOT EXISTS ${tableSql(database, name)} (${columns.join(', ')})`
    }
    await this.run(database, statement, async () => (await database.target(name)) !== null)
  }

  private async addColumns(
    database: Database,
    { table: name, fields, isCopy }: TableChange & { kind: 'add' },
  ): Promise<void> {
    for (const field of fields) {
      const statement = (hasDefaults: boolean): string =>
        `ALTER TABLE ${tableSql(database, name)} ADD COLUMN ${this.columnSql(database, name, field, { isNew: true, isCopy, hasDefaults })}`
      await this.run(database, statement, async () => {
        const columns = await database.target(name)
        return columns !== null && findColumn(columns, field.name) !== null
      })
    }
  }

  /**
   * Runs a DDL statement. A failure is ignored if another task has made the same change concurrently. If the
   * database rejects a value, the statement is retried without column defaults, which may be invalid in this database.
   */
  private async run(
    database: Database,
    statement: (hasDefaults: boolean) => string,
    isDone: () => Promise<boolean>,
  ): Promise<void> {
    let sql: string | null = null
    try {
      // The driver can refuse a default before the database sees it, such as NaN for MySQL.
      sql = statement(true)
      await database.execute(sql)
      this.log.info({ sql }, 'table changed')
    } catch (error) {
      if (await isDone()) return
      const plain = statement(false)
      if (plain === sql || this.session.classifyError(error) !== 'refused') throw error
      await database.execute(plain)
      this.log.warn({ sql: plain, error }, 'table changed without the defaults of the source')
    }
  }

  private columnSql(
    database: Database,
    table: TableName,
    field: LayoutField,
    { isKey = false, isNew = false, isCopy, hasDefaults }: ColumnOptions,
  ): string {
    const { name, schema } = field
    if (schema === null)
      throw new SetupError(
        `The records have no schema that specifies the type of the column ${name} of ${plainName(table)}. Create the table with all columns, or use a converter with schemas, such as JsonConverter with schemas.enable=true.`,
      )
    const type = database.typeFor(schema, isKey)
    const standard = isKey || !hasDefaults ? null : this.defaultSql(database, field, type)
    // Existing rows have no value, so a new column must have a default or be nullable.
    const isRequired = isKey || (schema.optional !== true && !isCopy && (!isNew || standard !== null))
    const parts = [database.quote(this.columnName(field)), type, isRequired ? 'NOT NULL' : '']
    return [...parts, standard === null ? '' : `DEFAULT ${standard}`].filter((part) => part !== '').join(' ')
  }

  private defaultSql(database: Database, { name, schema }: LayoutField, type: string): string | null {
    const column = newColumn(name, type)
    const value = toSql(schema, column, this.settings)(schema?.default)
    return value === null || value === undefined ? null : database.defaultSql(value, column)
  }

  columnName({ name }: Pick<LayoutField, 'name'>): string {
    return this.settings.lowercasesNames ? name.toLowerCase() : name
  }
}

interface Definition {
  readonly columns: readonly Column[]
  readonly constraints: Constraints
}

/** Reads the definitions of those tables that exist. They cannot change until the transaction ends. */
export async function readDefinitions(
  database: Database,
  tables: readonly TableName[],
): Promise<ReadonlyMap<TableName, Definition>> {
  const definitions = new Map<TableName, Definition>()
  const reads = tables.map((table) => async () => {
    const columns = await database.target(table)
    if (columns !== null) definitions.set(table, { columns, constraints: await database.constraints(table) })
  })
  if (database.pipeline === undefined) for (const read of reads) await read()
  else await database.pipeline(reads)
  return definitions
}

/**
 * Finds a column by name, falling back to a case-insensitive match. MySQL and SQLite ignore case, and PostgreSQL
 * columns hardly ever differ only in case.
 */
export function findColumn(columns: readonly Column[], name: string): Column | null {
  const exact = columns.find((column) => column.name === name)
  if (exact !== undefined) return exact
  const [one, ...others] = columns.filter((column) => column.name.toLowerCase() === name.toLowerCase())
  return others.length === 0 ? (one ?? null) : null
}

/** Describes a column that does not exist yet, in just enough detail to convert a value. */
export function newColumn(name: string, type: string): Column {
  const kind = KINDS.find(([pattern]) => pattern.test(type))?.[1] ?? 'other'
  const element = kind === 'array' ? { element: newColumn(name, type.slice(0, -2)) } : {}
  return { name, type, kind, isOptional: true, isAutomatic: false, ...element }
}
