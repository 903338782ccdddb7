import { createClient, type OutboxDatabase } from '@millrace/client'
import { HAS_PGBOUNCER, onlyIf, startPgBouncer } from '@millrace/test-servers'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { type SQL, sql } from 'drizzle-orm'
import { drizzle as drizzleOnPg } from 'drizzle-orm/node-postgres'
import { drizzle as drizzleOnPostgres } from 'drizzle-orm/postgres-js'
import { Pool } from 'pg'
import postgres from 'postgres'
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import { type DatabaseServer, query, startDatabase } from '../../../examples/shop/src/run/database.ts'
import { HAS_DATABASE } from '../shop/run.ts'

const POLL = { timeout: 60_000 }
const WITH_PGBOUNCER = onlyIf(HAS_PGBOUNCER, 'PgBouncer is not installed: run `npm run setup -- servers` on Debian.')
const INSERT = "INSERT INTO outbox (topic, value) SELECT 'events', n::text::bytea FROM generate_series(1, $1) n"
const name = 'billing-outbox'
const topics = { events: { partitions: 1 } }
let server: DatabaseServer
let pool: Pool

const left = async (): Promise<unknown> => (await pool.query('SELECT FROM outbox')).rowCount
const drained = (): Promise<void> => expect.poll(left, POLL).toBe(0)
const published = async (cluster: TestCluster, count: number): Promise<unknown[]> =>
  (await cluster.records('events', { count })).map(({ value }) => value)

function openPool(url: string, options: { readonly options?: string; readonly max?: number } = {}): Pool {
  const own = new Pool({ connectionString: url, ...options }).on('error', () => undefined)
  onTestFinished(() => own.end())
  return own
}

function openPostgres(url: string): postgres.Sql {
  const own = postgres(url, { prepare: false, transform: postgres.camel })
  onTestFinished(() => own.end({ timeout: 0 }))
  return own
}

// These are the adapters of the manual.
const fromPostgres = (db: Pick<postgres.Sql, 'unsafe'>): OutboxDatabase => ({
  query: async (text, values) => ({ rows: await db.unsafe(text, values as never[]) }),
})
const fromDrizzle = (db: { execute(query: SQL): Promise<unknown[] | { rows: unknown[] }> }): OutboxDatabase => ({
  async query(text, values = []) {
    const parts = text.split(/\$(\d+)/).map((part, at) => (at % 2 ? sql.param(values[+part - 1]) : sql.raw(part)))
    const result = await db.execute(sql.join(parts))
    return 'rows' in result ? result : { rows: result }
  },
})

type Transaction = (work: (connection: OutboxDatabase) => Promise<void>) => Promise<unknown>
const DRIVERS: Record<string, (url: string) => readonly [OutboxDatabase, Transaction]> = {
  'postgres.js'(url) {
    const db = openPostgres(url)
    return [fromPostgres(db), (work) => db.begin((tx) => work(fromPostgres(tx)))]
  },
  'Drizzle on pg'(url) {
    const db = drizzleOnPg(openPool(url))
    return [fromDrizzle(db), (work) => db.transaction((tx) => work(fromDrizzle(tx)))]
  },
  'Drizzle on postgres.js'(url) {
    const db = drizzleOnPostgres(openPostgres(url))
    return [fromDrizzle(db), (work) => db.transaction((tx) => work(fromDrizzle(tx)))]
  },
}

