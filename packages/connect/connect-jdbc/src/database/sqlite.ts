import type { DatabaseSync, SQLInputValue, StatementSync } from 'node:sqlite'
import { toChunks } from '@millrace/base'
import { DECIMAL, type Schema, TIME_TYPES } from '@millrace/connect'
import type { Address } from './connection-url.ts'
import {
  type Column,
  type ColumnKind,
  type Constraints,
  type Database,
  type Driver,
  fromSql,
  type Index,
  indexesSql,
  inTransaction,
  isTable,
  type KeyReplacement,
  type Read,
  type ReadValue,
  type Reference,
  renameSql,
  sameKeyError,
  type Search,
  type Selection,
  type SqlValue,
  type TableName,
  tableSql,
  type Write,
} from './database.ts'
import { classifyError } from './sqlite-errors.ts'
import { type Dialect, standardSql } from './standard-statements.ts'
import type { OpenTransactions } from './open-transactions.ts'

/** A connection to SQLite. The database runs in this process, so its calls are synchronous. */
class SqliteDatabase implements Database {
  // Take the write lock up front. A deferred transaction could fail because another connection has written since it
  // began.
  readonly begin = 'BEGIN IMMEDIATE'
  private readonly database: DatabaseSync

  private constructor(database: DatabaseSync) {
    this.database = database
  }

  static async open({ database: file }: Address): Promise<SqliteDatabase> {
    // Imported lazily, because older versions of Node warn that the module is experimental.
    const { DatabaseSync } = await import('node:sqlite')
    return new SqliteDatabase(new DatabaseSync(file))
  }

  quote(name: string): string {
    return `"${name.replaceAll('"', '""')}"`
  }

  async execute(sql: string): Promise<void> {
    this.database.exec(sql)
  }

  async describe(selection: Selection): Promise<readonly Column[] | null> {
    if (isTable(selection)) {
      const of = selection.schema === null ? '' : `${this.quote(selection.schema)}.`
      const rows = this.readColumns(`${of}table_xinfo(${this.quote(selection.name)})`)
      return rows.length === 0 ? null : rows
    }
    // Describe the query through a temporary view, which exposes the declared types of the selected columns.
    this.database.exec(`CREATE TEMP VIEW millrace_query AS SELECT * FROM ${fromSql(this, selection)}`)
    try {
      return this.readColumns('temp.table_xinfo(millrace_query)')
    } finally {
      this.database.exec('DROP VIEW temp.millrace_query')
    }
  }

  async target(table: TableName): Promise<readonly Column[] | null> {
    const columns = await this.describe(table)
    const loose = this.looseColumns(table)
    return columns?.map((column) => ({ ...column, ...(loose.has(column.name) && { isLoose: true }) })) ?? null
  }

  async constraints({ schema, name }: TableName): Promise<Constraints> {
    const of = schema ?? 'main'
    const catalog = `${this.quote(of)}.sqlite_schema`
    const flags = `SELECT EXISTS (SELECT 1 FROM ${catalog} WHERE type IN ('trigger', 'view') AND tbl_name = :name COLLATE NOCASE) AS effects,
      (SELECT count(*) FROM pragma_index_list(:name, :of) WHERE "unique" AND origin <> 'pk')
        + EXISTS (SELECT 1 FROM pragma_table_info(:name, :of) WHERE pk) AS indexes`
    const references = `SELECT s.name AS child, "table" AS parent,
        coalesce("to", (SELECT name FROM pragma_table_info("table", :of) WHERE pk = seq + 1), '') AS parentColumn
      FROM ${catalog} AS s, pragma_foreign_key_list(s.name, :of) WHERE type = 'table' AND :name COLLATE NOCASE IN (s.name, "table")`
    const { effects, indexes } = this.database.prepare(flags).get({ name, of }) ?? {}
    return {
      hasUnknownEffects: effects === 1,
      hasSecondUniqueIndex: Number(indexes) > 1,
      references: this.database.prepare(references).all({ name, of }) as unknown as readonly Reference[],
      indexes: this.indexes({ schema, name }),
    }
  }

