import { setTimeout as sleep } from 'node:timers/promises'
import {
  type Properties,
  runSource,
  type SourceConnector,
  type SourcePosition,
  type SourceRecord,
  type SourceRun,
  type SourceRunOptions,
} from '@millrace/connect'
import { startServer, type TestServer } from '@millrace/test-servers'
import { type Connection, createConnection, type RowDataPacket } from 'mysql2/promise'
import { afterAll, beforeAll } from 'vitest'
import { type ChangeValue, valueOf } from '../../cdc/test/records.ts'
import { mariadb, mysql } from '../src/connector.ts'

export type Flavour = 'mysql' | 'mariadb'

/** Starts a real server before a suite's tests, and stops it afterwards. */
export function useDatabase(flavour: Flavour, options: readonly string[] = []): TestDatabase {
  const database = new TestDatabase(flavour)
  beforeAll(() => database.start(options))
  afterAll(() => database.stop())
  return database
}

export class TestDatabase {
  /** The settings for the user that `createReader` creates. */
  readonly reader: Properties = { 'database.user': 'least', 'database.password': 'secret' }
  /** The records that all runs of the connector have written since the last call of `empty`. */
  topics: SourceRecord[] = []
  private readonly flavour: Flavour
  private readonly connector: SourceConnector<typeof mysql.config>
  private started: TestServer | null = null

  constructor(flavour: Flavour) {
    this.flavour = flavour
    this.connector = flavour === 'mysql' ? mysql : mariadb
  }

  get server(): TestServer {
    if (this.started === null) throw new Error('The server runs only while the tests of its suite do.')
    return this.started
  }

  async start(options: readonly string[] = []): Promise<void> {
    this.started = await startServer(this.flavour, options)
  }

  async stop(): Promise<void> {
    await this.started?.[Symbol.asyncDispose]()
  }

  async connect(): Promise<Connection> {
    const { HOST = '', PORT, USER = '', PASSWORD = '' } = this.server.settings
    const connection = await createConnection({
      host: HOST,
      port: Number(PORT),
      user: USER,
      password: PASSWORD,
      charset: 'utf8mb4',
      // Test connections skip TLS, because tests open thousands of them. Only the connector uses TLS.
      allowPublicKeyRetrieval: true,
    })
    // Ignore connection errors: tests kill the server while connections are open.
    connection.on('error', () => undefined)
    return connection
  }

  /** Runs statements one after the other. Returns the rows of the last one. */
  async run(...statements: readonly string[]): Promise<readonly RowDataPacket[]> {
    const connection = await this.connect()
    try {
      let rows: readonly RowDataPacket[] = []
      for (const sql of statements) [rows] = await connection.query<RowDataPacket[]>(sql)
      return rows
    } finally {
      connection.destroy()
    }
  }

  /**
   * Purges all binlog files but the last. This can take a while, because the server refuses to purge a file until it
   * notices that the file's reader has disconnected.
   */
  async purgeLogs(): Promise<void> {
    const names = async (): Promise<readonly unknown[]> =>
      (await this.run('SHOW BINARY LOGS')).map((log) => log['Log_name'])
    const last = (await names()).at(-1)
    const purged = async (): Promise<readonly unknown[]> => {
      await this.run(`PURGE BINARY LOGS TO '${String(last)}'`)
      return names()
    }
    while ((await purged()).length > 1) await sleep(50)
  }

  /** Creates a user with only the privileges that the manual lists. */
  async createReader(): Promise<void> {
    await this.run(
      "CREATE USER least IDENTIFIED BY 'secret'",
      'GRANT SELECT, LOCK TABLES, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO least',
    )
  }

  /** Drops and recreates a database. */
  async empty(name: string): Promise<void> {
    this.topics = []
    await this.run(`DROP DATABASE IF EXISTS ${name}`, `CREATE DATABASE ${name} CHARACTER SET utf8mb4`)
  }

  /** The settings of a connector that reads one database. */
  config(name: string, more: Properties = {}): Properties {
    const { HOST = '', PORT = '', USER = '', PASSWORD = '' } = this.server.settings
    return {
      'database.hostname': HOST,
      'database.port': PORT,
      'database.user': USER,
      'database.password': PASSWORD,
      'database.include.list': name,
      'topic.prefix': 'shop',
      ...more,
    }
  }

  source(name: string, more: Properties = {}, options: SourceRunOptions = {}): Promise<SourceRun> {
    return runSource(this.connector, this.config(name, more), { topics: this.topics, ...options })
  }
}

/** Whether an offset is the binlog position, rather than the state or the schema history of a table. */
export function isPosition({ sourcePartition }: SourcePosition): boolean {
  return Object.keys(sourcePartition).join() === 'server'
}

/** Returns the after image of each change record. */
export function rowsOf(records: readonly SourceRecord[]): readonly ChangeValue['after'][] {
  return records.map((record) => valueOf(record)?.after ?? null)
}

/** Replays the records, and returns the last value of each key. */
export function stateOf(records: readonly SourceRecord[]): ReadonlyMap<string, ChangeValue['after']> {
  const state = new Map<string, ChangeValue['after']>()
  for (const record of records) {
    const key = JSON.stringify(record.key?.value)
    const after = valueOf(record)?.after ?? null
    if (valueOf(record)?.op === 't') state.clear()
    else if (after === null) state.delete(key)
    else state.set(key, after)
  }
  return state
}

/** Returns the status after a commit, without which a first snapshot writes no rows. */
export async function committedStatus(run: SourceRun): Promise<string | undefined> {
  await run.commit()
  return run.reports.statuses[0]
}
