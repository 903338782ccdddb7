// Tests tables that replace another under the same name. The topic must get a truncate event followed by the new rows.
import type { SourceRecord, SourceRun } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { changeOf } from '../../cdc/test/records.ts'
import { parseLsn } from '../src/replication/position.ts'
import { TableSearch } from '../src/snapshot/table-search.ts'
import { commitUntil, createDatabase, type Database, offsetField, skipAhead, startServer } from './databases.ts'

let server: TestServer
beforeAll(async () => {
  if (HAS_SERVERS) server = await startServer('postgres')
})
afterAll(async () => {
  if (HAS_SERVERS) await server[Symbol.asyncDispose]()
})

type Settings = Readonly<Record<string, string>>

const TOPIC = 't.shop.orders'
const ORDERS =
  'CREATE SCHEMA shop; CREATE TABLE shop.orders (id integer PRIMARY KEY); INSERT INTO shop.orders VALUES (1)'
const filled = (name: string): string =>
  `CREATE TABLE ${name} (id integer PRIMARY KEY); INSERT INTO ${name} VALUES (2), (3)`
const COPY = filled('shop.copy')
const SWAP = 'ALTER TABLE shop.orders RENAME TO old; ALTER TABLE shop.copy RENAME TO orders'
const TRUNCATIONS = { 'skipped.operations': 'none' }
const LISTED = { 'table.include.list': 'shop.orders' }
const ALL_TABLES = { 'publication.autocreate.mode': 'all_tables' }

/** Summarizes a record as its operation and row ID, such as `r2`. */
function textOf(record: SourceRecord): string {
  const [operation, row] = changeOf(record)
  return operation + String((row?.['id'] as number | undefined) ?? '')
}

/**
 * Returns the next records of the orders topic, without tombstones. Advances the clock to skip the connector's pause
 * before its next search for new tables.
 */
async function take(run: SourceRun, count: number): Promise<string> {
  skipAhead(60_000)
  const texts: string[] = []
  while (texts.length < count)
    for (const record of await run.take(1))
      if (record.topic === TOPIC && record.value.value !== null) texts.push(textOf(record))
  return texts.join(' ')
}

async function started({ read }: Database, settings: Settings): Promise<SourceRun> {
  const run = await read(settings)
  await commitUntil(run, () => offsetField(run, 'lsn_commit') !== undefined && statusOf(run).startsWith('reading'))
  return run
}

function statusOf({ reports }: SourceRun): string {
  return reports.statuses.at(-1) ?? ''
}

async function restarted(
  run: SourceRun,
  { sql, read }: Database,
  statements: string,
  settings: Settings,
): Promise<SourceRun> {
  await run.commit()
  await run.stop()
  for (const statement of statements.split(';')) await sql.query(statement)
  return read(settings, { offsets: run.offsets })
}

