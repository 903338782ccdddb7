// Tests tables that are altered, dropped or locked while the connector reads other tables, and a database host that
// vanishes.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { encodeValue, isUnavailable } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { changeOf, idsOf } from '../../cdc/test/records.ts'
import { Snapshot } from '../src/snapshot/snapshot.ts'
import {
  commitUnseen,
  commitUntil,
  connectTo,
  createDatabase,
  offsetField,
  startServer,
  streaming,
} from './databases.ts'

const ROWS = 4_000
/**
 * Creates a table too large to read in one batch, so that the test can act before the snapshot reaches the next tables.
 */
const LARGE = `CREATE TABLE a (id integer PRIMARY KEY, note text);
  INSERT INTO a SELECT n, repeat('x', 1000) FROM generate_series(1, ${ROWS}) AS n`

/** The connector's query timeout. */
const QUERY_TIMEOUT_MS = 30_000

/** Makes the next timer with this delay fire almost immediately. */
function shortenNextTimer(delayMs: number): Disposable {
  const real = setTimeout
  const spy = vi.spyOn(globalThis, 'setTimeout').mockImplementation((callback, ms, ...args) => {
    if (ms === delayMs) spy.mockRestore()
    return real(callback, ms === delayMs ? 100 : ms, ...args)
  })
  return spy
}

let server: TestServer
beforeAll(async () => {
  if (HAS_SERVERS) server = await startServer('postgres')
})
afterAll(async () => {
  if (HAS_SERVERS) await server[Symbol.asyncDispose]()
})

describe.skipIf(!HAS_SERVERS)('a snapshot', () => {
  it.each([
    ['DROP TABLE b', [-1]],
    ['ALTER TABLE b RENAME note TO text', [-2, -1]],
    ['ALTER TABLE b ALTER id TYPE bigint', [-2, -1]],
    ['ALTER TABLE b RENAME TO renamed', [-2, -1]],
  ])('goes on although a table that it has not read yet is changed: %s', async (statement, ids) => {
    const tables = `CREATE TABLE b (id integer PRIMARY KEY, note text); INSERT INTO b VALUES (-2);
      CREATE TABLE c (id integer PRIMARY KEY); INSERT INTO c VALUES (-1)`
    await using database = await createDatabase(server, `${LARGE}; ${tables}`)
    await using run = await database.read()
    await run.take(1)
    await database.sql.query(statement)
    await run.take(ROWS - 1)
    expect(idsOf(await run.take(ids.length))).toEqual(ids)
  })

  it('has the values of a column that is renamed before its table is read', async () => {
    await using database = await createDatabase(server, `${LARGE}; CREATE TABLE b AS SELECT 1 AS id, 2 AS old`)
    await using run = await database.read()
    await run.take(1)
    await database.sql.query('ALTER TABLE b RENAME old TO new')
    expect((await run.take(ROWS)).map(changeOf).at(-1)).toEqual(['r', { id: 1, new: 2 }])
  })

  it('of a new table ends although a partition is attached meanwhile, and a migration waits for it', async () => {
    await using database = await createDatabase(server, 'CREATE TABLE late (id integer PRIMARY KEY)')
    const { sql } = database
    await using run = await streaming(await database.read({ 'publish.via.partition.root': 'true' }))
    let migration: Promise<unknown> | undefined
    using next = vi.spyOn(Snapshot.prototype, 'next').mockImplementationOnce(async () => {
      await sql.query('ALTER TABLE parts ATTACH PARTITION late FOR VALUES IN (2)')
      migration = sql.query('ALTER TABLE parts ADD note text')
      return []
    })
    await sql.query(`CREATE TABLE parts (id integer PRIMARY KEY) PARTITION BY LIST (id);
      CREATE TABLE parts_1 PARTITION OF parts FOR VALUES IN (1); INSERT INTO parts VALUES (1)`)
    expect(idsOf(await run.take(1, 40_000))).toEqual([1])
    expect(next).toHaveBeenCalled()
    await migration
  })

  it('does not block changes to a table that it has already read', async () => {
    const next = LARGE.replaceAll(/\ba\b/g, 'b')
    await using database = await createDatabase(server, `CREATE TABLE "A" (id integer PRIMARY KEY); ${LARGE}; ${next}`)
    await using run = await database.read()
    await run.take(ROWS + 1)
    await database.sql.query("SET lock_timeout = '10s'; ALTER TABLE a ADD more text")
    expect(await run.take(ROWS - 1)).toHaveLength(ROWS - 1)
  })
})

