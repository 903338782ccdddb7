import { setTimeout as sleep } from 'node:timers/promises'
import type { SourceRun } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { changeOf, compact, drain, eventsIn, replay } from '../../cdc/test/records.ts'
import { connectTo, createDatabase, type Database, recordsAfterSearches, startServer, streaming } from './databases.ts'

const TOPIC = 't.public.items'
const COLUMNS = '(id integer PRIMARY KEY, price integer NOT NULL)'
const ITEMS = `CREATE TABLE items ${COLUMNS}; INSERT INTO items VALUES (1, 0), (2, 20)`

async function expectRepaired(database: Database, run: SourceRun): Promise<void> {
  const { rows } = await database.sql.query('SELECT * FROM items ORDER BY id')
  await expect.poll(() => drain(run).then(() => replay(database.topics, TOPIC))).toEqual(rows)
  await expect.poll(() => drain(run)).toMatch(/^reading changes at [^;]*$/)
  expect(replay(database.topics, TOPIC)).toEqual(rows)
}

describe.skipIf(!HAS_SERVERS)('with default settings, a topic equals its table', () => {
  let server: TestServer
  beforeAll(async () => {
    server = await startServer('postgres')
  })
  afterAll(() => server[Symbol.asyncDispose]())

  it.each([
    ['TRUNCATE items; INSERT INTO items VALUES (2, 21)', 'c2 d1'],
    [
      `CREATE TABLE fresh ${COLUMNS}; INSERT INTO fresh VALUES (2, 21); DROP TABLE items; ALTER TABLE fresh RENAME TO items`,
      'r2 d1',
    ],
    ['ALTER TABLE items ALTER price TYPE integer USING price * 100', 'r2'],
    ['ALTER TABLE items ADD size integer DEFAULT 5', 'r1 r2'],
    ['ALTER TABLE items RENAME price TO cost', 'r1 r2'],
    ['ALTER TABLE items DROP CONSTRAINT items_pkey, ADD PRIMARY KEY (price, id)', 'd1 d2 r1 r2'],
    [
      'ALTER TABLE items DROP CONSTRAINT items_pkey, ADD PRIMARY KEY (price); DELETE FROM items WHERE id = 1',
      'd d1 d2 r',
    ],
    ['CREATE UNIQUE INDEX i ON items (price, id); ALTER TABLE items REPLICA IDENTITY USING INDEX i', 'd1 d2 r1 r2'],
  ])('after %s, with the events %s', async (migration, expected) => {
    await using database = await createDatabase(server, ITEMS)
    await using run = await streaming(await database.read())
    await database.sql.query(migration)
    const events = (): readonly string[] => eventsIn(database.topics, TOPIC).slice(2)
    await expect.poll(() => drain(run).then(() => events().toSorted())).toEqual(expected.split(' ').toSorted())
    await expectRepaired(database, run)
    expect(events().map(([operation]) => operation)).toEqual(expected.split(' ').map(([operation]) => operation))
  })

  it.each([
    'ALTER TABLE items DROP CONSTRAINT items_pkey, ADD PRIMARY KEY (price, id)',
    'CREATE UNIQUE INDEX i ON items (price, id); ALTER TABLE items REPLICA IDENTITY USING INDEX i',
  ])('and is empty if all rows are deleted right after %s', async (migration) => {
    await using database = await createDatabase(server, ITEMS)
    await using run = await database.read({ 'skipped.operations': 'none' })
    await run.take(2)
    await database.sql.query(migration)
    await database.sql.query('DELETE FROM items')
    await expectRepaired(database, run)
    expect(compact(database.topics)).toEqual([])
  })

  it.each([
    'TRUNCATE items; INSERT INTO items VALUES (3, 30)',
    'ALTER TABLE items ADD size integer DEFAULT 5',
    'ALTER TABLE items ADD PRIMARY KEY (id)',
  ])('without a key, after %s', async (migration) => {
    await using database = await createDatabase(server, ITEMS.replace(' PRIMARY KEY', ''))
    await using run = await streaming(await database.read())
    await database.sql.query(migration)
    await expect.poll(() => drain(run).then(() => eventsIn(database.topics, TOPIC))).toContain('t')
    await expectRepaired(database, run)
  })

  it('without a key, which gets a replica identity only when it needs one, and is not locked', async () => {
    const logs =
      'CREATE TABLE logs (id integer); CREATE TABLE own (id integer); ALTER TABLE own REPLICA IDENTITY NOTHING'
    await using database = await createDatabase(server, `${ITEMS.replace(' PRIMARY KEY', '')}; ${logs}`)
    const full = async (): Promise<unknown> =>
      (await database.sql.query("SELECT relname FROM pg_class WHERE relreplident = 'f'")).rows
    await using run = await streaming(await database.read())
    const backup = await connectTo(server, database.sql.database)
    await backup.query('BEGIN; TABLE items')
    await database.sql.query(`INSERT INTO logs VALUES (1); INSERT INTO own VALUES (1); DELETE FROM own;
      DELETE FROM items WHERE id = 1; SELECT pg_stat_force_next_flush()`)
    await recordsAfterSearches(run)
    expect(await full()).toEqual([])
    await expect
      .poll(() => drain(run))
      .toContain('; warning: the updates and deletes of public.items are not published')
    await backup.end()
    await expectRepaired(database, run)
    expect(await full()).toEqual([{ relname: 'items' }])
    await database.sql.query('DELETE FROM items')
    expect(eventsIn(await run.take(1), TOPIC)).toEqual(['d'])
  })

  it('without a key, after the index of its replica identity is dropped', async () => {
    await using database = await createDatabase(
      server,
      `${ITEMS.replace(' PRIMARY KEY', ' NOT NULL')}; CREATE UNIQUE INDEX i ON items (id);
       ALTER TABLE items REPLICA IDENTITY USING INDEX i; DROP INDEX i`,
    )
    await using run = await streaming(await database.read())
    await database.sql.query('DELETE FROM items WHERE id = 1; SELECT pg_stat_force_next_flush()')
    await expectRepaired(database, run)
    expect(replay(database.topics, TOPIC)).toEqual([{ id: 2, price: 20 }])
  })

  it.each([
    ['ALTER TABLE items ADD PRIMARY KEY (id)', {}, /^reading changes at [^;]*$/, 1],
    ['', { 'table.exclude.list': 'public.items' }, /^reading changes at [^;]*$/, 2],
    ['', { 'reread.exclude.list': 'public.items' }, /warning: the updates and deletes of public.items/, 2],
  ])('or the task stops for unpublished deletes, until %j with %j', async (statement, remedy, status, rows) => {
    await using database = await createDatabase(
      server,
      `CREATE TABLE items (id integer, price integer) PARTITION BY RANGE (id);
       CREATE TABLE items_1 PARTITION OF items DEFAULT; INSERT INTO items VALUES (1, 0), (2, 20)`,
    )
    const settings = { 'publish.via.partition.root': 'true' }
    const first = await streaming(await database.read(settings))
    await database.sql.query('DELETE FROM items WHERE id = 1; SELECT pg_stat_force_next_flush()')
    await expect(first.take(1, 30_000)).rejects.toThrow('cannot publish the updates and deletes of public.items')
    await first.stop().catch(() => undefined)
    await database.sql.query(statement)
    await using second = await database.read({ ...settings, ...remedy }, { offsets: first.offsets })
    await recordsAfterSearches(second)
    await expect.poll(() => drain(second)).toMatch(status)
    expect(replay(database.topics, TOPIC)).toHaveLength(rows)
  })

  it('after an update whose TOAST value could not be selected', async () => {
    await using database = await createDatabase(
      server,
      `${ITEMS}; ALTER TABLE items ADD body text, ALTER body SET STORAGE EXTERNAL; UPDATE items SET body = repeat('x', 9000)`,
    )
    await using run = await streaming(await database.read())
    const migration = await connectTo(server, database.sql.database)
    await migration.query('BEGIN; UPDATE items SET price = 1 WHERE id = 1; COMMIT; BEGIN; LOCK TABLE items')
    expect(changeOf((await run.take(1))[0]!)[1]?.['body']).toBe('__debezium_unavailable_value')
    await migration.end()
    await expectRepaired(database, run)
  })

  it.each(['ALTER id TYPE bigint', 'ALTER id SET DEFAULT 0', 'RENAME id TO code'])(
    'also when it is compacted, after %s',
    async (clause) => {
      await using database = await createDatabase(server, ITEMS)
      await using run = await streaming(await database.read())
      await database.sql.query(`ALTER TABLE items ${clause}`)
      await recordsAfterSearches(run)
      await database.sql.query(
        `UPDATE items SET ${clause.startsWith('RENAME') ? 'code' : 'id'} = 3 WHERE price = 0; DELETE FROM items`,
      )
      await expect.poll(() => drain(run).then(() => compact(database.topics))).toEqual([])
    },
  )

  it('after it is replaced by a table whose key has another name', async () => {
    await using database = await createDatabase(server, ITEMS.replace('id integer', 'code integer'))
    await using run = await streaming(await database.read())
    await database.sql.query(`DROP TABLE items; ${ITEMS}`)
    await expectRepaired(database, run)
    expect(compact(database.topics).map(({ key }) => key?.value)).toEqual([{ id: 1 }, { id: 2 }])
  })

  it.each([
    ['(id, price)', '(price, id)'],
    ['(id)', '(price)'],
  ])('after it is replaced by a table with the key %s again, which was %s in between', async (key, other) => {
    const table = (columns: string, rows: string): string =>
      `CREATE TABLE items (id integer, price integer, PRIMARY KEY ${columns}); INSERT INTO items VALUES ${rows}`
    await using database = await createDatabase(server, table(key, '(1, 2)'))
    await using run = await streaming(await database.read())
    for (const replacement of [table(other, '(3, 4), (5, 6)'), table(key, '(4, 3)')]) {
      await database.sql.query(`DROP TABLE items; ${replacement}`)
      await expectRepaired(database, run)
    }
    expect(compact(database.topics).map((record) => changeOf(record)[1])).toEqual([{ id: 4, price: 3 }])
  })

  it('after it has left its publication for a while, and gained a filled partition', async () => {
    const tables = `CREATE TABLE items ${COLUMNS} PARTITION BY RANGE (id);
      CREATE TABLE low PARTITION OF items FOR VALUES FROM (0) TO (9); INSERT INTO items VALUES (1, 0), (2, 20)`
    await using database = await createDatabase(server, tables)
    await using run = await streaming(await database.read({ 'publish.via.partition.root': 'true' }))
    await database.sql.query(`ALTER PUBLICATION dbz_publication DROP TABLE items; DELETE FROM items WHERE id = 1;
      ALTER PUBLICATION dbz_publication ADD TABLE items; CREATE TABLE high (LIKE items INCLUDING ALL);
      INSERT INTO high VALUES (10, 5); ALTER TABLE items ATTACH PARTITION high FOR VALUES FROM (10) TO (99)`)
    await expectRepaired(database, run)
    expect(eventsIn(database.topics, TOPIC)).toContain('d1')
  })

  it('after a crash has lost the offsets of its first read, and another table has taken its name', async () => {
    await using database = await createDatabase(server, 'CREATE TABLE other (id integer PRIMARY KEY)')
    const first = await streaming(await database.read())
    const { offsets } = first
    first.commit = () => sleep(5)
    await database.sql.query(ITEMS)
    await first.take(2)
    await first.stop()
    await database.sql.query(`DROP TABLE items; CREATE TABLE items ${COLUMNS}; INSERT INTO items VALUES (2, 21)`)
    await using second = await database.read({}, { offsets })
    await expectRepaired(database, second)
    expect(eventsIn(database.topics, TOPIC)).toContain('d1')
  })

  it('after its only partition is truncated, and then rewritten', async () => {
    const tables = `CREATE TABLE items ${COLUMNS} PARTITION BY RANGE (id);
      CREATE TABLE low PARTITION OF items FOR VALUES FROM (0) TO (9); INSERT INTO items VALUES (1, 0), (2, 20)`
    await using database = await createDatabase(server, tables)
    await database.sql.query('SELECT pg_stat_force_next_flush()')
    const settings = { 'publish.via.partition.root': 'true' }
    const first = await streaming(await database.read(settings))
    await first.stop()
    await database.sql.query('TRUNCATE low')
    await database.sql.query('ALTER TABLE items ALTER price TYPE bigint')
    await using second = await database.read(settings, { offsets: first.offsets })
    await expectRepaired(database, second)
    expect(eventsIn(database.topics, TOPIC)).toContain('d1')
  })

  it('after a repaired column is dropped and added again', async () => {
    await using database = await createDatabase(server, ITEMS)
    await using run = await streaming(await database.read())
    for (const clauses of ['ADD size integer DEFAULT 5', 'DROP size, ADD size integer']) {
      await database.sql.query(`ALTER TABLE items ${clauses}`)
      await expectRepaired(database, run)
    }
    expect(changeOf(database.topics.at(-1)!)[1]).toHaveProperty('size', null)
  })

  it('after its slot was lost', async () => {
    await using database = await createDatabase(server, ITEMS)
    const first = await streaming(await database.read())
    await first.stop()
    const drop = 'SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active'
    await expect.poll(async () => (await database.sql.query(drop)).rowCount).toBe(1)
    await database.sql.query('DELETE FROM items WHERE id = 1')
    await using second = await database.read({}, { offsets: first.offsets })
    await expectRepaired(database, second)
  })

  it('while deleted keys return and rows change during the repair of many rows', async () => {
    await using database = await createDatabase(
      server,
      `${ITEMS}; INSERT INTO items SELECT n, n FROM generate_series(3, 3000) n`,
    )
    await using run = await streaming(await database.read())
    await database.sql.query('TRUNCATE items; INSERT INTO items SELECT n, n FROM generate_series(1, 1500) n')
    await database.sql.query('ALTER TABLE items ALTER price TYPE integer USING price + 1')
    let [id, hasBegun] = [1_500, false]
    for (let status = ''; !hasBegun || status.includes('repairing'); status = await drain(run)) {
      hasBegun ||= status.includes('repairing')
      await database.sql.query(
        `INSERT INTO items VALUES (${++id}, 0); UPDATE items SET price = -1 WHERE id = ${id - 1_500}`,
      )
    }
    await expectRepaired(database, run)
    const events = eventsIn(database.topics, TOPIC)
    for (let key = 1_501; key <= id; key++)
      expect(events.lastIndexOf(`d${key}`)).toBeLessThan(events.lastIndexOf(`c${key}`))
  })

  it.each([
    'VACUUM FULL items',
    'ALTER TABLE items ADD note text',
    'ALTER TABLE items ALTER id SET DEFAULT 0',
    'REINDEX TABLE CONCURRENTLY items',
  ])('without any record after %s', async (statement) => {
    await using database = await createDatabase(server, ITEMS)
    await using run = await streaming(await database.read())
    await database.sql.query(statement)
    await recordsAfterSearches(run)
    await expect.poll(() => drain(run)).toMatch(/^reading changes at [^;]*$/)
    expect(eventsIn(database.topics, TOPIC)).toEqual(['r1', 'r2'])
  })

  it.each([
    [{ 'skipped.operations': 't' }, 'skipped.operations contains t'],
    [{ 'reread.exclude.list': 'public.items' }, 'reread.exclude.list matches it'],
  ])('unless it has %j', async (settings, problem) => {
    await using database = await createDatabase(server, ITEMS)
    await using run = await streaming(await database.read(settings))
    await database.sql.query('TRUNCATE items')
    await expect
      .poll(() => drain(run))
      .toContain(`warning: deleted rows may stay in the topic of public.items: ${problem}`)
    expect(eventsIn(database.topics, TOPIC)).toEqual(['r1', 'r2'])
  })

  it('without the rows that snapshot.mode=no_data has left out', async () => {
    await using database = await createDatabase(server, ITEMS)
    await using run = await streaming(await database.read({ 'snapshot.mode': 'no_data' }))
    await database.sql.query('INSERT INTO items VALUES (3, 30)')
    await database.sql.query('ALTER TABLE items ADD size integer DEFAULT 5')
    await expect
      .poll(() => drain(run).then(() => replay(database.topics, TOPIC)))
      .toEqual([{ id: 3, price: 30, size: 5 }])
  })
})
