import { setTimeout as sleep } from 'node:timers/promises'
import { toChunks } from '@millrace/base'
import { parseArray, type Schema } from '@millrace/connect'
import { Client, type DatabaseError, type FieldDef } from 'pg'
import type { Address } from './connection-url.ts'
import {
  type Column,
  type ColumnKind,
  type Constraints,
  type Database,
  type Driver,
  explainValueError,
  fromSql,
  IDENTITY_PARTITIONS,
  indexesSql,
  isTable,
  type KeyReplacement,
  type Read,
  type ReadArray,
  type ReadValue,
  renameSql,
  sameKeyError,
  type Search,
  type Selection,
  type SqlValue,
  type TableName,
  tableSql,
  type WiderType,
  SetupError,
  withoutRows,
  type Write,
} from './database.ts'
import { classifyError, isTriggerBug } from './postgres-errors.ts'
import { type OpenTransactions, POSTGRES_TRANSACTIONS } from './open-transactions.ts'
import {
  toColumnArrays,
  COLLATE_CLAUSE,
  COLUMNS,
  CONSTRAINTS,
  plainText,
  suspectColumns,
  type TypeRow,
  WIDEST,
  writeSql,
} from './postgres-statements.ts'
import { newType } from './postgres-types.ts'

/** The column kind for each type name in `pg_type`. */
const KINDS: Readonly<Record<string, ColumnKind>> = {
  bool: 'boolean',
  int2: 'integer',
  int4: 'integer',
  int8: 'integer',
  oid: 'integer',
  numeric: 'decimal',
  float4: 'float',
  float8: 'float',
  bytea: 'bytes',
  date: 'date',
  time: 'time',
  timestamp: 'timestamp',
  timestamptz: 'instant',
  interval: 'interval',
  json: 'json',
  jsonb: 'json',
  bit: 'bits',
  varbit: 'bits',
  text: 'text',
  varchar: 'text',
  bpchar: 'text',
  name: 'text',
  citext: 'text',
}

const BITS: Readonly<Record<string, number>> = { int2: 16, int4: 32, int8: 64, oid: 64, float4: 32, float8: 64 }

/** Session settings that fix the output format of dates and numbers, regardless of the server's defaults. */
const SESSION = `SET TIME ZONE 'UTC'; SET DateStyle = 'ISO'; SET IntervalStyle = 'iso_8601'; SET bytea_output = 'hex'; SET standard_conforming_strings = on;
  SET extra_float_digits = 3; SET quote_all_identifiers = off`

/**
 * Disables the timeouts that this server version has. A timeout meant for other applications would abort a long query
 * on every retry.
 */
const UNLIMITED = `SELECT set_config(name, '0', true) FROM pg_settings
  WHERE name IN ('statement_timeout', 'lock_timeout', 'transaction_timeout', 'idle_in_transaction_session_timeout')`

/**
 * The maximum number of statements sent without waiting for results. It is limited because after one statement fails,
 * the server logs an error for every remaining statement.
 */
const PIPELINE_DEPTH = 256
/** The SQLSTATE of every statement that follows a failed one in its transaction. */
const IN_FAILED_TRANSACTION = '25P02'
/** How long closing a connection may wait for a statement. */
const CLOSE_MS = 200

class PostgresDatabase implements Database {
  // If a worker stalls, the timeout releases its locks, so that the task that takes over is not blocked.
  readonly begin = `BEGIN; SET LOCAL idle_in_transaction_session_timeout = '5min'`
  private readonly client: Client

  private constructor(client: Client) {
    this.client = client
  }

  static async open({ host, port, user, password, database, tls, parameters }: Address): Promise<PostgresDatabase> {
    const client = new Client({
      host,
      port,
      user,
      password,
      database: database === '' ? user : database,
      pipeline: true,
      keepAlive: true,
      keepAliveInitialDelayMillis: 30_000,
      connectionTimeoutMillis: 30_000,
      application_name: parameters.get('ApplicationName') ?? 'millrace-connect',
      types: { getTypeParser: () => (text: string) => text },
      ssl: tls === null ? false : { ...tls, ...(!tls.checksHost && { checkServerIdentity: () => undefined }) },
    })
    // The next query reports a lost connection. Without a listener the error would crash the process.
    client.on('error', () => undefined)
    try {
      await client.connect()
      await client.query(SESSION)
      const path = parameters.get('currentSchema')
      if (path !== undefined) await client.query(`SELECT set_config('search_path', $1, false)`, [path])
      return new PostgresDatabase(client)
    } catch (error) {
      void client.end().catch(() => undefined)
      throw error
    }
  }

