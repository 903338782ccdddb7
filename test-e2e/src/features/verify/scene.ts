import { execFile } from 'node:child_process'
import { type Client, createClient } from '@millrace/client'
import { startServer, type TestServer } from '@millrace/test-servers'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import type { KillableWorker } from '../../harness/cluster/killable-worker.ts'
import { CLI } from '../../harness/cluster/node-program.ts'
import { cpuMs, residentBytes } from '../../harness/cluster/proc.ts'
import { connect, type DatabaseName, connectionSettings, type Sql } from '../../harness/databases/connection.ts'

type Settings = Readonly<Record<string, string>>

export interface Differences {
  readonly missing: number
  readonly surplus: number
  readonly changed: number
  readonly keys: readonly { readonly kind: string; readonly key: string; readonly columns?: readonly string[] }[]
}

/** What `millrace connector verify --json` prints. */
export interface Report {
  readonly result: string
  readonly advice: readonly string[]
  readonly tables: readonly {
    readonly table: string
    readonly rows: number
    readonly differences: Differences
    readonly beforeRepair?: Differences
    readonly unverified: readonly { readonly reason: string; readonly count?: number }[]
  }[]
}

/** The result of one `verify` command, and the worker's resource use during it. */
export interface Run {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
  readonly seconds: number
  readonly cpuSeconds: number
  readonly bytesBefore: number
  readonly peakBytes: number
}

const SAMPLE_MS = 50
const START_MS = 600_000

/** A database with a signaling table, beside a cluster and a worker. */
export class Fixture implements AsyncDisposable {
  readonly name: DatabaseName
  readonly server: TestServer
  readonly sql: Sql
  readonly client: Client
  readonly worker: KillableWorker
  /** The prefix of table names. */
  readonly schema: string

  private constructor(name: DatabaseName, parts: Pick<Fixture, 'server' | 'sql' | 'client' | 'worker'>) {
    this.name = name
    this.server = parts.server
    this.sql = parts.sql
    this.client = parts.client
    this.worker = parts.worker
    this.schema = name === 'postgres' ? 'public' : (parts.server.settings['DATABASE'] ?? '')
  }

  static async start(name: DatabaseName, worker: KillableWorker, bootstrap: readonly string[]): Promise<Fixture> {
    const server = await startServer(name)
    const sql = await connect(name, server)
    await sql.query('CREATE TABLE signals (id varchar(42) PRIMARY KEY, type varchar(32), data varchar(2048))')
    return new Fixture(name, { server, sql, worker, client: createClient({ bootstrap }) })
  }

  /** The name of the connector that reads a table, which is also the prefix of its topics. */
  sourceOf(table: string): string {
    return `${this.name}_${table}`
  }

  topicOf(table: string): string {
    return `${this.sourceOf(table)}.${this.schema}.${table}`
  }

  /** Creates a source connector for a table, and returns its name once the snapshot is complete. */
  async capture(table: string, more: Settings = {}): Promise<string> {
    const { name, server, schema } = this
    const connector = this.sourceOf(table)
    if (name === 'postgres') await this.dropLeftSlots()
    const own = { 'database.dbname': server.settings['DATABASE'], 'slot.name': table, 'publication.name': table }
    await this.worker.ask('PUT', `/connectors/${connector}/config`, {
      'connector.class': name,
      ...connectionSettings(server),
      ...(name === 'postgres' ? own : { 'include.schema.changes': 'false' }),
      'topic.prefix': connector,
      'table.include.list': `${schema}.${table}`,
      'signal.data.collection': `${schema}.signals`,
      ...more,
    })
    await waitFor(`the snapshot of ${table}`, START_MS, async () => {
      const answer = JSON.stringify(await this.worker.ask('GET', `/connectors/${connector}/offsets`))
      return (/"(lsn_commit|pos)"/.test(answer) && !/"snapshot_completed":false/.test(answer)) || null
    })
    return connector
  }

  /** Drops the replication slots of deleted connectors, because the server allows only a few. */
  private async dropLeftSlots(): Promise<void> {
    const connectors = (await this.worker.ask('GET', '/connectors')) as readonly string[]
    const idle = await this.sql.query<{ slot_name: string }>(
      'SELECT slot_name FROM pg_replication_slots WHERE NOT active',
    )
    for (const { slot_name: slot } of idle)
      if (!connectors.includes(this.sourceOf(slot))) await this.sql.query(`SELECT pg_drop_replication_slot('${slot}')`)
  }

  /** Creates a JDBC sink that writes the table's change topic to a second table, `TABLE_copy`. */
  async copy(table: string, more: Settings = {}): Promise<string> {
    const { HOST, PORT, DATABASE, USER, PASSWORD } = this.server.settings
    const connector = `${this.sourceOf(table)}_copy`
    await this.worker.ask('PUT', `/connectors/${connector}/config`, {
      'connector.class': 'jdbc-sink',
      topics: this.topicOf(table),
      'connection.url': `jdbc:${this.name === 'postgres' ? 'postgresql' : this.name}://${HOST}:${PORT}/${DATABASE}`,
      'connection.user': USER,
      'connection.password': PASSWORD,
      'table.name.format': `${table}_copy`,
      'insert.mode': 'upsert',
      'pk.mode': 'record_key',
      'delete.enabled': 'true',
      ...more,
    })
    return connector
  }

  get url(): string {
    return `http://127.0.0.1:${this.worker.process.port}`
  }

  /** Runs `millrace connector verify`. */
  async verify(args: readonly string[]): Promise<Run> {
    const pid = this.worker.process.pid
    const [startMs, startCpuMs, bytesBefore] = [performance.now(), cpuMs(pid), residentBytes(pid)]
    let peakBytes = bytesBefore
    const timer = setInterval(() => (peakBytes = Math.max(peakBytes, residentBytes(pid))), SAMPLE_MS)
    const ended = await new Promise<Pick<Run, 'code' | 'stdout' | 'stderr'>>((resolve) => {
      const all = [CLI, 'connector', 'verify', ...args, '--url', this.url]
      execFile(process.execPath, all, (error, stdout, stderr) =>
        resolve({ code: Number(error?.code ?? 0), stdout, stderr }),
      )
    })
    clearInterval(timer)
    const seconds = (performance.now() - startMs) / 1000
    return { ...ended, seconds, cpuSeconds: (cpuMs(pid) - startCpuMs) / 1000, bytesBefore, peakBytes }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.client.close(), this.sql.close()])
    await this.server[Symbol.asyncDispose]()
  }
}
