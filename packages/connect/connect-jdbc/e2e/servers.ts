import { runSink } from '@millrace/connect'
import { startServer, type TestServer } from '@millrace/test-servers'
import mysql, { type ConnectionOptions } from 'mysql2/promise'
import { Client } from 'pg'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { jdbcSink } from '../src/index.ts'
import { describeBatches } from '../test/suites/batch-suite.ts'
import { describeKeys } from '../test/suites/key-suite.ts'
import { describeMigrations } from '../test/suites/migration-suite.ts'
import { describeOrder } from '../test/suites/order-suite.ts'
import { keyed, type TestDatabase, struct, TEXT } from '../test/suites/place.ts'
import { describeDuplicates } from '../test/suites/duplicate-suite.ts'
import { describeProofs } from '../test/suites/proof-suite.ts'
import { describeSink } from '../test/suites/sink-suite.ts'
import { describeSource } from '../test/suites/source-suite.ts'
import { describeFaults } from './fault-suite.ts'
import { describeRandomCounters } from './random-counters-suite.ts'
import { describeRandomSource } from './random-source-suite.ts'

export interface ServerDatabase extends TestDatabase {
  readonly server: TestServer
  readonly login: {
    readonly host: string
    readonly port: number
    readonly user: string
    readonly password: string
    readonly database: string
  }
}

type Name = 'postgres' | 'mysql' | 'mariadb'

/** Starts a real server for a test file, and registers the tests that every server must pass. */
export function useServer(name: Name, ...statements: readonly string[]): ServerDatabase {
  const database = {} as ServerDatabase
  beforeAll(async () => {
    Object.assign(database, await openServer(name))
    for (const statement of statements) await database.query(statement)
  })
  afterAll(async () => {
    await database[Symbol.asyncDispose]?.()
  })
  const shared = async (): Promise<TestDatabase> => ({ ...database, [Symbol.asyncDispose]: async () => undefined })
  describeSink(shared)
  describeOrder(shared, 2)
  describeBatches(shared, 2)
  describeDuplicates(shared)
  describeProofs(shared, 3)
  describeFaults(database, name)
  describeMigrations(shared)
  describeKeys(shared)
  describeSource(shared)
  describeRandomCounters(database, name === 'postgres')
  describeRandomSource(database, name === 'postgres')

  it('waits for a server that was killed, and continues', async () => {
    await database.query('CREATE TABLE away (id INTEGER PRIMARY KEY, name VARCHAR(20))')
    const config = { 'connection.url': database.url, 'insert.mode': 'upsert', 'pk.mode': 'record_key' }
    const record = (id: number) => keyed('away', id, { schema: struct({ name: TEXT }), value: { name: 'a' } })
    await using run = await runSink(jdbcSink, { ...config, 'retry.backoff.ms': '100', 'max.retries': '1000' })
    await run.put([record(1)])
    await database.server.kill()
    const putting = run.put([record(2)])
    await expect.poll(() => run.reports.statuses[0]).toMatch(/^waiting .* for the database/)
    await database.server.start()
    await putting
    expect(run.reports.statuses[0]).toBe('storing records again')
    expect(await database.query('SELECT id FROM away ORDER BY id')).toEqual([{ id: '1' }, { id: '2' }])
  })
  return database
}

export async function openServer(name: Name, options: readonly string[] = []): Promise<ServerDatabase> {
  const server = await startServer(name, options)
  const {
    HOST: host = '',
    PORT: port = '',
    USER: user = '',
    PASSWORD: password = '',
    DATABASE: database = '',
  } = server.settings
  const login = { host, port: Number(port), user, password, database }
  const scheme = name === 'postgres' ? 'postgresql' : name
  return {
    server,
    login,
    url: `jdbc:${scheme}://${host}:${port}/${database}?user=${user}&password=${password}`,
    looseText: name === 'postgres' ? 'CITEXT' : 'VARCHAR(20) CHARACTER SET utf8mb4 COLLATE utf8mb4_general_ci',
    timestamp: name === 'postgres' ? 'TIMESTAMP' : 'DATETIME(6)',
    query: (sql) =>
      name === 'postgres'
        ? queryPostgres(login, sql)
        : queryMysql({ ...login, ...(name === 'mysql' && { ssl: { rejectUnauthorized: false } }) }, sql),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  }
}

type Answer = Awaited<ReturnType<TestDatabase['query']>>

async function queryPostgres(login: ServerDatabase['login'], sql: string): Promise<Answer> {
  const client = new Client({ ...login, types: { getTypeParser: () => (text: string) => text } })
  // Ignore connection errors: a test may kill the server while connections are open.
  client.on('error', () => undefined)
  await client.connect()
  try {
    return (await client.query<Record<string, string | null>>(sql)).rows
  } finally {
    await client.end()
  }
}

async function queryMysql(login: ConnectionOptions, sql: string): Promise<Answer> {
  const connection = await mysql.createConnection({
    ...login,
    charset: 'utf8mb4',
    typeCast: (field) => field.string('utf8'),
  })
  connection.on('error', () => undefined)
  try {
    return [(await connection.query(sql))[0]].flat() as Record<string, string | null>[]
  } finally {
    await connection.end()
  }
}