describe.skipIf(!HAS_SERVERS)('a topic gets a truncation and the rows of the table that takes its name', () => {
  const MODES: readonly [string, Settings][] = [
    ['all tables', {}],
    ['a list', LISTED],
    ['all_tables', ALL_TABLES],
    ['all_tables and a list', { ...ALL_TABLES, ...LISTED }],
    ['filtered', { 'publication.autocreate.mode': 'filtered', ...LISTED }],
    ['no_data', { 'snapshot.mode': 'no_data', ...LISTED }],
  ]
  it.each(MODES)('with %s, while the connector runs and while it is stopped', async (_, mode) => {
    await using database = await createDatabase(server, `${ORDERS}; ${COPY}`)
    const settings = { ...mode, ...TRUNCATIONS }
    await using first = await started(database, settings)
    await database.sql.query(`INSERT INTO shop.orders VALUES (5); ${SWAP}; INSERT INTO shop.orders VALUES (4)`)
    expect(await take(first, 5)).toBe('c5 t r2 r3 r4')
    await database.sql.query('UPDATE shop.orders SET id = 4 WHERE id = 4')
    expect(await take(first, 1)).toBe('u4')
    const again = `INSERT INTO shop.orders VALUES (6); DROP TABLE shop.orders; ${filled('shop.orders')}`
    await using second = await restarted(first, database, again, settings)
    expect(await take(second, 4)).toBe('c6 t r2 r3')
    await database.sql.query('INSERT INTO shop.orders VALUES (7)')
    expect(await take(second, 1)).toBe('c7')
  })

  const CHANGES = [
    ['is empty', 'DROP TABLE shop.orders; CREATE TABLE shop.orders (id integer PRIMARY KEY)', 't'],
    ['comes from another schema', 'DROP TABLE shop.orders; ALTER TABLE next.orders SET SCHEMA shop', 't r2 r3'],
    ['comes with its schema', 'ALTER SCHEMA shop RENAME TO old; ALTER SCHEMA next RENAME TO shop', 't r2 r3'],
    [
      'was changed under another name',
      'ALTER TABLE shop.orders RENAME TO a; UPDATE shop.a SET id = 2; ALTER TABLE shop.a RENAME TO orders',
      't r2',
    ],
  ] as const
  it.each(CHANGES)('that %s', async (_, statements, records) => {
    await using database = await createDatabase(server, `${ORDERS}; CREATE SCHEMA next; ${filled('next.orders')}`)
    const { sql } = database
    await using run = await started(database, { ...ALL_TABLES, ...LISTED, ...TRUNCATIONS })
    // Change both tables first, so that the stream describes them under their original names.
    await sql.query('UPDATE next.orders SET id = id WHERE id = 3; UPDATE shop.orders SET id = id')
    expect(await take(run, 1)).toBe('u1')
    await sql.query(statements)
    expect(await take(run, records.split(' ').length)).toBe(records)
    if (statements.includes('TO old')) await sql.query('INSERT INTO old.orders VALUES (8)')
    await sql.query('INSERT INTO shop.orders VALUES (9)')
    expect(await take(run, 1)).toBe('c9')
  })

  it.each(MODES.slice(3))('that had no table before, with %s', async (_, mode) => {
    await using database = await createDatabase(
      server,
      `CREATE SCHEMA shop; ${COPY}; CREATE TABLE shop.other (id integer)`,
    )
    const settings = { ...mode, 'table.include.list': 'shop.o.*' }
    await using first = await started(database, settings)
    await using second = await restarted(first, database, 'ALTER TABLE shop.copy RENAME TO orders', settings)
    expect(await take(second, 2)).toBe('r2 r3')
    expect(second.reports.statuses.join()).not.toContain('warning')
  })

  it.each(MODES.slice(3))(
    'whose rename the slot has passed before a restart and a search, with %s',
    async (_, mode) => {
      await using database = await createDatabase(server, `${ORDERS}; ${COPY}; ALTER TABLE shop.orders RENAME TO other`)
      const settings = { ...mode, 'table.include.list': 'shop.o.*' }
      const isPassed = `SELECT FROM pg_replication_slots, pg_type t
      WHERE slot_name = current_database() AND typname = 'orders' AND age(catalog_xmin) < age(t.xmin)`
      await using first = await started(database, settings)
      using blockedSearch = vi.spyOn(TableSearch.prototype, 'find').mockResolvedValue(null)
      await using second = await restarted(first, database, 'ALTER TABLE shop.copy RENAME TO orders', settings)
      await commitUntil(second, async () => {
        await database.sql.query('CHECKPOINT')
        return (await database.sql.query(isPassed)).rowCount === 1
      })
      await using third = await restarted(second, database, 'CHECKPOINT', settings)
      blockedSearch.mockRestore()
      expect(await take(third, 2)).toBe('r2 r3')
      const horizon = (): number => Number(offsetField(third, 'table_horizon'))
      const before = horizon()
      await commitUntil(third, async () => {
        skipAhead(60_000)
        await database.sql.query('CHECKPOINT')
        return horizon() > before
      })
    },
  )

  it('also if the connector is stopped after each record', async () => {
    await using database = await createDatabase(server, `${ORDERS}; ${COPY}`)
    const settings = { ...ALL_TABLES, ...LISTED, ...TRUNCATIONS }
    let run = await restarted(await started(database, settings), database, SWAP, settings)
    for (const records of ['t', 't r2', 't r2 r3']) {
      expect(await take(run, records.split(' ').length)).toBe(records)
      run = await restarted(run, database, records === 't r2 r3' ? 'INSERT INTO shop.orders VALUES (4)' : '', settings)
    }
    await using last = run
    expect(await take(last, 1)).toBe('c4')
  })

  it('while a snapshot reads an earlier table', async () => {
    const large = "CREATE TABLE a AS SELECT n AS id, repeat('x', 1000) FROM generate_series(1, 4000) AS n"
    await using database = await createDatabase(server, `${large}; ${ORDERS}; ${COPY}`)
    await using run = await database.read(TRUNCATIONS)
    await run.take(1)
    await database.sql.query(`INSERT INTO shop.copy VALUES (4); ${SWAP}`)
    expect(await take(run, 5)).toBe('r1 t r2 r3 r4')
  })

  it('before the next snapshot of snapshot.mode=always', async () => {
    await using database = await createDatabase(server, `${ORDERS}; ${COPY}`)
    const settings = { ...ALL_TABLES, ...TRUNCATIONS, 'snapshot.mode': 'always' }
    const statements = `INSERT INTO shop.orders VALUES (5); ${SWAP}`
    await using run = await restarted(await started(database, settings), database, statements, settings)
    expect(await take(run, 4)).toBe('c5 t r2 r3')
    await database.sql.query('INSERT INTO shop.orders VALUES (4)')
    expect(await take(run, 1)).toBe('c4')
  })

  it('that had another name among the changes which precede a repeated snapshot', async () => {
    await using database = await createDatabase(server, ORDERS)
    const settings = { ...TRUNCATIONS, ...LISTED, 'snapshot.mode': 'always' }
    const statements = `INSERT INTO shop.orders VALUES (5); ALTER TABLE shop.orders RENAME TO away;
      DELETE FROM shop.away WHERE id = 5; ALTER TABLE shop.away RENAME TO orders`
    await using run = await restarted(await started(database, settings), database, statements, settings)
    expect(await take(run, 3)).toBe('c5 t r1')
  })

  it('when it is published and granted, for a user who may only read; the status says what is missing', async () => {
    const user = `reader_${process.pid}`
    const rights = `CREATE ROLE ${user} LOGIN REPLICATION PASSWORD 'secret'; GRANT USAGE ON SCHEMA shop TO ${user};
      GRANT SELECT ON shop.orders TO ${user}; CREATE PUBLICATION dbz_publication FOR TABLE shop.orders`
    await using database = await createDatabase(server, `${ORDERS}; ${COPY}; ${rights}`)
    const { sql } = database
    const login = { 'database.user': user, 'database.password': 'secret', 'publication.autocreate.mode': 'disabled' }
    await using run = await started(database, { ...login, ...LISTED, ...TRUNCATIONS })
    await sql.query(SWAP)
    await expect.poll(() => statusOf(run)).toContain('not in the publication, and not read: shop.orders')
    await sql.query('ALTER PUBLICATION dbz_publication ADD TABLE shop.orders')
    await expect.poll(() => statusOf(run)).toContain('shop.orders cannot be read: permission denied')
    await sql.query(`GRANT SELECT ON shop.orders TO ${user}`)
    expect(await take(run, 3)).toBe('t r2 r3')
    await expect.poll(() => statusOf(run)).toMatch(/^reading changes at [^;]*$/)
  })
})

