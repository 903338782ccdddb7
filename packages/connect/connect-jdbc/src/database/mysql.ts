import type { Duplex, Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Schema } from '@millrace/connect'
import mysql from 'mysql2'
import { type Address, isTrue } from './connection-url.ts'
import {
  type Column,
  type Constraints,
  type Database,
  type Driver,
  explainValueError,
  fromSql,
  hasColumns,
  type Index,
  isTable,
  type KeyReplacement,
  type Read,
  type ReadValue,
  RefusedError,
  sameKeyError,
  type Search,
  type Selection,
  SetupError,
  type SqlValue,
  type TableName,
  tableSql,
  type WiderType,
  withoutRows,
  writableColumns,
  type Write,
} from './database.ts'
import {
  columnDefinition,
  connectionsElsewhereSql,
  dependenciesSql,
  replaceKeySql,
  toConstraints,
  referencingTablesSql,
  readIdentity,
  widerColumn,
} from './mysql-catalog.ts'
import { toColumn, type NamedRow, newType, readValue, targetColumn } from './mysql-columns.ts'
import {
  ROW_CONFLICTS,
  checkCounter,
  checkTriggerCounter,
  classifyError,
  NO_SUCH_TABLE,
  errorNumber,
  OUT_OF_RANGE,
  TABLE_ACCESS_DENIED,
} from './mysql-errors.ts'
import { type Capabilities, prepareSession, queryRows } from './mysql-session.ts'
import { type OpenTransactions, parseInnodbStatus } from './open-transactions.ts'
import { buildStatement, joinWithin, literal, namedColumns, searchSql, statementTexts } from './mysql-statements.ts'

/** How long closing a connection may wait for a statement. */
const CLOSE_MS = 1_000
/** The maximum size of a request with several statements. */
const PIPELINE_BYTES = 512 << 10

function rethrowWithHint(error: unknown): never {
  if ((error as { readonly code?: string }).code !== 'PUBLIC_KEY_RETRIEVAL_NOT_ALLOWED') throw error
  throw new SetupError(
    'MySQL requires an authentication method that is only safe with TLS. Add sslMode=REQUIRED to connection.url, or better VERIFY_CA or VERIFY_IDENTITY.',
    { cause: error },
  )
}

class MysqlDatabase implements Database {
  readonly begin = 'BEGIN'
  private readonly connection: mysql.Connection
  private readonly promised: ReturnType<mysql.Connection['promise']>
  private readonly capabilities: Capabilities
  /** The indexes that this transaction has read, by table. */
  private readonly indexes = new Map<string, readonly Index[]>()
  /** The result of the last `target` call for each table: the columns, and which of them an insert requires. */
  private readonly targets = new Map<
    string,
    { readonly columns: readonly Column[]; readonly required: readonly string[] }
  >()

  private constructor(connection: mysql.Connection, capabilities: Capabilities) {
    this.connection = connection
    this.promised = connection.promise()
    this.capabilities = capabilities
  }

  static async open({ host, port, user, password, database, tls, parameters }: Address): Promise<MysqlDatabase> {
    const connection = mysql.createConnection({
      host,
      port,
      user,
      password,
      ...(database !== '' && { database }),
      ...(tls !== null && {
        ssl: {
          rejectUnauthorized: tls.rejectUnauthorized,
          verifyIdentity: tls.checksHost,
          ...(tls.ca !== undefined && { ca: tls.ca }),
        },
      }),
      // Public key retrieval is off by default, as in the JDBC driver. A man in the middle could supply the key and
      // learn the password.
      allowPublicKeyRetrieval: isTrue(parameters, 'allowPublicKeyRetrieval') === true,
      charset: 'utf8mb4',
      connectTimeout: 30_000,
      multipleStatements: true,
      rowsAsArray: true,
      typeCast: false,
    })
    // The next query reports a lost connection. Without a listener the error would crash the process.
    connection.on('error', () => undefined)
    try {
      await connection.promise().connect().catch(rethrowWithHint)
      return new MysqlDatabase(connection, await prepareSession(connection))
    } catch (error) {
      connection.destroy()
      throw error
    }
  }

  quote(name: string): string {
    return `\`${name.replaceAll('`', '``')}\``
  }

  async execute(sql: string): Promise<void> {
    if (sql === this.begin) this.indexes.clear()
    await this.promised.query(sql)
  }

