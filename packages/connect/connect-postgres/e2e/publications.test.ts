// Tests that the connector publishes all captured tables, including new ones, without breaking applications' writes.
import { setTimeout as sleep } from 'node:timers/promises'
import type { SourceRecord, SourceRun } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import type { PostgresConfig } from '../src/config.ts'
import { OwnPublications, type Placement } from '../src/publications/own-publications.ts'
import { asLostConnection, LostConnection } from '../src/server/errors.ts'
import { TableSearch } from '../src/snapshot/table-search.ts'
import { snapshotTable } from '../src/snapshot/table-snapshot.ts'
import { changeOf, idsOf } from '../../cdc/test/records.ts'
import { commitUntil, connectTo, createDatabase, skipAhead, startServer } from './databases.ts'

let server: TestServer
beforeAll(async () => {
  if (HAS_SERVERS) server = await startServer('postgres')
})
afterAll(async () => {
  if (HAS_SERVERS) await server[Symbol.asyncDispose]()
})

const isReading = (run: { readonly reports: { readonly statuses: readonly string[] } }) => (): boolean =>
  run.reports.statuses.at(-1)?.startsWith('reading changes') === true

describe.skipIf(!HAS_SERVERS)('applications can update and delete rows without a key', () => {
  const KEYLESS = [
    'CREATE TABLE visits (page text)',
    'CREATE TABLE visits (page text PRIMARY KEY); ALTER TABLE visits REPLICA IDENTITY NOTHING',
    'CREATE TABLE visits (page text, PRIMARY KEY (page) DEFERRABLE)',
    'CREATE TABLE visits (page text) PARTITION BY LIST (page); CREATE TABLE visits_all PARTITION OF visits DEFAULT',
  ]
  // The task would otherwise stop, because it cannot publish the updates of a root without a key.
  const VIA_ROOT = { 'publish.via.partition.root': 'true', 'reread.exclude.list': 'public.visits' }
  const SETTINGS = [{ 'table.include.list': 'public.orders' }, {}, VIA_ROOT]
  it.each(KEYLESS)('%s', async (table) => {
    await using database = await createDatabase(server, `${table}; CREATE TABLE orders (id integer PRIMARY KEY)`)
    const { sql, read, properties } = database
    for (const [at, more] of SETTINGS.entries()) {
      await using run = await read({ ...more, 'slot.name': `${properties['slot.name']}_${at}` })
      await expect.poll(isReading(run)).toBe(true)
      await sql.query("INSERT INTO visits VALUES ('a')")
      expect((await sql.query("UPDATE visits SET page = 'b'")).rowCount).toBe(1)
      expect((await sql.query('DELETE FROM visits')).rowCount).toBe(1)
      await sql.query('INSERT INTO orders VALUES (1); DELETE FROM orders')
      const [first] = await run.take(1)
      expect(changeOf(first as SourceRecord)).toEqual(['c', 'table.include.list' in more ? { id: 1 } : { page: 'a' }])
      await sql.query(
        'BEGIN; CREATE TABLE later (page text); INSERT INTO later VALUES (1); UPDATE later SET page = 2; COMMIT',
      )
      await sql.query('DROP TABLE later')
    }
  })
})

const COPY =
  'BEGIN; CREATE TABLE next (LIKE t INCLUDING ALL); INSERT INTO next TABLE t; DROP TABLE t; ALTER TABLE next RENAME TO t; COMMIT'