it.skipIf(!HAS_SERVERS)(
  'without truncations no change is left out, and a warning says that former rows stay',
  async () => {
    await using database = await createDatabase(server, `${ORDERS}; ${COPY}`)
    await using run = await started(database, { 'skipped.operations': 't' })
    await database.sql.query(`${SWAP}; DELETE FROM shop.orders WHERE id = 2`)
    expect(await take(run, 2)).toBe('d2 r3')
    await expect
      .poll(() => statusOf(run))
      .toContain('rows of a former table or partition stay in the topic of shop.orders: skipped.operations contains t')
  },
)

it.skipIf(!HAS_SERVERS)('the topic of a partitioned table follows partitions that come and go with rows', async () => {
  const partition = (id: number): string => `shop.p${id} PARTITION OF shop.orders FOR VALUES IN (${id})`
  const tables = `CREATE SCHEMA shop; CREATE TABLE shop.orders (id integer PRIMARY KEY) PARTITION BY LIST (id);
    CREATE TABLE ${partition(1)}; INSERT INTO shop.orders VALUES (1); ${COPY}`
  await using database = await createDatabase(server, tables)
  const { sql } = database
  await using run = await started(database, { 'publish.via.partition.root': 'true', ...LISTED, ...TRUNCATIONS })
  const known = (): unknown => offsetField(run, 'table_ids')
  const before = known()
  await sql.query(`CREATE TABLE ${partition(4)}; INSERT INTO shop.orders VALUES (4)`)
  expect(await take(run, 1)).toBe('c4')
  await expect.poll(() => run.commit().then(known)).not.toBe(before)
  await sql.query('INSERT INTO shop.orders VALUES (4) ON CONFLICT (id) DO UPDATE SET id = 4')
  expect(await take(run, 1)).toBe('u4')
  await sql.query('ALTER TABLE shop.orders ATTACH PARTITION shop.copy FOR VALUES IN (2, 3)')
  expect(await take(run, 5)).toBe('t r1 r2 r3 r4')
  await sql.query('ALTER TABLE shop.orders DETACH PARTITION shop.p1')
  expect(await take(run, 4)).toBe('t r2 r3 r4')
  await sql.query(`ALTER TABLE shop.orders DETACH PARTITION shop.copy; DELETE FROM shop.copy WHERE id = 2;
    ALTER TABLE shop.orders ATTACH PARTITION shop.copy FOR VALUES IN (2, 3)`)
  expect(await take(run, 3)).toBe('t r3 r4')
})