/** Runs `work` while the WAL writer is paused, and then crashes PostgreSQL, which loses its asynchronous commits. */
async function crashAfter(work: () => Promise<unknown>): Promise<void> {
  const walWriter = async (): Promise<number | undefined> =>
    (await query<{ pid: number }>(server.url, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'"))[0]
      ?.pid
  await pool.query('CHECKPOINT')
  const pid = await walWriter()
  // The server sends the signals, because it may run in a container.
  const signal = (which: string): Promise<unknown> =>
    pool.query(`COPY (SELECT WHERE false) TO PROGRAM 'kill -${which} ${pid}'`)
  await signal('STOP')
  try {
    await work()
  } finally {
    await signal('KILL').catch(() => undefined)
  }
  await expect.poll(async () => ((await walWriter()) ?? pid) !== pid, POLL).toBe(true)
}

describe.skipIf(!HAS_DATABASE)('the outbox', () => {
  beforeAll(async () => {
    server = await startDatabase()
    pool = new Pool({ connectionString: server.url }).on('error', () => undefined)
  })
  beforeEach(() => pool.query('DROP SCHEMA public CASCADE; CREATE SCHEMA public'))
  afterAll(() => pool.end().then(() => server.close()))

  describe.each(Object.entries(DRIVERS))('with %s', (_, open) => {
    const expected = ['ä\\\0', null].map((value) => ({ value, headers: [{ key: 'event-id' }, { key: 'paid_by' }] }))
    const publish = async (url: string): Promise<unknown> => {
      await using cluster = await createTestCluster({ topics })
      const [database, transaction] = open(url)
      for (const { value } of expected) {
        await using outbox = cluster.client.outbox({ name, database })
        await database.query(outbox.schema)
        const add = (tx: OutboxDatabase): Promise<void> =>
          outbox.add(tx, { topic: 'events', value, headers: { paid_by: 'ann' } })
        void outbox.run()
        await expect(transaction((tx) => add(tx).then(() => Promise.reject(new Error('undo'))))).rejects.toThrow('undo')
        await transaction(add)
        await drained()
      }
      return await cluster.records('events', { count: 2 })
    }
    it('publishes what is committed', async () => expect(await publish(server.url)).toMatchObject(expected))
    it('does so through PgBouncer', WITH_PGBOUNCER, async () => {
      await using pooler = await startPgBouncer(server.url)
      expect(await publish(pooler.settings['URL'] as string)).toMatchObject(expected)
    })
  })

  it('keeps its lease while PgBouncer replaces connections, and outlasts its crash', WITH_PGBOUNCER, async () => {
    await using pooler = await startPgBouncer(server.url)
    await using cluster = await createTestCluster({ topics })
    const url = pooler.settings['URL'] as string
    const options = { name, database: openPool(url), leaseMs: 20_000 }
    const active = cluster.client.outbox(options)
    await pool.query(active.schema)
    await pool.query(INSERT, [2])
    void active.run()
    await drained()
    const holder = async (): Promise<unknown> => (await pool.query('SELECT holder FROM outbox_relay')).rows
    const before = await holder()
    await query(new URL('pgbouncer', url).href, 'RECONNECT')
    await query(new URL('pgbouncer', url).href, 'WAIT_CLOSE')
    const standby = cluster.client.outbox(options)
    void standby.run()
    await expect.poll(() => standby.health().ready, POLL).toBe(true)
    expect(await holder()).toEqual(before)
    await pooler.kill()
    await pool.query(INSERT, [1])
    await expect.poll(() => active.health(), POLL).toMatchObject({ ready: false, live: true })
    await pooler.start()
    await drained()
    expect(await published(cluster, 3)).toEqual(['1', '2', '1'])
  })

  it('publishes no row twice if a database with asynchronous commits crashes', async () => {
    await using cluster = await createTestCluster({ topics })
    const database = openPool(server.url, { options: '-c synchronous_commit=off', max: 1 })
    const outbox = cluster.client.outbox({ name, database, batchRows: 3 })
    await pool.query(outbox.schema)
    await pool.query(INSERT, [20])
    await crashAfter(async () => {
      void outbox.run()
      await drained()
      expect((await database.query('SHOW synchronous_commit')).rows).toEqual([{ synchronous_commit: 'off' }])
    })
    await drained()
    expect(await published(cluster, 20)).toHaveLength(20)
  })

  it('publishes no row whose transaction a crash can still undo', async () => {
    await using cluster = await createTestCluster({ topics })
    const database = openPool(server.url, { options: '-c synchronous_commit=off' })
    const outbox = cluster.client.outbox({ name, database })
    await pool.query(`${outbox.schema}; CREATE TABLE payments (id integer)`)
    const hold = cluster.hold('Produce')
    await crashAfter(async () => {
      await database.query("INSERT INTO payments VALUES (1); INSERT INTO outbox (topic, value) VALUES ('events', '1')")
      void outbox.run()
      await hold.arrived()
    })
    hold.release()
    await drained()
    expect(await published(cluster, 1)).toEqual(['1'])
    expect((await pool.query('TABLE payments')).rows).toEqual([{ id: 1 }])
  })

  it('does not keep reading the deleted rows that a long transaction preserves, and misses no late row', async () => {
    await using cluster = await createTestCluster({ topics })
    const [report, writer] = [await pool.connect(), await pool.connect()]
    onTestFinished(() => [report, writer].forEach((connection) => connection.release(true)))
    let read: Parameters<OutboxDatabase['query']> = ['']
    const database: OutboxDatabase = {
      query(text, values) {
        if (text.includes('ORDER BY')) read = [text, values]
        return pool.query(text, values)
      },
    }
    const outbox = cluster.client.outbox({ name, database, pollMs: 10 })
    await pool.query(`${outbox.schema}; ANALYZE outbox`)
    await report.query('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT txid_current(); TABLE outbox')
    await writer.query('BEGIN')
    await outbox.add(writer, { topic: 'events', value: 'late' })
    await pool.query(INSERT, [30_000])
    void outbox.run()
    await drained()
    await writer.query('COMMIT')
    await outbox.add(pool, { topic: 'events', value: 'next' })
    expect((await published(cluster, 30_002)).slice(-2)).toEqual(['late', 'next'])
    const pagesRead = async (): Promise<number> => {
      await pool.query(INSERT, [1])
      const { rows } = await pool.query(`EXPLAIN (ANALYZE, BUFFERS) ${read[0]}`, read[1])
      return Number(/shared hit=(\d+)/.exec(JSON.stringify(rows))?.[1])
    }
    await expect.poll(pagesRead, { timeout: 20_000 }).toBeLessThan(50)
    await drained()
    await pool.query('VACUUM ANALYZE outbox')
    await expect.poll(pagesRead, { timeout: 20_000 }).toBeLessThan(50)
    await pool.query("INSERT INTO outbox (id, topic) OVERRIDING SYSTEM VALUE VALUES (1, 'events')")
    await drained()
  })

  it('gives its progress topic three replicas although a broker is down at the first start', async () => {
    await using cluster = await createTestCluster({ nodes: 3, topics })
    const { admin } = cluster.client
    await cluster.stop(3)
    await expect.poll(async () => (await admin.describeCluster()).brokers, POLL).toHaveLength(2)
    const outbox = cluster.client.outbox({ name, database: pool })
    await pool.query(outbox.schema)
    await pool.query(INSERT, [1])
    void outbox.run()
    await drained()
    expect((await admin.describeTopic(name)).partitions[0]?.replicas).toHaveLength(3)
  })

  it('ends without taking the lease if its client is closed', async () => {
    await using cluster = await createTestCluster({ topics })
    const client = createClient(cluster.connection)
    await client.close()
    const outbox = client.outbox({ name, database: pool })
    await pool.query(outbox.schema)
    await outbox.run()
    expect((await pool.query('TABLE outbox_relay')).rows).toEqual([])
  })
})