  private indexes({ schema, name }: TableName): Constraints['indexes'] {
    if (schema !== null) return null
    const sql = `SELECT '' AS name, 'primary' AS kind, json_group_array(name ORDER BY pk) AS columns
        FROM pragma_table_info(:name) WHERE pk HAVING count(*) > 0
      UNION ALL SELECT own.name, iif("unique", 'unique', 'plain'), json_group_array(part.name ORDER BY seqno)
        FROM pragma_index_list(:name) AS own, pragma_index_info(own.name) AS part WHERE origin <> 'pk' GROUP BY own.name`
    const rows = this.database.prepare(sql).all({ name })
    const indexes = rows.map((row) => ({ ...row, columns: JSON.parse(String(row['columns'])) as unknown }) as Index)
    const [table = ''] = this.definitions(name)
    const isChangeable = indexes[0]?.kind === 'primary' ? OWN_PRIMARY_KEY.test(table) : table.startsWith('CREATE TABLE')
    return isChangeable ? indexes : null
  }

  /** Returns the statements that created a table, and then those of its indexes and triggers. */
  private definitions(name: string): readonly string[] {
    const query = `SELECT sql FROM sqlite_schema WHERE tbl_name = ? COLLATE NOCASE AND sql NOTNULL ORDER BY type <> 'table'`
    return this.database
      .prepare(query)
      .all(name)
      .map(({ sql }) => String(sql))
  }

  renameColumn(table: TableName, from: string, to: string): Promise<void> {
    return this.execute(renameSql(this, table, [from, to]))
  }

  /** SQLite cannot drop a primary key, so the table is created again. */
  replaceKey(table: TableName, replacement: KeyReplacement): Promise<void> {
    const name = tableSql(this, table)
    return inTransaction(this, async () => {
      const { primary } = replacement
      if (primary !== null) {
        const [definition = '', ...others] = this.definitions(table.name)
        const key = primary.columns.map((column) => RegExp.escape(this.quote(column))).join('|')
        const created = definition
          .replace(OWN_PRIMARY_KEY, ')')
          .replaceAll(new RegExp(`((?:${key}) \\w+) NOT NULL`, 'g'), '$1')
        await this.execute(`CREATE TEMP TABLE millrace_rows AS SELECT * FROM ${name}; DROP TABLE ${name}; ${created};
          INSERT INTO ${name} SELECT * FROM millrace_rows; DROP TABLE millrace_rows; ${others.join(';')}`)
      }
      await this.execute(indexesSql(this, table, replacement).join(';'))
    })
  }

  /** Returns the version of the whole database schema, because SQLite has no per-table version. */
  async identity({ schema }: TableName): Promise<string> {
    const { schema_version: version } =
      this.database.prepare(`PRAGMA ${this.quote(schema ?? 'main')}.schema_version`).get() ?? {}
    return String(version)
  }

  async search(search: Search): Promise<boolean> {
    const [statement, values] = [this.prepare(search), toInputs(search.rows[0] ?? [], search.columns)]
    return search.action === 'find' ? statement.get(values) !== undefined : Number(statement.run(values).changes) > 0
  }

  async firstValue(sql: string): Promise<string | null> {
    const row = this.database.prepare(sql).get()
    return row === undefined ? null : String(Object.values(row)[0])
  }

  async empty(table: TableName): Promise<void> {
    this.database.exec(`DELETE FROM ${tableSql(this, table)}`)
  }

  async widenSql(): Promise<null> {
    return null
  }

  isRowConflict({ message }: Error): boolean {
    return /^(?:FOREIGN KEY|UNIQUE) constraint failed/.test(message)
  }

  /** The columns that a unique index compares ignoring case or trailing spaces. */
  private looseColumns({ schema, name }: TableName): ReadonlySet<unknown> {
    const sql = `SELECT part.name FROM pragma_index_list(:name, :schema) AS own, pragma_index_xinfo(own.name, :schema) AS part
      WHERE "unique" AND key AND coll <> 'BINARY'`
    const rows = this.database.prepare(sql).all({ name, schema: schema ?? 'main' })
    return new Set(rows.map((row) => row['name']))
  }

