// Tests the guards against missed changes, as a user who only owns the tables and may replicate.
import type { Properties, SourceRun } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { changeOf, idsOf } from '../../cdc/test/records.ts'
import { ask, create, startCluster, startTestWorker } from '../../connect/test/workers.ts'
import { postgres } from '../src/connector.ts'
import {
  commitUntil,
  connectTo,
  createDatabase,
  type Database,
  recordsAfterSearches,
  startServer,
} from './databases.ts'

/** Without repairs, the status keeps naming the tables that the connector has noticed. */
const READER = { 'database.user': 'reader', 'database.password': 'secret', 'reread.exclude.list': '.*' }
const TRUNCATIONS = { ...READER, 'skipped.operations': 'none' }
const ITEMS = 'CREATE TABLE items (id integer PRIMARY KEY); INSERT INTO items VALUES (1), (2)'
const REPLACE = `DROP TABLE items; ${ITEMS}; DELETE FROM items WHERE id = 1`
const STALE = 'stay in the topic of public.items'
const PARTITIONS = `PARTITION BY LIST (id);
  CREATE TABLE @_1 PARTITION OF @ FOR VALUES IN (1, 2); CREATE TABLE @_2 PARTITION OF @ DEFAULT`
/** The transactions of a migration, by the name of the table that `@` stands for. */
const CHANGING = {
  constant: ['ALTER TABLE @ ADD more integer DEFAULT 7'],
  numbered: ['ALTER TABLE @ ADD more serial'],
  converted: ['ALTER TABLE @ ALTER n TYPE integer USING n * 100', 'ALTER TABLE @ ADD more integer'],
  retyped: ['ALTER TABLE @ DROP n, ADD n text'],
  brief: ['ALTER TABLE @ ADD more integer', 'UPDATE @ SET more = 1', 'ALTER TABLE @ DROP more, ADD more text'],
  constant_vacuumed: ['ALTER TABLE @ ADD more integer DEFAULT 7', 'VACUUM FULL @'],
  converted_vacuumed: ['ALTER TABLE @ ALTER n TYPE integer USING n * 100', 'VACUUM FULL @'],
  reloaded_constant: ['TRUNCATE @; INSERT INTO @ VALUES (3)', 'ALTER TABLE @ ADD more integer DEFAULT 7'],
  parts_brief: ['CREATE TABLE @_3 PARTITION OF @ FOR VALUES IN (3); INSERT INTO @ VALUES (3); DROP TABLE @_3'],
  bulk: ['ALTER TABLE @ SET UNLOGGED; INSERT INTO @ VALUES (3); ALTER TABLE @ SET LOGGED'],
  bulk_vacuumed: ['ALTER TABLE @ SET UNLOGGED; UPDATE @ SET n = 9; ALTER TABLE @ SET LOGGED', 'VACUUM FULL @'],
  parts_emptied: ['TRUNCATE @_1'],
  parts_twice: ['TRUNCATE @', 'INSERT INTO @ VALUES (1)', 'TRUNCATE @_1'],
  parts_analyzed: ['TRUNCATE @_1', 'VACUUM ANALYZE @'],
  parts_refilled: ['TRUNCATE @_1', 'INSERT INTO @ VALUES (1)', 'ANALYZE @'],
  parts_unlogged: ['ALTER TABLE @_1 SET UNLOGGED'],
  parts_hidden_emptied: ['TRUNCATE @_1'],
  parts_hidden_converted: ['ALTER TABLE @ ADD more integer', 'ALTER TABLE @ ALTER more TYPE text USING n'],
}
const HARMLESS = {
  extended: ['ALTER TABLE @ ADD more integer', 'ALTER TABLE @ ALTER more SET DEFAULT 1, ALTER n SET NOT NULL'],
  tried: ['ALTER TABLE @ ADD more integer', 'UPDATE @ SET more = 1', 'ALTER TABLE @ DROP more, ADD other text'],
  exchanged: ['ALTER TABLE @ DROP n, ADD more text'],
  vacuumed: ['VACUUM FULL @', 'UPDATE @ SET n = 0 WHERE id = 1'],
  clustered: ['CLUSTER @ USING @_pkey', 'REINDEX TABLE @'],
  reloaded: ['TRUNCATE @; INSERT INTO @ VALUES (3)'],
  revoked: ['REVOKE SELECT ON @ FROM reader', 'VACUUM FULL @'],
  parts_vacuumed: ['VACUUM FULL @'],
  parts_truncated: ['TRUNCATE @'],
  parts_added: ['CREATE TABLE @_3 PARTITION OF @ FOR VALUES IN (3); INSERT INTO @ VALUES (3)'],
  parts_hidden_vacuumed: ['VACUUM FULL @'],
}

