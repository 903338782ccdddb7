import { setTimeout as sleep } from 'node:timers/promises'
import { runSource, type SourceMap, type SourceRecord, type SourceRun, type SourceRunOptions } from '@millrace/connect'
import { startServer, type TestServer } from '@millrace/test-servers'
import { Client } from 'pg'
import { onTestFinished, vi } from 'vitest'
import { changeOf } from '../../cdc/test/records.ts'
import { postgres } from '../src/connector.ts'
import { TableSearch } from '../src/snapshot/table-search.ts'

/** A dedicated database for one test, on a shared server. */
export interface Database extends AsyncDisposable {
  readonly sql: Client
  /** The settings of a connector that captures this database, with the topic prefix `t`. */
  readonly properties: Readonly<Record<string, string>>
  /** The records that all runs of the connector have written. */
  readonly topics: readonly SourceRecord[]
  /** Runs the connector. */
  read(more?: Readonly<Record<string, string>>, options?: SourceRunOptions): Promise<SourceRun>
  /** Returns the slot's confirmed LSN. Transactions committed before it are not sent again. */
  confirmed(): Promise<string | undefined>
}

/**
 * How long a test waits for records. It is long because the connector may have to search for new tables several times,
 * and pauses for up to 30 s after a slow search.
 */
const TAKE_MS = 150_000

let created = 0

export async function connectTo(server: TestServer, database = server.settings['DATABASE']): Promise<Client> {
  const url = new URL(server.settings['URL'] ?? '')
  url.pathname = `/${database}`
  const client = new Client({ connectionString: url.href })
  client.on('error', () => undefined)
  await client.connect()
  return client
}

/** Creates a database and runs statements in it. */
export async function createDatabase(server: TestServer, statements: string): Promise<Database> {
  const name = `test_${process.pid}_${created++}`
  const admin = await connectTo(server)
  await admin.query(`CREATE DATABASE ${name}`)
  await admin.end()
  const sql = await connectTo(server, name)
  await sql.query(statements)
  const { HOST = '', PORT = '', USER = '', PASSWORD = '' } = server.settings
  const properties = {
    'topic.prefix': 't',
    'database.hostname': HOST,
    'database.port': PORT,
    'database.user': USER,
    'database.password': PASSWORD,
    'database.dbname': name,
    'slot.name': name,
  }
  const topics: SourceRecord[] = []
  return {
    sql,
    properties,
    topics,
    async read(more = {}, options = {}) {
      const run = await runSource(postgres, { ...properties, ...more }, { topics, ...options })
      const [take, stop] = [run.take.bind(run), run.stop.bind(run)]
      // A worker commits the start of a snapshot by itself, so a test that only watches the status need not.
      const timer = setInterval(() => {
        if (run.reports.statuses[0]?.startsWith('snapshot: the rows follow') === true) void run.commit()
      }, 10).unref()
      return Object.assign(run, {
        take: (count: number, timeoutMs = TAKE_MS) => take(count, timeoutMs),
        stop: () => stop().finally(() => clearInterval(timer)),
      })
    },
    async confirmed() {
      const { rows } = await sql.query<{ lsn: string }>(
        'SELECT confirmed_flush_lsn AS lsn FROM pg_replication_slots WHERE slot_name = $1',
        [name],
      )
      return rows[0]?.lsn
    },
    async [Symbol.asyncDispose]() {
      await sql.end()
      // Use a new connection, because the test may have killed the server.
      const admin = await connectTo(server)
      await admin.query('SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE database = $1', [name])
      await dropSlots(admin, name)
      await admin.query(`DROP DATABASE ${name} WITH (FORCE)`)
      await admin.end()
    },
  }
}

/** Drops a database's slots. A slot stays active until its terminated backend exits, so this waits. */
async function dropSlots(admin: Client, database: string): Promise<void> {
  const text = 'SELECT slot_name AS name, active FROM pg_replication_slots WHERE database = $1'
  for (;;) {
    const { rows } = await admin.query<{ name: string; active: boolean }>(text, [database])
    if (rows.length === 0) return
    for (const { name, active } of rows)
      if (!active) await admin.query('SELECT pg_drop_replication_slot($1)', [name]).catch(() => undefined)
    await sleep(10)
  }
}