it.skipIf(!HAS_SERVERS)(
  'an incremental snapshot lets changes pass while its table is locked, and reads the rows later, also without the privilege to delete signals',
  async () => {
    const user = `signaller_${process.pid}`
    const tables = `CREATE TABLE signals (id varchar(42) PRIMARY KEY, type varchar(32), data text);
      CREATE TABLE large (id integer PRIMARY KEY); INSERT INTO large VALUES (1);
      CREATE TABLE orders (id integer PRIMARY KEY); CREATE PUBLICATION dbz_publication FOR ALL TABLES;
      CREATE ROLE ${user} LOGIN REPLICATION PASSWORD 'secret';
      GRANT SELECT ON signals, large, orders TO ${user}; GRANT INSERT ON signals TO ${user}`
    await using database = await createDatabase(server, tables)
    const { sql, read, properties } = database
    const login = { 'database.user': user, 'database.password': 'secret' }
    await using run = await read({ ...login, 'snapshot.mode': 'no_data', 'signal.data.collection': 'public.signals' })
    await commitUntil(run, () => run.reports.statuses.at(-1)?.startsWith('reading changes') === true)
    // Lock the table, as ALTER TABLE does while it copies the rows.
    const migration = await connectTo(server, properties['database.dbname'])
    await migration.query('BEGIN; LOCK TABLE large')
    await sql.query(`INSERT INTO signals VALUES ('1', 'execute-snapshot', '{"data-collections": ["public.large"]}')`)
    const idFrom = async (topic: string): Promise<unknown> => {
      for (;;) {
        const records = await run.take(1)
        if (records[0]?.topic === topic) return idsOf(records)[0]
      }
    }
    await idFrom('t.public.signals')
    await sql.query('INSERT INTO orders VALUES (2)')
    expect(await idFrom('t.public.orders')).toBe(2)
    await migration.query('COMMIT')
    await migration.end()
    expect(await idFrom('t.public.large')).toBe(1)
  },
)

it.skipIf(!HAS_SERVERS)('the connector reports that another connector consumed its slot while it waited', async () => {
  await using database = await createDatabase(
    server,
    'CREATE TABLE t (id integer PRIMARY KEY); INSERT INTO t VALUES (1)',
  )
  const { sql, read, confirmed } = database
  const first = await read()
  await first.take(1)
  await first.commit()
  await first.stop()

  const other = await read({ 'topic.prefix': 'other', 'snapshot.mode': 'never' })
  await expect.poll(() => other.reports.statuses.at(-1)).toMatch(/^reading changes/)
  const again = await read({ 'snapshot.mode': 'initial' }, { offsets: first.offsets })
  await expect.poll(() => again.reports.statuses.at(-1)).toMatch(/^waiting for the slot/)
  await sql.query('INSERT INTO t VALUES (2)')
  await other.take(1)
  const before = await confirmed()
  await commitUntil(other, async () => (await confirmed()) !== before)
  await other.stop()
  await sql.query('INSERT INTO t VALUES (3)')
  await expect(again.take(1)).rejects.toThrow('another client has consumed it')
  await again.stop().catch(() => undefined)
})

it.skipIf(!HAS_SERVERS)(
  'the connector connects again when its connections are silent, as after the loss of a host',
  async () => {
    await using database = await createDatabase(server, 'CREATE TABLE t (id integer PRIMARY KEY)')
    const { HOST = '', PORT } = server.settings
    const open = new Set<Socket>()
    const proxy = createServer((socket) => {
      const upstream = connect(Number(PORT), HOST)
      for (const side of [socket, upstream]) open.add(side.on('error', () => undefined))
      socket.pipe(upstream).pipe(socket)
    }).listen(0, '127.0.0.1')
    await once(proxy, 'listening')
    const port = String((proxy.address() as AddressInfo).port)
    const run = await database.read({ 'database.port': port, 'snapshot.mode': 'no_data' })
    await expect.poll(() => run.reports.statuses.at(-1)).toMatch(/^reading changes/)
    await database.sql.query('INSERT INTO t VALUES (0)')
    expect(idsOf(await run.take(1))).toEqual([0])
    // Make the existing connections unresponsive. New connections still work.
    for (const socket of open) socket.unpipe().pause()
    using _ = shortenNextTimer(QUERY_TIMEOUT_MS)
    await database.sql.query(
      "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = current_database() AND application_name LIKE 'millrace%'",
    )
    await database.sql.query('INSERT INTO t VALUES (1)')
    expect(idsOf(await run.take(1))).toEqual([1])
    await run.stop()
    for (const socket of open) socket.destroy()
    proxy.close()
  },
)