  async tables(types: readonly string[]): Promise<readonly TableName[]> {
    const kinds = types.map((type) => `'${type.toLowerCase().replaceAll("'", '')}'`)
    const rows = this.database
      .prepare(
        `SELECT name FROM sqlite_schema WHERE type IN (${kinds.join()}) AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY 1`,
      )
      .all()
    return rows.map(({ name }) => ({ schema: null, name: String(name) }))
  }

  async write(writes: readonly Write[]): Promise<void> {
    for (const write of writes) {
      const [statement, key] = [this.prepare(write), write.columns.slice(0, write.keyLength)]
      const mustChange = write.action === 'upsert' && key.some(({ isLoose }) => isLoose)
      for (const row of write.rows)
        if (Number(statement.run(toInputs(row, write.columns)).changes) === 0 && mustChange) throw sameKeyError(key)
    }
  }

  private prepare(write: Write | Search): StatementSync {
    // A generated column has a value, but no parameter.
    return this.database.prepare(standardSql(this, write, DIALECT), { allowUnknownNamedParameters: true })
  }

  async *read({ sql, pageRows }: Read): AsyncGenerator<readonly (readonly ReadValue[])[]> {
    const statement = this.database.prepare(sql)
    statement.setReadBigInts(true)
    for (const page of toChunks(statement.iterate(), pageRows))
      yield page.map((row) =>
        Object.values(row).map((value) => (value === null || value instanceof Uint8Array ? value : String(value))),
      )
  }

  /** SQLite has one writer at a time, so rows commit in order. */
  async openTransactions(): Promise<OpenTransactions> {
    return []
  }

  async now(): Promise<string> {
    return String(this.database.prepare(`SELECT strftime('%Y-%m-%d %H:%M:%f', 'now') AS now`).get()?.['now'])
  }

  /**
   * SQLite stores times as text, or as epoch milliseconds if the JDBC driver wrote them. The expression handles both.
   */
  timeExpression({ name }: Column): string {
    const column = this.quote(name)
    const text = `strftime('%Y-%m-%d %H:%M:%f', ${column}`
    return `CASE typeof(${column}) WHEN 'text' THEN ${text}) ELSE ${text} / 1000.0, 'unixepoch') END`
  }

  typeFor(schema: Schema): string {
    return TIME_TYPES.get(schema.name)?.of.toUpperCase() ?? NAMED_TYPES[schema.name ?? ''] ?? TYPES[schema.type]
  }

  defaultSql(value: SqlValue, column: Column): string {
    const input = toInputValue(value, column)
    // A NUL character would end the statement.
    if (typeof input === 'string' && input.includes('\0'))
      return `(CAST(X'${Buffer.from(input).toString('hex')}' AS TEXT))`
    if (typeof input === 'string') return `'${input.replaceAll("'", "''")}'`
    if (typeof input === 'object') return `X'${Buffer.from(input as Uint8Array).toString('hex')}'`
    // SQLite has no word for infinity, but reads a number that overflows as infinite.
    return String(input).replace('Infinity', '9e999')
  }

  async close(): Promise<void> {
    this.database.close()
  }

  private readColumns(pragma: string): readonly Column[] {
    const rows = this.database.prepare(`PRAGMA ${pragma}`).all()
    return rows.filter(({ hidden }) => Number(hidden) !== HIDDEN).map(toColumn)
  }
}

/** The end of a table's definition, as the sink writes it. */
const OWN_PRIMARY_KEY = /, PRIMARY KEY \((?:"(?:[^"]|"")+",?)+\)\)$/

/** The `hidden` value that marks a virtual table's hidden column. Higher values mark generated columns. */
const HIDDEN = 1

export const sqlite: Driver = {
  open: (address) => SqliteDatabase.open(address),
  classifyError,
  isTlsUnsupported: () => false,
}

