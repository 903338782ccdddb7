import { startServer, type TestServer } from '@millrace/test-servers'
import { connect, type DatabaseName, connectionSettings, type Sql } from '../../harness/databases/connection.ts'

/** How long the snapshot needs for each row. */
const ROW_SECONDS = 0.005

/** A database that is killed while its rows change. */
export interface Database {
  readonly name: DatabaseName
  readonly server: TestServer
  /** A query that lists the statements that other connections are running. */
  readonly running: string
  /**
   * Returns the settings of a CDC connector for one table. Its snapshot is slowed down so that a kill can interrupt it.
   */
  changesOf(table: string): Readonly<Record<string, string>>
  /** Returns the table's topic name without the connector's prefix. */
  topicOf(table: string): string
}

export async function withConnection<T>({ name, server }: Database, use: (sql: Sql) => Promise<T>): Promise<T> {
  const sql = await connect(name, server)
  try {
    return await use(sql)
  } finally {
    await sql.close()
  }
}

export async function startDatabase(name: DatabaseName): Promise<Database> {
  const server = await startServer(name)
  return name === 'postgres' ? postgres(server) : mysql(name, server)
}

/** Whether the snapshot of a table is being read. */
export function isInSnapshot(database: Database, table: string): Promise<boolean> {
  return withConnection(database, async (sql) =>
    (await sql.query(database.running)).some(({ query }) => String(query).includes(snapshotQuery(table))),
  )
}

/**
 * Returns the SQL fragment that identifies a table's snapshot query. The caller appends a condition that slows the
 * query down.
 */
function snapshotQuery(table: string): string {
  return `${table} WHERE 1 = 1 AND`
}

/** Returns connector settings that add `condition` to the table's snapshot query. */
function snapshotOf(table: string, condition: string): Readonly<Record<string, string>> {
  const key = 'snapshot.select.statement.overrides'
  return { [key]: table, [`${key}.${table}`]: `SELECT * FROM ${snapshotQuery(table)} ${condition}` }
}

function postgres(server: TestServer): Database {
  return {
    name: 'postgres',
    server,
    running: "SELECT query FROM pg_stat_activity WHERE state = 'active' AND pid <> pg_backend_pid()",
    changesOf: (table) => ({
      'connector.class': 'postgres',
      ...connectionSettings(server),
      'database.dbname': server.settings['DATABASE'] ?? '',
      'table.include.list': `public.${table}`,
      'slot.name': table,
      'publication.name': table,
      'publication.autocreate.mode': 'filtered',
      ...snapshotOf(`public.${table}`, `pg_sleep(${ROW_SECONDS}) IS NOT NULL`),
    }),
    topicOf: (table) => `public.${table}`,
  }
}

function mysql(name: 'mysql' | 'mariadb', server: TestServer): Database {
  const { DATABASE = '' } = server.settings
  return {
    name,
    server,
    running: 'SELECT info AS query FROM information_schema.processlist WHERE id <> CONNECTION_ID()',
    changesOf: (table) => ({
      'connector.class': name,
      ...connectionSettings(server),
      'database.include.list': DATABASE,
      'table.include.list': `${DATABASE}.${table}`,
      ...snapshotOf(`${DATABASE}.${table}`, `SLEEP(${ROW_SECONDS}) = 0`),
    }),
    topicOf: (table) => `${DATABASE}.${table}`,
  }
}