  async describe(selection: Selection): Promise<readonly Column[] | null> {
    try {
      const [, fields] = await this.promised.query(`SELECT * FROM ${fromSql(this, selection)} LIMIT 0`)
      return fields.map(toColumn)
    } catch (error) {
      if (errorNumber(error) === NO_SUCH_TABLE) return null
      throw error
    }
  }

  async target(table: TableName): Promise<readonly Column[] | null> {
    // Query the table first: unlike SHOW, a query locks the table's definition until the transaction ends.
    if ((await this.describe(table)) === null) return null
    const shown = await this.show(`SHOW FULL COLUMNS FROM ${tableSql(this, table)}`)
    // `SELECT *` would omit invisible columns.
    const names = shown.map(({ Field: name }) => this.quote(name ?? ''))
    const [, fields] = await this.promised.query(`SELECT ${names.join()} FROM ${tableSql(this, table)} LIMIT 0`)
    const columns = fields.map((field, at) => targetColumn(toColumn(field), shown[at] as NamedRow))
    const required = writableColumns(
      columns.map((column, at) => ({ column, hasDefault: shown[at]?.['Default'] !== null })),
    )
      .filter(({ column, hasDefault }) => !hasDefault && !column.isOptional && !column.isAutomatic)
      .map(({ column }) => column.name)
    this.targets.set(tableSql(this, table), { columns, required })
    return columns
  }

  async constraints(table: TableName): Promise<Constraints> {
    // A user who may write to a view, or to some columns, may lack the privilege to see the definition.
    const definition = await this.showCreateTable(table).catch((error: unknown) => {
      if (errorNumber(error) !== TABLE_ACCESS_DENIED) throw error
      return ''
    })
    const indexes = definition.startsWith('CREATE TABLE') ? await this.readIndexes(table) : []
    return toConstraints(definition, await queryRows(this.connection, dependenciesSql(table)), indexes)
  }

  identity(table: TableName): Promise<string | null> {
    return readIdentity((sql) => queryRows(this.connection, sql), table, this.capabilities.isMariadb)
  }

  async firstValue(sql: string): Promise<string | null> {
    return (await queryRows(this.connection, sql))[0]?.[0]?.toString() ?? null
  }

  async search(search: Search): Promise<boolean> {
    const [result] = await this.promised.query(searchSql(this, search)).catch(withoutRows)
    return (Array.isArray(result) ? result.length : result.affectedRows) > 0
  }

  /**
   * Deletes all rows. InnoDB checks foreign keys row by row, so the DELETE would fail if rows reference each other. For
   * a self-referencing table, the checks are therefore suspended, provided that no other table references it.
   */
  async empty(table: TableName): Promise<void> {
    const referrers = (await queryRows(this.connection, referencingTablesSql(table))).map(([name]) => String(name))
    const isOwn = referrers.length > 0 && referrers.every((name) => name === table.name)
    if (isOwn) await this.execute('SET foreign_key_checks = 0')
    try {
      await this.execute(`DELETE FROM ${tableSql(this, table)}`)
    } finally {
      if (isOwn) await this.execute('SET foreign_key_checks = @@GLOBAL.foreign_key_checks')
    }
  }

  async widenSql(table: TableName, { name }: Column, wider: WiderType): Promise<string | null> {
    const column = widerColumn(await this.showCreateTable(table), name, wider)
    return column === null ? null : `ALTER TABLE ${tableSql(this, table)} MODIFY COLUMN ${column}`
  }

  /** MySQL 5.7 has no `RENAME COLUMN`. */
  async renameColumn(table: TableName, from: string, to: string): Promise<void> {
    const column = `${this.quote(to)} ${columnDefinition(await this.showCreateTable(table), from)}`
    await this.execute(`ALTER TABLE ${tableSql(this, table)} CHANGE COLUMN ${this.quote(from)} ${column}`)
  }

  async replaceKey(table: TableName, replacement: KeyReplacement): Promise<void> {
    const changes = replaceKeySql(await this.showCreateTable(table), replacement)
    await this.execute(`ALTER TABLE ${tableSql(this, table)} ${changes}`)
  }

  isRowConflict(error: Error): boolean {
    return ROW_CONFLICTS.has(errorNumber(error.cause ?? error) ?? 0)
  }

  private async showCreateTable(table: TableName): Promise<string> {
    return String((await queryRows(this.connection, `SHOW CREATE TABLE ${tableSql(this, table)}`))[0]?.[1])
  }