describe.skipIf(!HAS_SERVERS)('a topic that has missed deletions', () => {
  const STAY = 'deleted rows may stay in the topic of shop.orders:'
  const GAP = `INSERT INTO shop.orders VALUES (2), (3); DELETE FROM shop.orders WHERE id = 1;
    SELECT pg_drop_replication_slot(current_database())`

  async function afterGap(database: Database, settings: Settings): Promise<SourceRun> {
    const run = await started(database, settings)
    await run.stop()
    const active = 'SELECT FROM pg_replication_slots WHERE slot_name = current_database() AND active'
    await expect.poll(async () => (await database.sql.query(active)).rowCount).toBe(0)
    for (const statement of GAP.split(';')) await database.sql.query(statement)
    return database.read(settings, { offsets: run.offsets })
  }

  it('with its slot gets a truncation before the rows', async () => {
    await using database = await createDatabase(server, ORDERS)
    await using run = await afterGap(database, TRUNCATIONS)
    expect(await take(run, 2)).toBe('t r2')
    await database.sql.query('INSERT INTO shop.orders VALUES (4)')
    expect(await take(run, 2)).toBe('r3 c4')
  })

  it('with its slot is named in the status if it gets no truncations', async () => {
    await using database = await createDatabase(server, ORDERS)
    await using run = await afterGap(database, { 'skipped.operations': 't' })
    expect(await take(run, 2)).toBe('r2 r3')
    await expect.poll(() => statusOf(run)).toContain(STAY)
  })

  /**
   * Simulates a cluster restore to the point after `rows` snapshot rows, and returns the offsets at that point. The
   * slot is left further ahead, past a delete of the first row.
   */
  async function restoredOffsets(database: Database, rows: number): Promise<SourceRun['offsets']> {
    await using run = await database.read(TRUNCATIONS)
    const { sourcePartition, sourceOffset } = (await run.take(2))[rows - 1] as SourceRecord
    await database.sql.query('DELETE FROM shop.orders WHERE id = 1; INSERT INTO shop.orders VALUES (3)')
    await database.sql.query('INSERT INTO shop.orders VALUES (4)')
    expect(await take(run, 3)).toBe('d1 c3 c4')
    await run.commit()
    const end = Number(offsetField(run, 'lsn_commit'))
    await commitUntil(run, async () => parseLsn((await database.confirmed()) ?? '') >= end)
    return [{ sourcePartition, sourceOffset }]
  }

  it('in a restore of the cluster gets a snapshot, unless snapshot.mode forbids that', async () => {
    await using database = await createDatabase(server, `${ORDERS}, (2)`)
    const offsets = await restoredOffsets(database, 2)
    const refused = await database.read({ 'snapshot.mode': 'initial' }, { offsets })
    await expect(refused.take(1)).rejects.toThrow(/Changes are missing.*restore.*snapshot\.mode=when_needed/)
    await refused.stop().catch(() => undefined)
    await using run = await database.read(TRUNCATIONS, { offsets })
    expect(await take(run, 4)).toBe('t r2 r3 r4')
  })

  it('in a restore to the middle of its snapshot gets a truncation before the rows', async () => {
    await using database = await createDatabase(server, `${ORDERS}, (2)`)
    await using run = await database.read(TRUNCATIONS, { offsets: await restoredOffsets(database, 1) })
    expect(await take(run, 4)).toBe('t r2 r3 r4')
  })

  it('while its table had no key is named in the status if it gets no truncations', async () => {
    await using database = await createDatabase(server, `${ORDERS}, (2)`)
    const { sql } = database
    await using run = await started(database, { 'skipped.operations': 't' })
    await sql.query('ALTER TABLE shop.orders DROP CONSTRAINT orders_pkey')
    await expect.poll(() => sql.query('DELETE FROM shop.orders WHERE id = 1').then(Boolean, String)).toBe(true)
    await sql.query('ALTER TABLE shop.orders ADD PRIMARY KEY (id)')
    expect(await take(run, 1)).toBe('r2')
    await expect.poll(() => statusOf(run)).toContain(STAY)
  })
})