/**
 * Commits statements so that they are in the WAL but not yet visible. The commit waits for a nonexistent synchronous
 * standby until the returned object is disposed. Other sessions must set `synchronous_commit = local`, or their commits
 * wait too.
 */
export async function commitUnseen(server: TestServer, sql: Client, statements: string): Promise<AsyncDisposable> {
  const configure = async (standbys: string): Promise<void> => {
    await sql.query(`ALTER SYSTEM SET synchronous_standby_names = '${standbys}'`)
    await sql.query('SELECT pg_reload_conf()')
  }
  const isWaiting = async (): Promise<boolean> =>
    (await sql.query("SELECT FROM pg_stat_activity WHERE wait_event = 'SyncRep'")).rowCount === 1
  await sql.query('SET synchronous_commit TO local')
  await configure('missing')
  const other = await connectTo(server, sql.database)
  // The setting takes effect asynchronously, so probe until a commit actually blocks.
  for (let isSet = false; !isSet;) {
    const probe = { isDone: false }
    const probing = other
      .query("SELECT pg_logical_emit_message(true, 'probe', '')")
      .finally(() => (probe.isDone = true))
    while (!probe.isDone && !isSet) isSet = await isWaiting()
    await sql.query("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'")
    await probing
  }
  const committing = other.query(statements)
  while (!(await isWaiting())) await sleep(10)
  let ended: Promise<void> | undefined
  return {
    [Symbol.asyncDispose]: () =>
      (ended ??= configure('')
        .then(() => committing)
        .then(() => other.end())),
  }
}

/** Consumes and commits records until a condition is true. */
export async function commitUntil(run: SourceRun, isTrue: () => Promise<boolean> | boolean): Promise<void> {
  while (!(await isTrue())) {
    await run.take(1, 50).catch((error: Error) => {
      if (!error.message.startsWith('only 0')) throw error
    })
    await run.commit()
  }
}

/** A field of the committed position in the WAL. Other offsets store the states of tables. */
export function offsetField({ offsets }: SourceRun, field: string): SourceMap[string] | undefined {
  return offsets.find(({ sourceOffset }) => 'lsn' in sourceOffset)?.sourceOffset[field]
}

/** Consumes and commits records until the connector streams and has an offset. */
export async function streaming(run: SourceRun): Promise<SourceRun> {
  const hasOffset = (): boolean => offsetField(run, 'lsn_commit') !== undefined
  await commitUntil(run, () => hasOffset() && run.reports.statuses[0]?.startsWith('reading changes') === true)
  return run
}

/**
 * Returns the records, such as `items r1`, that arrive until the connector has acted on the current catalog. A search
 * begins only when the previous one is applied and its tables are read.
 */
export async function recordsAfterSearches(run: SourceRun): Promise<readonly string[]> {
  using search = vi.spyOn(TableSearch.prototype, 'find')
  const texts: string[] = []
  for (let isEmpty = false; search.mock.calls.length < 4 || !isEmpty;) {
    const records = await run.take(1, 100).catch((error: Error) => {
      if (!error.message.startsWith('only 0')) throw error
      return []
    })
    isEmpty = records.length === 0
    for (const record of records) {
      const [operation, row] = changeOf(record)
      texts.push(`${record.topic.split('.').at(-1)} ${operation}${(row?.['id'] as number | undefined) ?? ''}`)
    }
  }
  return texts
}

let skippedMs = 0

/** Advances `Date.now` for the rest of the test, to skip the connector's pause between searches for new tables. */
export function skipAhead(ms: number): void {
  if (skippedMs === 0) {
    const { now } = Date
    Date.now = () => now() + skippedMs
    onTestFinished(() => {
      Date.now = now
      skippedMs = 0
    })
  }
  skippedMs += ms
}

export { startServer }