it.skipIf(!HAS_SERVERS)('the status names the listed tables that do not exist, until they do', async () => {
  await using database = await createDatabase(server, 'CREATE TABLE orders (id integer PRIMARY KEY)')
  const { sql, read } = database
  const lists = {
    'schema.include.list': 'public,pubic',
    'table.include.list': 'public.order,orders',
    'column.exclude.list': 'public.orders.idd,public.*.id',
    'column.rules.optional': 'true',
  }
  await using run = await read(lists)
  const last = (): string | undefined => run.reports.statuses.at(-1)
  await expect
    .poll(last)
    .toMatch(
      /schema.include.list .*: pubic \(the nearest name is public\); table.include.list .*: public.order \(.*\), orders \(the nearest name is public.orders\); column.exclude.list .*: public.orders.idd \(.*public.orders.id\)$/,
    )
  const other = await read({ ...lists, 'publication.autocreate.mode': 'filtered', 'slot.name': 'other' })
  await expect(other.take(1)).rejects.toThrow(
    /no table that passes the include and exclude lists; .* \(the nearest name is public.orders\)/,
  )
  await other.stop().catch(() => undefined)
  await sql.query('CREATE SCHEMA pubic; CREATE TABLE "order" (id integer PRIMARY KEY)')
  await sql.query('CREATE TABLE pubic.t (id integer PRIMARY KEY)')
  skipAhead(60_000)
  await expect.poll(last).toMatch(/table.include.list .*nothing: orders \(/)
})

/** Runs `work` while the connector waits to begin its next search for new tables. */
function beforeNextSearch(work: () => Promise<unknown>): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const find = vi.spyOn(TableSearch.prototype, 'find').mockImplementation(async function (this: TableSearch) {
      find.mockRestore()
      await work().then(resolve, reject)
      return this.find()
    })
  })
}