  quote(name: string): string {
    return `"${name.replaceAll('"', '""')}"`
  }

  async execute(sql: string): Promise<void> {
    await this.client.query(sql)
  }

  describe(selection: Selection): Promise<readonly Column[] | null> {
    return this.readColumns(selection, 'read')
  }

  private async readColumns(selection: Selection, use: Use): Promise<readonly Column[] | null> {
    let fields: readonly FieldDef[]
    try {
      fields = (await this.client.query(`SELECT * FROM ${fromSql(this, selection)} LIMIT 0`)).fields
    } catch (error) {
      if ((error as DatabaseError).code === '42P01') return null
      throw error
    }
    const { rows } = await this.client.query<TypeRow>(COLUMNS, [
      fields.map(({ dataTypeID }) => dataTypeID),
      fields.map(({ dataTypeModifier }) => dataTypeModifier),
      fields.map(({ tableID }) => tableID),
      fields.map(({ columnID }) => columnID),
    ])
    return rows.map((row, at) => toColumn((fields[at] as FieldDef).name, row, use))
  }

  async target(table: TableName): Promise<readonly Column[] | null> {
    // Check that the table exists first, because querying a missing table would abort the transaction.
    if ((await this.identity(table)) === null) return null
    const columns = await this.readColumns(table, 'write')
    if (columns === null) throw new Error(`the table ${tableSql(this, table)} was dropped or renamed`)
    return columns
  }

  async constraints(table: TableName): Promise<Constraints> {
    const { rows } = await this.client.query<{ json: string }>(CONSTRAINTS, [tableSql(this, table)])
    return JSON.parse(rows[0]?.json as string) as Constraints
  }

  async pipeline(reads: readonly (() => Promise<void>)[]): Promise<void> {
    for (const chunk of toChunks(reads, PIPELINE_DEPTH)) {
      const results = await Promise.allSettled(chunk.map((read) => read()))
      const errors = results.flatMap((result) => (result.status === 'rejected' ? [result.reason as DatabaseError] : []))
      if (errors.length > 0) throw errors.find(({ code }) => code !== IN_FAILED_TRANSACTION) ?? errors[0]
    }
  }

  /**
   * Derives a table's identity from its data files and those of its partitions. TRUNCATE replaces these files, so it
   * also changes the identity.
   */
  async identity(table: TableName): Promise<string | null> {
    const sql = `WITH RECURSIVE parts AS (SELECT to_regclass($1)::oid AS oid UNION SELECT inhrelid FROM pg_inherits JOIN parts ON inhparent = parts.oid),
      files AS (SELECT c.oid, relfilenode::bigint AS file FROM parts JOIN pg_class c ON c.oid = parts.oid WHERE relfilenode <> 0)
      SELECT to_regclass($1)::oid || '.' || coalesce((SELECT min(file) FROM files), 0) || array_to_string(ARRAY(
        SELECT ' ' || oid || '=' || file FROM files WHERE oid <> to_regclass($1) AND pg_relation_size(oid) > 0
        ORDER BY oid DESC LIMIT ${IDENTITY_PARTITIONS}), '') AS id`
    return (await this.client.query<{ id: string | null }>(sql, [tableSql(this, table)])).rows[0]?.id ?? null
  }

  async search(search: Search): Promise<boolean> {
    return (await this.client.query(writeSql(this, search), toColumnArrays(search)).catch(withoutRows)).rowCount !== 0
  }

  async firstValue(text: string): Promise<string | null> {
    return (await this.client.query<string[]>({ text, rowMode: 'array' })).rows[0]?.[0] ?? null
  }