  private async show(sql: string): Promise<readonly NamedRow[]> {
    const [rows, fields] = await this.promised.query(sql)
    return (rows as unknown as readonly (readonly (Buffer | null)[])[]).map((row) =>
      Object.fromEntries(fields.map(({ name }, at) => [name, row[at]?.toString() ?? null])),
    )
  }

  async tables(types: readonly string[]): Promise<readonly TableName[]> {
    const kinds = types.map((type) => mysql.escape(type === 'TABLE' ? 'BASE TABLE' : type))
    const rows = await queryRows(
      this.connection,
      `SELECT table_schema, table_name FROM information_schema.tables WHERE table_type IN (${kinds.join()})
       AND table_schema = COALESCE(DATABASE(), table_schema) AND table_schema NOT IN ('information_schema', 'mysql', 'performance_schema', 'sys') ORDER BY 1, 2`,
    )
    return rows.map(([schema, name]) => ({ schema: String(schema), name: String(name) }))
  }

  async write(writes: readonly Write[]): Promise<void> {
    for (const write of writes) if (write.action === 'upsert') await this.checkKey(write)
    try {
      await this.run(writes)
    } catch (error) {
      if (errorNumber(error) !== OUT_OF_RANGE || !/\bexp\(if\(/i.test((error as Error).message)) throw error
      await this.explain(writes, error)
    }
  }

  /**
   * Produces a helpful error for an upsert that matched a row with a different key. A single row is retried as a plain
   * insert, whose error names the violated index. With several rows, the caller must first isolate the offending row.
   */
  private async explain(writes: readonly Write[], cause: unknown): Promise<void> {
    const write = writes.find(({ action }) => action === 'upsert')
    if (write?.rows.length !== 1 || write !== writes.at(-1))
      throw new RefusedError('An upsert would change the row of another key.', { cause })
    try {
      await this.run([{ ...write, action: 'insert' }])
    } catch (error) {
      const [, entry, name = ''] = /^Duplicate entry '(.*)' for key '(.*)'$/s.exec((error as Error).message) ?? []
      if (entry === undefined) throw error
      const index = name.slice(name.lastIndexOf('.') + 1)
      const key = write.columns.slice(0, write.keyLength)
      if ((await this.findUniqueIndexes(write.table, key)).includes(index)) throw sameKeyError(key)
      throw new RefusedError(
        `Another row has the same value in the unique index ${index}, and MySQL would overwrite it. Remove the index, or skip such records with errors.tolerance=all.`,
        { cause: error },
      )
    }
  }

  /** Sends the statements, several per request. The server stops at the first error. */
  private async run(writes: readonly Write[]): Promise<void> {
    const { maxBytes } = this.capabilities
    const texts = writes.flatMap((write) => {
      const required = this.targets.get(tableSql(this, write.table))?.required
      return statementTexts(write, buildStatement(this, write, required), maxBytes)
    })
    for (const sql of joinWithin(texts, ';', Math.min(maxBytes, PIPELINE_BYTES))) {
      checkSize(sql, maxBytes)
      await this.promised.query(sql).catch((error: Error) => {
        for (const write of writes) checkCounter(error, write, this.targets.get(tableSql(this, write.table))?.columns)
        checkTriggerCounter(error, writes)
        explainValueError(error, namedColumns(error, writes))
        return withoutRows(error)
      })
    }
  }

  async *read({ sql, columns, pageRows }: Read): AsyncGenerator<readonly (readonly ReadValue[])[]> {
    const rows: Readable = this.connection.query(sql).stream({ highWaterMark: pageRows })
    // Watch the socket directly. The driver reports a lost connection only to callbacks, so a stream would wait
    // forever.
    const { stream: socket } = this.connection as unknown as { readonly stream: Duplex }
    const lost = (): void => void rows.destroy(new Error('the connection to the database was lost'))
    if (socket.destroyed) lost()
    else socket.once('close', lost)
    let page: (readonly ReadValue[])[] = []
    let isComplete = false
    try {
      for await (const row of rows as AsyncIterable<readonly (Buffer | null)[]>) {
        page.push(row.map((value, at) => readValue(value, columns[at])))
        if (page.length < pageRows) continue
        yield page
        page = []
      }
      isComplete = true
    } finally {
      socket.off('close', lost)
      // Drop the connection if reading stopped early. Otherwise the next query would have to wait for all remaining
      // rows.
      if (!isComplete) this.connection.destroy()
    }
    if (page.length > 0) yield page
  }

  async openTransactions(selection: Selection, columns: readonly string[]): Promise<OpenTransactions> {
    const [[isReadOnly] = []] = await queryRows(this.connection, 'SELECT @@read_only OR @@innodb_read_only')
    if (String(isReadOnly) === '1') return { hiddenBecause: 'the server is a read-only replica' }
    try {
      const status = String((await queryRows(this.connection, 'SHOW ENGINE INNODB STATUS'))[0]?.[2])
      const all = parseInnodbStatus(status, new Set())
      if (!isTable(selection) || 'hiddenBecause' in all || all.length === 0) return all
      // Without access to the performance schema, every transaction counts.
      const elsewhere = await queryRows(this.connection, connectionsElsewhereSql(selection, columns)).catch(() => [])
      return parseInnodbStatus(status, new Set(elsewhere.map(([id]) => String(id))))
    } catch (error) {
      if (classifyError(error) === 'lost') throw error
      return { hiddenBecause: `SHOW ENGINE INNODB STATUS fails (${(error as Error).message})` }
    }
  }

  async now(): Promise<string> {
    return String(await this.firstValue('SELECT UTC_TIMESTAMP(6)'))
  }

  timeExpression({ name }: Column): string {
    return this.quote(name)
  }

  typeFor(schema: Schema, isKey: boolean): string {
    return newType(schema, isKey ? this.capabilities.keyCollation : null)
  }

  defaultSql(value: SqlValue, column: Column): string | null {
    const text = literal(value, column)
    if (!/^(?:LONG|JSON|GEOMETRY|POINT)/.test(column.type)) return text
    return this.capabilities.hasLongDefaults ? `(${text})` : null
  }

  /** Closes the connection. This aborts statements that are still running, such as those waiting for row locks. */
  async close(): Promise<void> {
    await Promise.race([this.promised.end(), sleep(CLOSE_MS, undefined, { ref: false })]).finally(() =>
      this.connection.destroy(),
    )
  }

  /** Throws if the key has no unique index. Without one, every upsert would insert a new row instead of updating. */
  private async checkKey({ table, columns, keyLength }: Write): Promise<void> {
    const key = columns.slice(0, keyLength)
    if ((await this.findUniqueIndexes(table, key)).length === 0)
      throw new SetupError(
        `The table ${tableSql(this, table)} has no primary key or unique index of the columns ${key.map(({ name }) => name).join()}, which insert.mode=upsert needs.`,
      )
  }

  private async findUniqueIndexes(table: TableName, key: readonly Column[]): Promise<readonly string[]> {
    const indexes = this.indexes.get(tableSql(this, table)) ?? (await this.readIndexes(table))
    return indexes.filter((index) => index.kind !== 'plain' && hasColumns(index, key)).map(({ name }) => name)
  }

  /** Omits the time column that MariaDB adds to each index of a system-versioned table. */
  private async readIndexes(table: TableName): Promise<readonly Index[]> {
    const rows = await this.show(`SHOW INDEX FROM ${tableSql(this, table)}`)
    const { columns: all = [] } = this.targets.get(tableSql(this, table)) ?? {}
    const versioned = all.flatMap(({ name, isComputed, kind }) => (isComputed && kind === 'instant' ? name : []))
    const indexes = Array.from(
      Map.groupBy(rows, (row) => row['Key_name'] ?? ''),
      ([name, parts]): Index => ({
        name,
        kind: name === 'PRIMARY' ? 'primary' : parts[0]?.['Non_unique'] === '0' ? 'unique' : 'plain',
        columns: parts.map((part) => part['Column_name'] ?? '').filter((column) => !versioned.includes(column)),
      }),
    )
    this.indexes.set(tableSql(this, table), indexes)
    return indexes
  }
}

export const mysqlAndMariadb: Driver = {
  open: (address) => MysqlDatabase.open(address),
  classifyError,
  isTlsUnsupported: (error) => (error as { readonly code?: string }).code === 'HANDSHAKE_NO_SSL_SUPPORT',
}

/** Throws if a statement is too large. The server would close the connection instead of returning an error. */
function checkSize(sql: string, max: number): void {
  const bytes = Buffer.byteLength(sql)
  if (bytes >= max)
    throw new RefusedError(
      `The row needs a statement of ${bytes} bytes, but the server accepts at most ${max}: see its variable max_allowed_packet.`,
    )
}