describe.skipIf(!HAS_SERVERS)('a table that is created later', () => {
  /** The connector's pause after it has found a table locked. */
  const LOCKED_MS = 5_000
  const isWaiting = ({ reports }: SourceRun): boolean =>
    reports.statuses.at(-1)?.endsWith('that write to public.later') === true

  it('is captured with its existing rows, and then its changes', async () => {
    await using database = await createDatabase(server, 'CREATE TABLE orders (id integer PRIMARY KEY)')
    const { sql, read } = database
    await using run = await read({ 'snapshot.mode': 'no_data' })
    await expect.poll(isReading(run)).toBe(true)
    // Use one transaction, so that the connector cannot find the table between the statements.
    await sql.query(`CREATE TABLE later (id integer PRIMARY KEY, note text); INSERT INTO later VALUES (1), (2), (3);
      UPDATE later SET note = 'x' WHERE id = 2; DELETE FROM later WHERE id = 3`)
    expect((await run.take(2)).map(changeOf)).toEqual([
      ['r', { id: 1, note: null }],
      ['r', { id: 2, note: 'x' }],
    ])
    await sql.query("UPDATE later SET note = 'y' WHERE id = 1; DELETE FROM later WHERE id = 2")
    expect((await run.take(3)).map(changeOf)).toMatchObject([
      ['u', { id: 1, note: 'y' }],
      ['d', { id: 2 }],
      ['tombstone', null],
    ])
  })

  const LATER = 'CREATE TABLE later (id integer PRIMARY KEY); INSERT INTO later VALUES (1)'
  const DISCONNECT = `SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity
    WHERE datname = current_database() AND pid <> pg_backend_pid()`

  it.each([
    ['the first search finds it', LATER],
    ['the connection is lost before a search finds it', `${LATER}; ${DISCONNECT}`],
  ])('is captured with its rows if %s', async (_, statements) => {
    await using database = await createDatabase(server, 'CREATE TABLE orders (id integer PRIMARY KEY)')
    const creating = beforeNextSearch(() => database.sql.query(statements))
    await using run = await database.read({ 'snapshot.mode': 'no_data' })
    await creating
    expect((await run.take(1)).map(changeOf)).toEqual([['r', { id: 1 }]])
  })

  it('replaces another one, whose last changes come before its rows', async () => {
    await using database = await createDatabase(
      server,
      'CREATE TABLE t (id integer PRIMARY KEY); INSERT INTO t VALUES (1), (2), (3)',
    )
    const { sql, read } = database
    const first = await read()
    await first.take(3)
    await first.commit()
    await first.stop()
    await sql.query('DELETE FROM t WHERE id = 1')
    await sql.query(COPY)
    await sql.query('DELETE FROM t WHERE id = 2')
    await using second = await read({ 'skipped.operations': 'none' }, { offsets: first.offsets })
    expect((await second.take(4)).map(changeOf)).toEqual([
      ['d', { id: 1 }],
      ['tombstone', null],
      ['t', null],
      ['r', { id: 3 }],
    ])
  })

  it('replaces another one after the first rows of a snapshot that was interrupted', async () => {
    const rows = "INSERT INTO t SELECT n, repeat('x', 1000) FROM generate_series(1, 2000) AS n"
    await using database = await createDatabase(server, `CREATE TABLE t (id integer PRIMARY KEY, note text); ${rows}`)
    const { sql, read } = database
    const first = await read()
    await first.take(2)
    await first.commit()
    await first.stop()
    await sql.query("UPDATE t SET note = 'old' WHERE id = 1; DELETE FROM t WHERE id > 3")
    await sql.query(COPY)
    await sql.query('DELETE FROM t WHERE id = 1')
    await using second = await read({ 'skipped.operations': 'none' }, { offsets: first.offsets })
    const earlier = await second.take(1 + 2 * 1_997)
    expect(changeOf(earlier[0] as SourceRecord)).toEqual(['u', { id: 1, note: 'old' }])
    expect((await second.take(3)).map((record) => [changeOf(record)[0], ...idsOf([record])])).toEqual([
      ['t', undefined],
      ['r', 2],
      ['r', 3],
    ])
    await sql.query('INSERT INTO t VALUES (4)')
    expect(idsOf(await second.take(1))).toEqual([4])
  })

  it('is read again if the connector was killed before its rows were safe', async () => {
    await using database = await createDatabase(server, 'CREATE TABLE orders (id integer PRIMARY KEY)')
    const { sql, read } = database
    const first = await read()
    await commitUntil(first, isReading(first))
    await sql.query('CREATE TABLE later (id integer PRIMARY KEY); INSERT INTO later VALUES (1), (2)')
    expect(idsOf(await first.take(1))).toEqual([1])
    await first.stop()
    await sql.query('DELETE FROM later WHERE id = 1')
    const second = await read({ 'skipped.operations': 'none' }, { offsets: first.offsets })
    const changes = (await second.take(2)).map(changeOf)
    while (changes.at(-1)?.[0] !== 'r') changes.push(changeOf((await second.take(1))[0] as SourceRecord))
    expect(changes.slice(-2)).toEqual([
      ['t', null],
      ['r', { id: 2 }],
    ])
    const isSafe = async (): Promise<boolean> => {
      const { rows } = await sql.query<{ comment: string }>(
        "SELECT obj_description(oid, 'pg_publication') AS comment FROM pg_publication WHERE pubname = 'dbz_publication'",
      )
      return rows[0]?.comment.includes('not read') === false
    }
    await commitUntil(second, isSafe)
    await second.stop()
    await sql.query('INSERT INTO later VALUES (3)')
    await using third = await read({}, { offsets: second.offsets })
    expect((await third.take(1)).map(changeOf)).toEqual([['c', { id: 3 }]])
  })

  it('is captured once it is unlocked, and blocks nothing until then', async () => {
    await using database = await createDatabase(server, 'CREATE TABLE orders (id integer PRIMARY KEY)')
    const { sql, read, properties } = database
    await using run = await read()
    await commitUntil(run, isReading(run))
    const program = await connectTo(server, properties['database.dbname'])
    // Delay the connector's search for new tables. The search could otherwise run between the two transactions, while
    // the table is not locked.
    await beforeNextSearch(() =>
      program.query('BEGIN; CREATE TABLE later (id integer PRIMARY KEY); COMMIT; BEGIN; INSERT INTO later VALUES (1)'),
    )
    await sql.query('INSERT INTO orders VALUES (5)')
    expect(idsOf(await run.take(1))).toEqual([5])
    await commitUntil(run, () => isWaiting(run))
    await program.query('COMMIT')
    await program.end()
    skipAhead(LOCKED_MS)
    expect(idsOf(await run.take(1))).toEqual([1])
  })

  it('is captured although applications write to it constantly', async () => {
    await using database = await createDatabase(server, 'CREATE TABLE orders (id integer PRIMARY KEY)')
    const { sql, read, properties } = database
    await using run = await read()
    await commitUntil(run, isReading(run))
    const programs = await Promise.all([0, 1].map(() => connectTo(server, properties['database.dbname'])))
    await sql.query('BEGIN; CREATE TABLE later (id serial PRIMARY KEY); INSERT INTO later DEFAULT VALUES')
    const done = new AbortController()
    // Overlap the writers: each transaction commits only after the next one has written or is blocked by the connector.
    const writing = (async (): Promise<void> => {
      await programs[0]?.query('BEGIN')
      await sql.query('COMMIT')
      await programs[0]?.query('INSERT INTO later DEFAULT VALUES')
      for (let at = 1; !done.signal.aborted; at++) {
        const next = programs[at % 2]?.query('BEGIN; INSERT INTO later DEFAULT VALUES')
        await Promise.race([next, sleep(300)])
        await programs[(at + 1) % 2]?.query('COMMIT')
        await next
        if (isWaiting(run)) skipAhead(LOCKED_MS)
      }
    })()
    const rows = await run.take(1).finally(() => done.abort())
    await writing
    await Promise.all(programs.map((program) => program.end()))
    expect(rows.map(changeOf)).toEqual([['r', { id: 1 }]])
  })

  it('does not block applications when the worker stalls', async () => {
    await using database = await createDatabase(server, 'CREATE TABLE later (id integer PRIMARY KEY)')
    const { sql, properties } = database
    const worker = await connectTo(server, properties['database.dbname'])
    const more = {
      'database.sslmode': 'disable',
      'database.initial.statements': null,
      'publish.via.partition.root': false,
    }
    const config = { ...properties, ...more } as unknown as PostgresConfig
    const own = new OwnPublications('dbz_publication', config, () => true)
    await own.create(worker)
    const [table] = await own.misplaced(worker)
    await sql.query("SET lock_timeout = '30s'")
    const publish = async (): Promise<void> => void (await sql.query('INSERT INTO later VALUES (1)'))
    const publishing = snapshotTable(worker, { config }, { table: table as Placement, lockMs: 100, publish })
    // The error must be one that makes the task reconnect.
    const error = await publishing.then(String, asLostConnection)
    await worker.end()
    expect(error).toBeInstanceOf(LostConnection)
  })

  it('is captured by both connectors that read the database', async () => {
    await using database = await createDatabase(server, 'CREATE TABLE orders (id integer PRIMARY KEY)')
    const { sql, read, properties } = database
    await using one = await read()
    await commitUntil(one, isReading(one))
    await using other = await read({ 'slot.name': `${properties['slot.name']}_2`, 'table.include.list': '.*later' })
    await commitUntil(other, isReading(other))
    await sql.query('CREATE TABLE later (id integer PRIMARY KEY); INSERT INTO later VALUES (7)')
    expect([idsOf(await one.take(1)), idsOf(await other.take(1))]).toEqual([[7], [7]])
  })
})

