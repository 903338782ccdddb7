// The databases of `@millrace/test-servers`, and connections to them.
import type { TestServer } from '@millrace/test-servers'
import { createConnection, type RowDataPacket } from 'mysql2/promise'
import { Client } from 'pg'

export const DATABASES = ['postgres', 'mariadb', 'mysql'] as const
export type DatabaseName = (typeof DATABASES)[number]

export type Row = Readonly<Record<string, unknown>>
type Server = Pick<TestServer, 'settings'>

/** A database connection that raises no unhandled error when its server is killed. */
export interface Sql extends AsyncDisposable {
  /** Runs one or more statements. The returned rows are meaningful only for a single statement. */
  query<R = Row>(text: string): Promise<readonly R[]>
  close(): Promise<void>
}

/** Connects to `database`, which defaults to the server's test database. */
export async function connect(name: DatabaseName, { settings }: Server, database = settings['DATABASE']): Promise<Sql> {
  const { HOST: host = '', PORT, USER: user = '', PASSWORD: password = '' } = settings
  const login = { host, port: Number(PORT), user, password, ...(database !== undefined && { database }) }
  if (name === 'postgres') {
    const client = new Client(login)
    client.on('error', () => undefined)
    await client.connect()
    const close = (): Promise<void> => client.end()
    return {
      query: async <R>(text: string) => (await client.query(text)).rows as R[],
      close,
      [Symbol.asyncDispose]: close,
    }
  }
  const encryption = name === 'mysql' && { ssl: { rejectUnauthorized: false } }
  const connection = await createConnection({ ...login, ...encryption, charset: 'utf8mb4', multipleStatements: true })
  connection.on('error', () => undefined)
  return {
    query: async <R>(text: string) => (await connection.query<RowDataPacket[]>(text))[0] as R[],
    close: async () => connection.destroy(),
    [Symbol.asyncDispose]: async () => connection.destroy(),
  }
}

/** Runs statements and closes the connection, even if they fail. */
export async function queryOnce(sql: Sql, text: string): Promise<readonly Row[]> {
  await using _ = sql
  return await sql.query(text)
}

/** The connection settings and credentials for a connector. */
export function connectionSettings({ settings }: Server): Readonly<Record<string, string>> {
  const { HOST = '', PORT = '', USER = '', PASSWORD = '' } = settings
  return {
    'database.hostname': HOST,
    'database.port': PORT,
    'database.user': USER,
    'database.password': PASSWORD,
  }
}