describe.skipIf(!HAS_SERVERS)('a topic that misses changes', () => {
  let server: TestServer
  beforeAll(async () => {
    server = await startServer('postgres')
    const admin = await connectTo(server)
    await admin.query("CREATE USER reader REPLICATION PASSWORD 'secret'")
    await admin.end()
  })
  afterAll(() => server[Symbol.asyncDispose]())

  async function open(): Promise<Database> {
    const database = await createDatabase(server, 'GRANT CREATE ON SCHEMA public TO reader')
    await database.sql.query(`GRANT CREATE ON DATABASE ${database.sql.database} TO reader; SET ROLE reader; ${ITEMS}`)
    return database
  }

  /** Runs the connector until it streams and its status contains a text. Returns the offsets. */
  async function runUntil(run: SourceRun, text = ''): Promise<SourceRun['offsets']> {
    const status = (): string => run.reports.statuses[0] ?? ''
    await commitUntil(run, () => status().startsWith('reading changes') && status().includes(text))
    await run.commit()
    await run.stop()
    return run.offsets
  }

  /** Returns an offset in Debezium's format, after which a delete and the slot are lost. */
  async function debeziumGap({ read, sql }: Database): Promise<SourceRun['offsets']> {
    const offsets = await runUntil(await read(READER))
    const lsn = offsets.map(({ sourceOffset }) => sourceOffset['lsn_commit']).find(Boolean) ?? null
    await expect
      .poll(() => sql.query('SELECT pg_drop_replication_slot(current_database())').then(Boolean, String))
      .toBe(true)
    await sql.query('DELETE FROM items WHERE id = 1')
    return [{ sourcePartition: { server: 't' }, sourceOffset: { lsn, lsn_proc: lsn, lsn_commit: lsn } }]
  }

  it("gets a snapshot if the task is interrupted while it replaces Debezium's slot", async () => {
    await using database = await open()
    const first = await database.read(TRUNCATIONS, { offsets: await debeziumGap(database) })
    await expect.poll(() => first.reports.statuses[0]).toContain('after the next offset commit')
    expect(await database.confirmed()).toBeUndefined()
    await first.commit()
    await expect.poll(() => database.confirmed()).toBeTruthy()
    await first.stop()
    await using second = await database.read(TRUNCATIONS, { offsets: first.offsets })
    expect((await second.take(2)).map(changeOf)).toEqual([
      ['t', null],
      ['r', { id: 2 }],
    ])
  })

  it("is reported if somebody has recreated Debezium's slot", async () => {
    await using database = await open()
    const offsets = await debeziumGap(database)
    await database.sql.query("SELECT pg_create_logical_replication_slot(current_database(), 'pgoutput')")
    await using run = await database.read(READER, { offsets })
    await commitUntil(run, () => run.reports.statuses[0]?.startsWith('reading changes') === true)
    await expect.poll(() => run.reports.statuses[0]).toContain('the topic of public.items may lack changes')
  })

  it('gets the rows of a table that was created while the task was stopped, also with no_data', async () => {
    await using database = await open()
    const settings: Properties = { ...READER, 'snapshot.mode': 'no_data' }
    const offsets = await runUntil(await database.read({ ...settings, 'table.exclude.list': 'public.items' }))
    await database.sql.query('CREATE TABLE later (id integer PRIMARY KEY); INSERT INTO later VALUES (7)')
    await using run = await database.read(settings, { offsets })
    expect(idsOf(await run.take(1, 30_000))).toEqual([7])
  })

  it('is reported across restarts, until it gets a truncate event', async () => {
    await using database = await open()
    let offsets = await runUntil(await database.read(READER))
    await database.sql.query(REPLACE)
    offsets = await runUntil(await database.read(READER, { offsets }), STALE)
    await using run = await database.read(TRUNCATIONS, { offsets })
    await expect.poll(() => run.reports.statuses[0]).toContain(STALE)
    await database.sql.query('TRUNCATE items')
    await commitUntil(run, () => !JSON.stringify(run.offsets).includes('stale_table'))
    await expect.poll(() => run.reports.statuses[0]).not.toContain(STALE)
  })

  it.each(['runs', 'is stopped'])(
    'is reported if its table leaves the publication briefly while the task %s',
    async (state) => {
      await using database = await open()
      await database.sql.query('CREATE PUBLICATION dbz_publication FOR TABLE items')
      let run = await database.read(READER)
      await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading changes at \S+$/)
      await run.take(2)
      const offsets = state === 'runs' ? null : await runUntil(run)
      await database.sql.query(`ALTER PUBLICATION dbz_publication DROP TABLE items; DELETE FROM items WHERE id = 1;
      ALTER PUBLICATION dbz_publication ADD TABLE items`)
      if (offsets !== null) run = await database.read(READER, { offsets })
      await expect.poll(() => run.reports.statuses[0]).toContain('the topic of public.items may lack changes')
      await run.stop()
    },
  )

  it.each(['runs', 'is stopped'])('is reported if DDL changes its rows while the task %s', async (state) => {
    await using database = await open()
    const { sql } = database
    const migrations = Object.entries({ ...CHANGING, ...HARMLESS })
    await sql.query('RESET ROLE; CREATE PUBLICATION dbz_publication FOR ALL TABLES WITH (publish_via_partition_root)')
    for (const [name] of migrations) {
      const setup = `CREATE TABLE @ (id integer PRIMARY KEY, n integer) ${name.startsWith('parts') ? PARTITIONS : ''};
        ALTER TABLE @ ADD earlier integer DEFAULT 1; INSERT INTO @ VALUES (1, 1), (2, 2);
        GRANT SELECT ON @ ${/^parts(?!_hidden)/.test(name) ? ', @_1, @_2' : ''} TO reader`
      await sql.query(setup.replaceAll('@', name))
    }
    let run = await database.read(READER)
    await run.take(2 + 2 * migrations.length)
    const offsets = state === 'runs' ? null : await runUntil(run)
    for (const [name, statements] of migrations)
      for (const statement of statements) await sql.query(statement.replaceAll('@', name))
    await sql.query('ALTER TABLE items ADD last integer DEFAULT 1')
    if (offsets !== null) run = await database.read(READER, { offsets })
    const marked = (reasons = /missed|altered|partition/) =>
      run.offsets.flatMap(({ sourcePartition, sourceOffset }) =>
        reasons.test(String(sourceOffset['reasons'])) ? [sourcePartition['stale_table']] : [],
      )
    await commitUntil(run, () => marked().includes('public.items'))
    await recordsAfterSearches(run)
    await runUntil(run, 'may lack changes')
    expect(new Set(marked())).toEqual(new Set(['items', ...Object.keys(CHANGING)].map((name) => `public.${name}`)))
    // The stream explains a truncation, but by default it gets no event.
    expect(new Set(marked(/gap/))).toEqual(
      new Set(['public.reloaded', 'public.reloaded_constant', 'public.parts_twice', 'public.parts_truncated']),
    )
  })

  it('is reported if its table is included later, and the user manages the publication', async () => {
    await using database = await open()
    await database.sql.query('RESET ROLE; CREATE PUBLICATION dbz_publication FOR ALL TABLES')
    const offsets = await runUntil(await database.read({ ...READER, 'table.exclude.list': 'public.items' }))
    await database.sql.query(ITEMS.replaceAll('items', 'later'))
    await using run = await database.read(READER, { offsets })
    await expect.poll(() => run.reports.statuses[0]).toContain('the topic of public.items may lack changes')
  })

  it('is reported if its table was outside a published schema while the task was stopped', async () => {
    await using database = await open()
    await database.sql.query(`CREATE SCHEMA away; CREATE TABLE others (id integer PRIMARY KEY);
      RESET ROLE; CREATE PUBLICATION dbz_publication FOR TABLES IN SCHEMA public`)
    const offsets = await runUntil(await database.read(READER))
    await database.sql.query(
      'ALTER TABLE items SET SCHEMA away; DELETE FROM away.items; ALTER TABLE away.items SET SCHEMA public',
    )
    await database.sql.query('ALTER TABLE others OWNER TO pg_monitor')
    await using run = await database.read(READER, { offsets })
    await expect.poll(() => run.reports.statuses[0]).toContain('the topic of public.items may lack changes')
  })

  it('gets the rows of a table that the connector adds to a filtered publication', async () => {
    await using database = await open()
    const settings = { ...READER, 'publication.autocreate.mode': 'filtered' }
    const first = await database.read({ ...settings, 'table.include.list': 'public.items' })
    await first.take(2)
    await database.sql.query(ITEMS.replaceAll('items', 'later'))
    expect(await recordsAfterSearches(first)).toEqual([])
    await using run = await database.read(settings, { offsets: await runUntil(first) })
    expect(await recordsAfterSearches(run)).toEqual(['later r1', 'later r2'])
    await database.sql.query(ITEMS.replaceAll('items', 'last'))
    expect(await recordsAfterSearches(run)).toEqual(['last r1', 'last r2'])
    expect(run.reports.statuses[0]).toMatch(/^reading changes at \S+$/)
  })

  it('gets the rows of a table that becomes the first partition of a new one', async () => {
    await using database = await open()
    await database.sql.query(
      'RESET ROLE; CREATE PUBLICATION dbz_publication FOR ALL TABLES WITH (publish_via_partition_root)',
    )
    const offsets = await runUntil(await database.read(READER))
    await database.sql.query(`SET ROLE reader; CREATE TABLE parts (id integer PRIMARY KEY) PARTITION BY LIST (id);
      ALTER TABLE parts ATTACH PARTITION items DEFAULT`)
    await using run = await database.read(READER, { offsets })
    expect(await recordsAfterSearches(run)).toEqual(['parts r1', 'parts r2'])
  })

  it('is reported if the slot has advanced but the offsets are gone, and no snapshot is wanted', async () => {
    await using database = await open()
    const settings = { ...READER, 'snapshot.mode': 'no_data' }
    // A task that stops before its first commit has not advanced the slot.
    const first = await database.read(settings)
    await expect.poll(() => first.reports.statuses[0]).toMatch(/^reading changes/)
    await first.stop()
    const [start, second] = [await database.confirmed(), await database.read(settings)]
    await database.sql.query('INSERT INTO items VALUES (3)')
    await commitUntil(second, async () => (await database.confirmed()) !== start)
    await second.stop()
    await runUntil(await database.read(settings), 'the topic of public.items may lack changes')
  })

  it.each([
    ['by itself', {}],
    ['by itself, with exactly-once delivery', { 'exactly.once.source.support': 'enabled' }],
    ['on request, if it is excluded', null],
  ])('is repaired in a worker %s', async (_, delivery) => {
    await using database = await open()
    await using cluster = await startCluster()
    const properties = { 'key.converter': 'JsonConverter', 'value.converter': 'JsonConverter', ...delivery }
    await using worker = await startTestWorker(cluster, { connectors: [postgres], properties })
    const own = { 'connector.class': 'postgres', 'reread.exclude.list': delivery === null ? '.*' : '' }
    await create(worker, 'shop', { ...database.properties, ...READER, ...own })
    const get = (path: string) => async () => JSON.stringify(await ask(worker, 'GET', `/connectors/shop/${path}`))
    const verify = async (): Promise<string> =>
      (await fetch(`${worker.url}/connectors/shop/verify?repair=${delivery === null}`, { method: 'POST' })).text()
    await expect.poll(get('status'), { interval: 200 }).toContain('reading changes')
    await database.sql.query(REPLACE)
    await expect.poll(get('status'), { interval: 200 }).toContain(delivery === null ? STALE : '')
    await expect.poll(verify, { interval: 500 }).toContain('"result":"equal"')
    await expect.poll(get('offsets'), { interval: 200 }).not.toContain('stale_table')
    await expect.poll(get('status'), { interval: 200 }).not.toContain('public.items')
  })
})