it.skipIf(!HAS_SERVERS)(
  'a table that gets a key is read again, and one that loses it can still be changed',
  async () => {
    const tables =
      'CREATE TABLE a (id integer NOT NULL); CREATE TABLE b (id integer PRIMARY KEY); INSERT INTO a VALUES (1)'
    await using database = await createDatabase(server, tables)
    const { sql, read } = database
    await using run = await read()
    expect((await run.take(1)).map(({ key }) => key?.value)).toEqual([null])
    await commitUntil(run, isReading(run))
    await sql.query('UPDATE a SET id = 2; ALTER TABLE a ADD PRIMARY KEY (id); ALTER TABLE b DROP CONSTRAINT b_pkey')
    expect((await run.take(1)).map(({ key }) => key?.value)).toEqual([{ id: 2 }])
    await expect.poll(() => sql.query('UPDATE b SET id = 3').then(() => 'done', String)).toBe('done')
    await sql.query('INSERT INTO b VALUES (4)')
    expect(idsOf(await run.take(1))).toEqual([4])
  },
)

it.skipIf(!HAS_SERVERS)('a publication of all tables that an earlier version has made is left as it is', async () => {
  const publication = 'CREATE PUBLICATION dbz_publication FOR ALL TABLES'
  await using database = await createDatabase(server, `CREATE TABLE visits (page text); ${publication}`)
  const warnings: unknown[] = []
  await using run = await database.read({}, { log: (level, _, more) => void (level === 'warn' && warnings.push(more)) })
  await commitUntil(run, isReading(run))
  expect(warnings).toEqual([{ publication: 'dbz_publication', tables: ['public.visits'] }])
  await database.sql.query(
    'CREATE TABLE later (id integer PRIMARY KEY); INSERT INTO later VALUES (1); UPDATE later SET id = 2',
  )
  expect((await run.take(4)).map((record) => changeOf(record)[0])).toEqual(['c', 'd', 'tombstone', 'c'])
})