  async empty(table: TableName): Promise<void> {
    await this.client.query(`DELETE FROM ${tableSql(this, table)}`).catch(withoutRows)
  }

  async widenSql(table: TableName, { name, kind }: Column, wider: WiderType): Promise<string | null> {
    const [kept] = (await this.client.query<{ clause: string }>(COLLATE_CLAUSE, [tableSql(this, table), name])).rows
    if (kept === undefined) return null
    const type = `${WIDEST[wider.kind]}${kind === 'array' ? '[]' : ''}${kept.clause}`
    return `ALTER TABLE ${tableSql(this, table)} ALTER COLUMN ${this.quote(name)} TYPE ${type}`
  }

  renameColumn(table: TableName, from: string, to: string): Promise<void> {
    return this.execute(renameSql(this, table, [from, to]))
  }

  replaceKey(table: TableName, replacement: KeyReplacement): Promise<void> {
    const { primary } = replacement
    const nullable = primary?.columns.map((name) => `ALTER COLUMN ${this.quote(name)} DROP NOT NULL`) ?? []
    const changes = primary === null ? [] : [`DROP CONSTRAINT ${this.quote(primary.name)}`, ...nullable]
    const alters = changes.map((change) => `ALTER TABLE ${tableSql(this, table)} ${change}`)
    return this.execute([...alters, ...indexesSql(this, table, replacement)].join(';'))
  }

  isRowConflict(error: Error): boolean {
    return /^23(001|503|505|P01)$/.test((error as DatabaseError).code ?? '')
  }

  async tables(types: readonly string[]): Promise<readonly TableName[]> {
    const kinds = types.flatMap((type) => TABLE_KINDS[type] ?? [])
    const { rows } = await this.client.query<{ schema: string; name: string }>(
      `SELECT nspname AS schema, relname AS name FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace
       WHERE relkind = ANY ($1::"char"[]) AND NOT relispartition AND nspname NOT IN ('pg_catalog', 'information_schema') AND nspname !~ '^pg_(toast|temp)'
       ORDER BY 1, 2`,
      [kinds],
    )
    return rows
  }

  async write(writes: readonly Write[]): Promise<void> {
    const { stream } = this.client.connection
    for (let at = 0; at < writes.length; at += PIPELINE_DEPTH) {
      stream.cork()
      const results = Promise.allSettled(writes.slice(at, at + PIPELINE_DEPTH).map((write) => this.send(write)))
      stream.uncork()
      for (const result of await results) if (result.status === 'rejected') throw result.reason
    }
  }

  private async send(write: Write): Promise<void> {
    const { columns, rows } = write
    const { rowCount } = await this.client
      .query(writeSql(this, write), toColumnArrays(write))
      .catch((error: DatabaseError) => {
        if (isTriggerBug(error)) throw new SetupError(`A trigger of ${write.table.name} is broken: ${error.message}`)
        explainValueError(error, suspectColumns(error, write))
        return withoutRows(error)
      })
    const key = columns.slice(0, write.keyLength)
    if (write.action === 'upsert' && key.some(({ isLoose }) => isLoose) && rowCount !== rows.length)
      throw sameKeyError(key)
  }

  async *read({ sql, columns, pageRows }: Read): AsyncGenerator<readonly (readonly ReadValue[])[]> {
    try {
      await this.client.query(`BEGIN READ ONLY; ${UNLIMITED}; DECLARE millrace_rows NO SCROLL CURSOR FOR ${sql}`)
      for (;;) {
        const text = `FETCH ${pageRows} FROM millrace_rows`
        const page = await this.client.query<(string | null)[]>({ text, rowMode: 'array' })
        if (page.rows.length > 0) yield page.rows.map((row) => row.map((value, at) => readValue(value, columns[at])))
        if (page.rows.length < pageRows) return
      }
    } finally {
      await this.client.query('ROLLBACK').catch(() => undefined)
    }
  }

  async openTransactions(selection: Selection): Promise<OpenTransactions> {
    const table = isTable(selection) ? tableSql(this, selection) : null
    const { rows } = await this.client.query<{ json: string }>(POSTGRES_TRANSACTIONS, [table])
    return JSON.parse(rows[0]?.json as string) as OpenTransactions
  }

