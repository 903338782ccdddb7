import { HAS_SERVERS, startServer, type TestServer } from '@millrace/test-servers'
import { connect, connectionSettings, type DatabaseName, type Row } from '../databases/connection.ts'
import { CAN_INSTALL, startInstalled } from './installed-server.ts'
import { type ColumnKind, nameOf } from './column-kind.ts'
import { MARIADB_COLUMNS, MYSQL_COLUMNS } from './mysql-columns.ts'
import { POSTGRES_15_COLUMNS, POSTGRES_18_COLUMNS, POSTGRES_TYPES } from './postgres-columns.ts'

/** A database server with a table that has every kind of column. */
export interface Server extends AsyncDisposable {
  readonly columns: readonly ColumnKind[]
  /** The statements that create the table `every_column`, and an empty table `copied` with the same columns. */
  readonly creation: readonly string[]
  /** The settings of a connector that reads the changes of the table. */
  readonly source: Readonly<Record<string, string>>
  /** The table's topic name without the connector's prefix. */
  readonly topic: string
  /** The URL for a sink connector that writes to the same database. */
  readonly url: string
  ask(sql: string): Promise<readonly Row[]>
  quote(name: string): string
  /** Returns SQL that tests whether a column differs between `every_column` and the table `other`. */
  differs(column: ColumnKind, other: 'copied' | 'created'): string
}

export interface ServerKind {
  readonly name: string
  /** Whether this machine can start the server. */
  readonly isThere: boolean
  start(): Promise<Server>
}

export type Started = Pick<TestServer, 'settings'> & AsyncDisposable

/** What differs between the databases. */
type Dialect = Omit<Server, 'ask' | typeof Symbol.asyncDispose>

/** Connects to a starting server, and stops the server if that fails. */
async function open(name: DatabaseName, starting: Promise<Started>, version: 15 | 18 = 15): Promise<Server> {
  await using stack = new AsyncDisposableStack()
  const server = stack.use(await starting)
  const sql = stack.use(await connect(name, server))
  const dialect = name === 'postgres' ? postgres(version, server) : mysql(name, server)
  const opened = stack.move()
  return { ...dialect, ask: (text) => sql.query(text), [Symbol.asyncDispose]: () => opened.disposeAsync() }
}

export const SERVERS: readonly ServerKind[] = [
  { name: 'MariaDB', isThere: HAS_SERVERS, start: () => open('mariadb', startServer('mariadb')) },
  { name: 'MySQL 8.4', isThere: CAN_INSTALL, start: () => open('mysql', startInstalled('mysql-server=8')) },
  { name: 'PostgreSQL 15', isThere: HAS_SERVERS, start: () => open('postgres', startServer('postgres')) },
  { name: 'PostgreSQL 18', isThere: CAN_INSTALL, start: () => open('postgres', startInstalled('postgresql=18'), 18) },
]

export function urlOf(scheme: string, { settings }: Started): string {
  const { HOST = '', PORT = '', USER = '', PASSWORD = '', DATABASE = '' } = settings
  return `jdbc:${scheme}://${HOST}:${PORT}/${DATABASE}?user=${USER}&password=${PASSWORD}`
}

function tableOf(columns: readonly ColumnKind[]): string {
  return `CREATE TABLE every_column (id integer PRIMARY KEY, ${columns.map(({ name, sql }) => `${name} ${sql}`).join(', ')})`
}

function renamings(columns: readonly ColumnKind[], quote: Server['quote']): string[] {
  return columns.flatMap(({ name, renamed }) =>
    renamed === undefined ? [] : `ALTER TABLE every_column RENAME COLUMN ${name} TO ${quote(renamed)}`,
  )
}

/**
 * Returns the SQL expression by which a column is compared. Most columns are compared as text. Intervals and times with
 * a time zone are not, because equal values can have different text.
 */
function comparedValue(name: string, { sql }: ColumnKind): string {
  if (sql.startsWith('interval')) return name
  return sql === 'timetz' ? `${name} AT TIME ZONE 'UTC'` : `${name}::text`
}

function postgres(version: 15 | 18, server: Started): Dialect {
  const columns = version === 18 ? POSTGRES_18_COLUMNS : POSTGRES_15_COLUMNS
  const quote = (name: string): string => `"${name.replaceAll('"', '""')}"`
  const publication =
    'CREATE PUBLICATION dbz_publication FOR TABLE every_column WITH (publish_generated_columns = stored)'
  return {
    columns,
    creation: [
      ...POSTGRES_TYPES,
      tableOf(columns),
      ...renamings(columns, quote),
      'CREATE TABLE copied (LIKE every_column INCLUDING ALL)',
      ...(version === 18 ? [publication] : []),
    ],
    source: {
      'connector.class': 'postgres',
      ...connectionSettings(server),
      'database.dbname': server.settings['DATABASE'] ?? '',
      'table.include.list': 'public.every_column',
      // Use strings on PostgreSQL 18, because the precise mode cannot represent infinite numbers.
      'decimal.handling.mode': version === 18 ? 'string' : 'precise',
    },
    topic: 'public.every_column',
    url: urlOf('postgresql', server),
    quote,
    differs(column, other) {
      const written = comparedValue(quote(nameOf(column)), column)
      const value = other === 'created' && typeof column.created === 'string' ? `(${column.created})::text` : written
      return `(SELECT ${value} FROM every_column WHERE id = o.id) IS DISTINCT FROM (SELECT ${written} FROM ${other} WHERE id = o.id)`
    },
  }
}

function mysql(name: 'mysql' | 'mariadb', server: Started): Dialect {
  const { DATABASE: database = '' } = server.settings
  const columns = name === 'mysql' ? MYSQL_COLUMNS : MARIADB_COLUMNS
  const quote = (identifier: string): string => `\`${identifier.replaceAll('`', '``')}\``
  return {
    columns,
    creation: [
      "SET time_zone = '+00:00'",
      ...(name === 'mariadb' ? ['SET system_versioning_alter_history = KEEP'] : []),
      `${tableOf(columns)} CHARACTER SET utf8mb4${name === 'mariadb' ? ' WITH SYSTEM VERSIONING' : ''}`,
      ...renamings(columns, quote),
      'CREATE TABLE copied LIKE every_column',
    ],
    source: {
      'connector.class': name,
      ...connectionSettings(server),
      'database.include.list': database,
      'table.include.list': `${database}.every_column`,
      'bigint.unsigned.handling.mode': 'precise',
      'enable.time.adjuster': 'false',
    },
    topic: `${database}.every_column`,
    url: urlOf(name, server),
    quote,
    differs(column, other) {
      const value = quote(nameOf(column))
      // The table `copied` has identical column types, so compare its values byte for byte.
      const written = other === 'copied' ? `HEX(${value})` : value
      const own = other === 'created' ? (column.created ?? written) : written
      return `NOT ((SELECT ${own} FROM every_column WHERE id = o.id) <=> (SELECT ${written} FROM ${other} WHERE id = o.id))`
    },
  }
}