it.skipIf(!HAS_SERVERS)('a slot that is older than the publications can be used', async () => {
  await using database = await createDatabase(server, 'CREATE TABLE t (id integer PRIMARY KEY)')
  const { sql, read, properties } = database
  await sql.query("SELECT pg_create_logical_replication_slot($1, 'pgoutput')", [properties['slot.name']])
  await sql.query('INSERT INTO t VALUES (1)')
  await using run = await read()
  expect(idsOf(await run.take(1))).toEqual([1])
  await sql.query('INSERT INTO t VALUES (2)')
  expect(idsOf(await run.take(1))).toEqual([2])
})

it.skipIf(!HAS_SERVERS)('a first start that was interrupted leaves nothing that the next one cannot read', async () => {
  await using database = await createDatabase(server, 'CREATE TABLE t (id integer PRIMARY KEY)')
  const { sql, read, properties } = database
  await sql.query("SELECT pg_create_logical_replication_slot($1, 'pgoutput')", [properties['slot.name']])
  await sql.query('INSERT INTO t VALUES (1)')
  const first = await read({ 'snapshot.delay.ms': '600000' })
  await expect.poll(async () => (await sql.query('SELECT FROM pg_publication_tables')).rowCount).toBe(1)
  await first.stop()
  await using second = await read()
  expect(idsOf(await second.take(1))).toEqual([1])
  await sql.query('INSERT INTO t VALUES (2)')
  expect(idsOf(await second.take(1))).toEqual([2])
})

describe.skipIf(!HAS_SERVERS)('a recreated publication lacks the earlier changes', () => {
  const AGAIN = ['', 'CREATE PUBLICATION dbz_publication FOR ALL TABLES']
  it.each(AGAIN)('%s', async (creation) => {
    const tables = 'CREATE TABLE t (id integer PRIMARY KEY); CREATE PUBLICATION dbz_publication FOR ALL TABLES'
    await using database = await createDatabase(server, tables)
    const { sql, read, properties } = database
    const first = await read()
    await commitUntil(first, isReading(first))
    await first.stop()
    const { offsets } = first
    for (const statement of ['DROP PUBLICATION dbz_publication', 'INSERT INTO t VALUES (1)', creation])
      await sql.query(statement)
    const reason = creation === '' ? 'the publication dbz_publication was created at' : 'pg_drop_replication_slot'
    for (const _ of [1, 2]) {
      const failing = await read({ 'snapshot.mode': 'initial' }, { offsets })
      await expect(failing.take(1)).rejects.toThrow(reason)
      await failing.stop().catch(() => undefined)
    }
    if (creation !== '') await sql.query('SELECT pg_drop_replication_slot($1)', [properties['slot.name']])
    await using again = await read({}, { offsets })
    expect((await again.take(1)).map(changeOf)).toEqual([['r', { id: 1 }]])
    await sql.query('INSERT INTO t VALUES (2)')
    expect((await again.take(1)).map(changeOf)).toEqual([['c', { id: 2 }]])
  })
})