const DIALECT: Dialect = {
  rows: null,
  rowId: '_rowid_',
  value: (_, at) => `:c${at}`,
  exact: (text) => `${text} COLLATE BINARY`,
  sameOrNull: ({ stored, value }) => `${stored} COLLATE BINARY IS ${value}`,
}

function toInputs(row: readonly SqlValue[], columns: readonly Column[]): Record<string, SQLInputValue> {
  const values: Record<string, SQLInputValue> = {}
  for (const [at, column] of columns.entries()) values[`c${at}`] = toInputValue(row[at] as SqlValue, column)
  return values
}

function toInputValue(value: SqlValue, { kind }: Column): SQLInputValue {
  if (typeof value === 'boolean') return value ? 1n : 0n
  // Send these as text: SQLite would store NaN as null, and has no integers beyond 64 bits.
  if (Number.isNaN(value) || (typeof value === 'bigint' && BigInt.asIntN(64, value) !== value)) return String(value)
  // Bind integers as bigints. Node binds a number as a float, so a text column would store 5 as 5.0.
  const isInteger = typeof value === 'number' && Number.isInteger(value) && Math.abs(value) < 2 ** 63
  return isInteger && kind !== 'float' ? BigInt(value) : (value as SQLInputValue)
}

/** Patterns that map a column's declared type to its kind. The first match wins. */
const KINDS: readonly (readonly [RegExp, ColumnKind, number?])[] = [
  [/BOOL/i, 'boolean'],
  [/INT/i, 'integer', 64],
  [/DATETIME|TIMESTAMP/i, 'timestamp'],
  [/DATE/i, 'date'],
  [/TIME/i, 'time'],
  [/JSON/i, 'json'],
  [/CHAR|CLOB|TEXT/i, 'text'],
  [/BLOB/i, 'bytes'],
  [/REAL|FLOA|DOUB/i, 'float', 64],
  [/DEC|NUM/i, 'decimal'],
]

function toColumn({ name, type, notnull, pk, hidden }: Record<string, unknown>): Column {
  const declared = String(type)
  const [, kind, size] = KINDS.find(([pattern]) => pattern.test(declared)) ?? [null, 'other' as const]
  const [, digits, scale = 0] = /\((\d+)(?:\s*,\s*(\d+))?\)/.exec(declared) ?? []
  // Only an INTEGER primary key (the row ID) is implicitly NOT NULL. Other key columns are nullable by default.
  const isRowId = Number(pk) === 1 && /^INTEGER$/i.test(declared)
  const base = {
    name: String(name),
    type: declared,
    kind,
    isOptional: Number(notnull) === 0 && !isRowId,
    isAutomatic: isRowId,
    keepsDigits: true as const,
    ...(Number(hidden) > HIDDEN && { isComputed: true as const }),
  }
  if (kind === 'decimal' && digits !== undefined) return { ...base, size: Number(digits), scale: Number(scale) }
  // Assume whole seconds, because most applications write times without a fraction.
  if (kind === 'timestamp' || kind === 'time') return { ...base, scale: 0 }
  return size === undefined ? base : { ...base, size }
}

const TYPES: Readonly<Record<Schema['type'], string>> = {
  int8: 'INTEGER',
  int16: 'INTEGER',
  int32: 'INTEGER',
  int64: 'INTEGER',
  float32: 'REAL',
  float64: 'REAL',
  boolean: 'BOOLEAN',
  string: 'TEXT',
  bytes: 'BLOB',
  array: 'TEXT',
  map: 'TEXT',
  struct: 'TEXT',
}

/**
 * The column types for logical types. Decimals use TEXT, because SQLite would convert them to floats in any other
 * column.
 */
const NAMED_TYPES: Readonly<Record<string, string>> = {
  [DECIMAL]: 'TEXT',
  'io.debezium.data.VariableScaleDecimal': 'TEXT',
  'io.debezium.time.IsoDate': 'DATE',
  'io.debezium.time.IsoTime': 'TIME',
  'io.debezium.time.IsoTimestamp': 'TIMESTAMP',
  'io.debezium.time.ZonedTimestamp': 'TIMESTAMP',
}