it.skipIf(!HAS_SERVERS)('table and catalog maintenance causes no table to be reread', async () => {
  const tables = `CREATE SCHEMA shop; CREATE TABLE shop.orders (id integer PRIMARY KEY) PARTITION BY LIST (id);
    ${COPY}; ALTER TABLE shop.orders ATTACH PARTITION shop.copy FOR VALUES IN (2, 3, 4)`
  await using database = await createDatabase(server, tables)
  const settings = { 'publish.via.partition.root': 'true', ...LISTED, ...TRUNCATIONS }
  const statements = `VACUUM (FULL, FREEZE) shop.orders, pg_inherits, pg_type, pg_namespace, pg_attribute; ANALYZE shop.orders;
    REINDEX TABLE CONCURRENTLY shop.copy; CLUSTER shop.copy USING copy_pkey;
    CREATE TABLE shop.next (LIKE shop.orders); ALTER TABLE shop.orders ATTACH PARTITION shop.next FOR VALUES IN (5)`
  const first = await started(database, settings)
  const before = offsetField(first, 'table_ids')
  await using run = await restarted(first, database, statements, settings)
  await expect.poll(() => run.commit().then(() => offsetField(run, 'table_ids') ?? before)).not.toBe(before)
  await database.sql.query('INSERT INTO shop.orders VALUES (4), (5)')
  expect(await take(run, 2)).toBe('c4 c5')
})