  async now(): Promise<string> {
    return String(await this.firstValue(`SELECT clock_timestamp() AT TIME ZONE 'UTC'`))
  }

  timeExpression({ name }: Column): string {
    return this.quote(name)
  }

  typeFor(schema: Schema): string {
    return newType(schema)
  }

  defaultSql(value: SqlValue): string {
    return `'${plainText(value).replaceAll("'", "''")}'`
  }

  /** Closes the connection. This aborts statements that are still running, such as those waiting for row locks. */
  async close(): Promise<void> {
    await Promise.race([this.client.end(), sleep(CLOSE_MS, undefined, { ref: false })])
    this.client.connection.stream.destroy()
  }
}

export const postgres: Driver = {
  open: (address) => PostgresDatabase.open(address),
  classifyError,
  isTlsUnsupported: (error) => (error as Error).message.includes('does not support SSL'),
}

const TABLE_KINDS: Readonly<Record<string, readonly string[]>> = {
  TABLE: ['r', 'p'],
  'PARTITIONED TABLE': ['p'],
  VIEW: ['v'],
  'MATERIALIZED VIEW': ['m'],
  'FOREIGN TABLE': ['f'],
}

const INTERVALS_WITH_INFINITY = 170_000

/**
 * Whether columns are described for reading (the source) or writing (the sink). The size limits of domains and array
 * elements are included only for writing, so they do not affect the source's schemas.
 */
type Use = 'read' | 'write'

function toColumn(name: string, row: TypeRow, use: Use): Column {
  const modifier = Number(use === 'write' ? row.inner_modifier : row.modifier)
  const infinity = Number(row.version) >= INTERVALS_WITH_INFINITY ? { hasInfinity: true as const } : {}
  const element =
    row.element_name === null
      ? {}
      : {
          element: {
            ...elementColumn(row.element_name, row.element_type as string, use === 'write' ? modifier : -1),
            ...infinity,
          },
        }
  return {
    name,
    type: row.type,
    kind: row.element_name === null ? (KINDS[row.name] ?? 'other') : 'array',
    isOptional: row.required !== 't',
    isAutomatic: row.automatic === 't',
    ...(row.computed === 't' && { isComputed: true as const }),
    ...(row.cached === 't' && { hasCachedSequence: true as const }),
    ...(row.fixed === 't' && { isFixed: true as const }),
    ...(row.loose === 't' && { isLoose: true as const }),
    ...(row.name === 'interval' && infinity),
    ...parseTypeModifier(row.name, modifier),
    ...element,
  }
}

function elementColumn(name: string, type: string, modifier: number): Column {
  return {
    name,
    type,
    kind: KINDS[name] ?? 'other',
    isOptional: true,
    isAutomatic: false,
    ...parseTypeModifier(name, modifier),
  }
}

function parseTypeModifier(name: string, modifier: number): Pick<Column, 'size' | 'scale' | 'length'> {
  if (name === 'varchar' && modifier >= 4) return { length: modifier - 4 }
  if (BITS[name] !== undefined) return { size: BITS[name] }
  if (name === 'numeric' && modifier >= 4)
    // The scale has eleven bits, and may be negative.
    return { size: ((modifier - 4) >> 16) & 0xffff, scale: (((modifier - 4) & 0x7ff) ^ 1024) - 1024 }
  if (name.startsWith('time')) return { scale: modifier < 0 ? 6 : modifier }
  return name.endsWith('bit') && modifier >= 0 ? { size: modifier } : {}
}

function readArray(text: string, element: Column | undefined): ReadArray {
  let loss: string | undefined
  const elements = parseArray(text, ',', (problem) => (loss = problem)).map((item) => readValue(item, element))
  return loss === undefined ? elements : Object.assign(elements, { loss })
}

function readValue(value: string | null, column: Column | undefined): ReadValue {
  if (value === null) return null
  if (column?.kind === 'array') return readArray(value, column.element)
  return column?.kind === 'bytes' ? Buffer.from(value.slice(2), 'hex') : value
}