describe.skipIf(!HAS_SERVERS)('a record', () => {
  it('keeps the nulls in an enum array, and omits a default that is not a number', async () => {
    const tables = `CREATE TYPE mood AS ENUM ('sad', 'ok');
      CREATE TABLE t (id integer PRIMARY KEY, moods mood[], ratio numeric(10, 2) DEFAULT 'NaN');
      INSERT INTO t VALUES (1, '{ok,NULL}', 0.5)`
    await using database = await createDatabase(server, tables)
    await using run = await database.read()
    const [record] = await run.take(1)
    const { schema = null, value } = record?.value ?? {}
    expect(encodeValue(schema, value)).toContain('"moods":["ok",null]')
  })

  it('has no default that is only a part of an expression, or text of another type', async () => {
    const defaults = [
      ['integer DEFAULT 0.0', 0],
      ['integer DEFAULT 1024::bigint * 1024', undefined],
      ["date DEFAULT 'now'::text::date", 0],
      ["time DEFAULT 'now'::text::time", 0],
      ["interval DEFAULT '30 days'::text::interval", 'P0Y0M0DT0H0M0S'],
      ["interval DEFAULT interval '1 day' * 7", undefined],
      ["timestamptz(0) DEFAULT date '2020-01-02'", '1970-01-01T00:00:00Z'],
      ["varchar(9) DEFAULT 'a||b'::text", 'a||b'],
      ['bigint DEFAULT -1', -1],
    ] as const
    const columns = defaults.map(([column], at) => `c${at} ${column}`).join()
    await using database = await createDatabase(server, `CREATE TABLE t (${columns}); INSERT INTO t DEFAULT VALUES`)
    await using run = await database.read()
    const [record] = await run.take(1)
    const fields = record?.value.schema?.fields?.[1]?.schema.fields ?? []
    expect(fields.map(({ schema }) => schema.default)).toEqual(defaults.map(([, value]) => value))
  })

  it('allows an enum label that was added since the last change', async () => {
    const tables = "CREATE TYPE mood AS ENUM ('sad'); CREATE TABLE t (id integer PRIMARY KEY, mood mood)"
    await using database = await createDatabase(server, tables)
    await using run = await database.read()
    await commitUntil(run, () => offsetField(run, 'lsn_commit') !== undefined)
    await database.sql.query("INSERT INTO t VALUES (1, 'sad')")
    await run.take(1)
    for (const statement of ["ALTER TYPE mood ADD VALUE 'ok'", "INSERT INTO t VALUES (2, 'ok')"])
      await database.sql.query(statement)
    expect(JSON.stringify((await run.take(1))[0]?.value.schema)).toContain('"allowed":"sad,ok"')
  })

  it('has the base type of a domain that was dropped since', async () => {
    await using database = await createDatabase(
      server,
      'CREATE DOMAIN code AS integer; CREATE TABLE t (id code PRIMARY KEY)',
    )
    const first = await database.read()
    await commitUntil(first, () => offsetField(first, 'lsn_commit') !== undefined)
    await first.stop()
    await database.sql.query('INSERT INTO t VALUES (1); ALTER TABLE t ALTER id TYPE integer; DROP DOMAIN code')
    await using second = await database.read({}, { offsets: first.offsets })
    expect(idsOf(await second.take(1))).toEqual([1])
  })

  it('has the key of a table whose creation is in the log before others can see it', async () => {
    await using database = await createDatabase(server, '')
    const { sql, read } = database
    await using run = await read({ 'publication.autocreate.mode': 'all_tables', 'message.prefix.exclude.list': '.*' })
    await commitUntil(run, () => offsetField(run, 'lsn_commit') !== undefined)
    const table =
      'CREATE TABLE t (id integer PRIMARY KEY); ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1)'
    await using creation = await commitUnseen(server, sql, table)
    const waiting = "SELECT FROM pg_stat_activity WHERE application_name LIKE 'millrace%' AND query LIKE '%pg_locks%'"
    await expect.poll(async () => (await sql.query(waiting)).rowCount).toBe(1)
    await creation[Symbol.asyncDispose]()
    expect((await run.take(1))[0]?.key?.value).toEqual({ id: 1 })
  })

  it.each([
    ['numeric(10, 2)', 'random() * 1000'],
    ['numeric', 'random() * 1000'],
    ['boolean', 'random() > 0.5'],
    ['bit(3)', "B'101'"],
  ])('marks a large array of %s that an update left unchanged, if its row is gone', async (type, value) => {
    const table = `CREATE TABLE t (id integer PRIMARY KEY, list ${type}[], note text)`
    await using database = await createDatabase(server, table)
    const { sql, read } = database
    await using run = await read({ 'snapshot.mode': 'no_data' })
    await expect.poll(() => run.reports.statuses.at(-1)).toMatch(/^reading changes/)
    await sql.query(`INSERT INTO t SELECT 1, array_agg((${value})::${type}) FROM generate_series(1, 40000)`)
    await sql.query("UPDATE t SET note = 'x'; DELETE FROM t")
    const [, update] = await run.take(2)
    expect(isUnavailable(update === undefined ? null : changeOf(update)[1]?.['list'])).toBe(true)
    expect(() => encodeValue(update?.value.schema ?? null, update?.value.value)).not.toThrow()
  })
})
