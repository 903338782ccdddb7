// Tests incremental snapshots that run while changes are streamed.
import type { SourceRecord, SourceRun } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { changeOf, idsOf } from '../../cdc/test/records.ts'
import { commitUnseen, commitUntil, createDatabase, type Database, startServer } from './databases.ts'

const SIGNALS = 'CREATE TABLE signals (id text PRIMARY KEY, type text, data text)'
const SETTINGS = {
  'snapshot.mode': 'no_data',
  'signal.data.collection': 'public.signals',
  'incremental.snapshot.chunk.size': '10',
}

let server: TestServer
beforeAll(async () => {
  if (HAS_SERVERS) server = await startServer('postgres')
})
afterAll(async () => {
  if (HAS_SERVERS) await server[Symbol.asyncDispose]()
})

async function reading(run: SourceRun): Promise<void> {
  await commitUntil(run, () => run.reports.statuses[0]?.startsWith('reading changes') === true)
}

async function signal({ sql }: Database, type: string, data: object = {}): Promise<void> {
  await sql.query('INSERT INTO signals VALUES (gen_random_uuid(), $1, $2)', [type, JSON.stringify(data)])
}

/** Returns the next records, except those of the signaling table. */
async function take(run: SourceRun, count: number): Promise<readonly SourceRecord[]> {
  const records: SourceRecord[] = []
  while (records.length < count)
    records.push(...(await run.take(1)).filter(({ topic }) => topic !== 't.public.signals'))
  return records
}

it.skipIf(!HAS_SERVERS)('a signal requests the rows that match a condition, in key order', async () => {
  await using database = await createDatabase(
    server,
    `${SIGNALS}; CREATE TABLE pairs (part numeric, name text, day timestamptz, PRIMARY KEY (part, name));
     INSERT INTO pairs SELECT n % 5 + 0.5, E'it''s\\t' || n, now() FROM generate_series(1, 24) AS n;
     CREATE TABLE no_key (place integer, note bytea); ALTER TABLE no_key REPLICA IDENTITY FULL;
     INSERT INTO no_key VALUES (2, 'b'), (1, 'a'); CREATE TABLE empty (id integer PRIMARY KEY)`,
  )
  const warnings: object[] = []
  const log = (level: string, _: string, fields: object): void => void (level === 'warn' && warnings.push(fields))
  await using run = await database.read({ ...SETTINGS, 'table.include.list': 'public.(pairs|no_key|empty)' }, { log })
  await reading(run)
  const condition = { 'data-collection': 'public.pairs', filter: 'part < 3 OR part = 4.5' }
  const tables = ['public.empty', 'public.pairs', 'public.missing']
  await signal(database, 'execute-snapshot', { 'data-collections': tables, 'additional-conditions': [condition] })
  const pairs = await take(run, 19)
  const { rows } = await database.sql.query('SELECT * FROM pairs WHERE part < 3 OR part = 4.5 ORDER BY part, name')
  const keys = rows.map(({ name }: { readonly name: string }) => name)
  expect(pairs.map((record) => changeOf(record)[1]?.['name'])).toEqual(keys)
  expect(pairs[0]?.value.value).toMatchObject({
    op: 'r',
    source: { snapshot: 'incremental', table: 'pairs', txId: null, lsn: null },
    transaction: null,
  })
  expect(warnings).toMatchObject([{ missing: ['public.missing'] }])

  await signal(database, 'execute-snapshot', { 'data-collections': ['public.no_key'] })
  await signal(database, 'execute-snapshot', { 'data-collections': ['public.no_key'], 'surrogate-key': 'place' })
  expect((await take(run, 2)).map(changeOf)).toMatchObject([
    ['r', { place: 1 }],
    ['r', { place: 2 }],
  ])
  expect(warnings.at(-1)).toMatchObject({ reason: expect.stringContaining('has no primary key') })
})

it.skipIf(!HAS_SERVERS)(
  'an incremental snapshot leaves the rows as they are in the database, whatever is changed meanwhile',
  async () => {
    await using database = await createDatabase(
      server,
      `${SIGNALS}; CREATE TABLE items (id bigint PRIMARY KEY, note text);
     INSERT INTO items SELECT n, 'old' FROM generate_series(1, 200) AS n`,
    )
    const { sql } = database
    await using run = await database.read({
      ...SETTINGS,
      'incremental.snapshot.watermarking.strategy': 'insert_delete',
    })
    await reading(run)
    await signal(database, 'execute-snapshot', { 'data-collections': ['public.items'] })
    const changing = (async () => {
      for (let at = 1; at <= 200; at += 7) {
        await sql.query('UPDATE items SET note = $2 WHERE id = $1', [at, `new ${at}`])
        await sql.query('DELETE FROM items WHERE id = $1', [at + 1])
        await sql.query('UPDATE items SET id = id + 1000 WHERE id = $1', [at + 2])
      }
      await signal(database, 'log', { message: 'done' })
    })()
    const state = new Map<unknown, unknown>()
    const read = new Set<unknown>()
    const isDone = async (): Promise<boolean> => {
      const { rows } = await sql.query<{ count: string }>('SELECT count(*) FROM signals')
      return rows[0]?.count === '2' && run.reports.statuses[0]?.includes('rows of') === false
    }
    for (let isLast = false; ; isLast = await isDone()) {
      const records = await run.take(1, isLast ? 2_000 : 30_000).catch(() => [])
      for (const record of records) {
        const [operation, row] = changeOf(record)
        if (record.topic !== 't.public.items') continue
        if (operation === 'r') read.add(row?.['id'])
        if (operation === 'd') state.delete(row?.['id'])
        else if (row !== null) state.set(row['id'], row['note'])
      }
      if (isLast && records.length === 0) break
    }
    await changing
    expect(read.size).toBeGreaterThan(100)
    const { rows } = await sql.query<{ id: string; note: string }>('SELECT id, note FROM items')
    const byId = (one: readonly [unknown, unknown], other: readonly [unknown, unknown]): number =>
      Number(one[0]) - Number(other[0])
    expect([...state].toSorted(byId)).toEqual(rows.map(({ id, note }) => [Number(id), note] as const).toSorted(byId))
  },
)

it.skipIf(!HAS_SERVERS).each(['this run', 'an earlier run'])(
  'an incremental snapshot does not resurrect a row whose delete, written by %s, is not yet visible',
  async (writer) => {
    await using database = await createDatabase(
      server,
      `${SIGNALS}; CREATE TABLE items (id integer PRIMARY KEY); INSERT INTO items VALUES (1), (2)`,
    )
    const settings = {
      ...SETTINGS,
      'database.initial.statements': 'SET synchronous_commit TO local',
      'message.prefix.exclude.list': '.*',
    }
    const logged: string[] = []
    await using first = await database.read(settings)
    await reading(first)
    await using deletion = await commitUnseen(server, database.sql, 'DELETE FROM items WHERE id = 1')
    expect((await take(first, 2)).map(changeOf)).toMatchObject([
      ['d', { id: 1 }],
      ['tombstone', null],
    ])
    await first.commit()
    if (writer !== 'this run') await first.stop()
    const options = { offsets: first.offsets, log: (_: unknown, text: string) => void logged.push(text) }
    await using run = writer === 'this run' ? first : await database.read(settings, options)
    await signal(database, 'execute-snapshot', { 'data-collections': ['public.items'] })
    const rest = take(run, 1)
    const hasTried = async (): Promise<boolean> =>
      logged.some((text) => text.includes('locked')) ||
      Number((await database.sql.query('SELECT FROM signals')).rowCount) > 2
    await expect.poll(hasTried).toBe(true)
    await deletion[Symbol.asyncDispose]()
    expect((await rest).map(changeOf)).toMatchObject([['r', { id: 2 }]])
  },
)

it.skipIf(!HAS_SERVERS)('an incremental snapshot reads the current table and columns for a name', async () => {
  await using database = await createDatabase(
    server,
    `${SIGNALS}; CREATE TABLE items (id integer PRIMARY KEY, a text); INSERT INTO items VALUES (1)`,
  )
  await using run = await database.read({ ...SETTINGS, 'publication.autocreate.mode': 'all_tables' })
  await reading(run)
  const snapshotAfter = async (statements: string): Promise<unknown> => {
    await database.sql.query(statements)
    await signal(database, 'execute-snapshot', { 'data-collections': ['public.items'] })
    for (;;) {
      const record = (await take(run, 1))[0] as SourceRecord
      if ((record.value.value as { source: { snapshot: string } }).source.snapshot === 'incremental')
        return changeOf(record)[1]
    }
  }
  expect(await snapshotAfter('')).toEqual({ id: 1, a: null })
  expect(await snapshotAfter('ALTER TABLE items ADD b integer DEFAULT 2')).toEqual({ id: 1, a: null, b: 2 })
  const again = 'DROP TABLE items; CREATE TABLE items (id integer PRIMARY KEY, c text); INSERT INTO items VALUES (3)'
  expect(await snapshotAfter(again)).toEqual({ id: 3, c: null })
})

it.skipIf(!HAS_SERVERS)(
  'an incremental snapshot goes on after the last row when the connector starts again',
  async () => {
    await using database = await createDatabase(
      server,
      `${SIGNALS}; CREATE TABLE items (id integer PRIMARY KEY); INSERT INTO items SELECT n FROM generate_series(1, 55) AS n`,
    )
    const ids: unknown[] = []
    let offsets: SourceRun['offsets'] = []
    for (const count of [3, 20, 1, 31]) {
      const run = await database.read(SETTINGS, { offsets })
      await reading(run)
      if (ids.length === 0) await signal(database, 'execute-snapshot', { 'data-collections': ['public.items'] })
      ids.push(...idsOf(await take(run, count)))
      await run.commit()
      await run.stop()
      offsets = run.offsets
    }
    expect(ids).toEqual(Array.from({ length: 55 }, (_, at) => at + 1))
  },
)

it.skipIf(!HAS_SERVERS)(
  'a signal is handled if it is created together with its table while the connector runs',
  async () => {
    const tables = 'CREATE TABLE orders (id integer PRIMARY KEY); INSERT INTO orders VALUES (1), (2)'
    await using database = await createDatabase(server, tables)
    await using run = await database.read(SETTINGS)
    await reading(run)
    await database.sql.query(SIGNALS)
    await signal(database, 'execute-snapshot', { 'data-collections': ['public.orders'] })
    expect((await take(run, 2)).map(changeOf)).toEqual([
      ['r', { id: 1 }],
      ['r', { id: 2 }],
    ])
    await signal(database, 'execute-snapshot', { 'data-collections': ['public.orders'] })
    expect(idsOf(await take(run, 2))).toEqual([1, 2])
  },
)

it.skipIf(!HAS_SERVERS)(
  'a signal created together with its table is handled after a restart without offsets',
  async () => {
    const tables = 'CREATE TABLE orders (id integer PRIMARY KEY); INSERT INTO orders VALUES (1)'
    await using database = await createDatabase(server, tables)
    const first = await database.read(SETTINGS)
    await reading(first)
    await database.sql.query(SIGNALS)
    await signal(database, 'execute-snapshot', { 'data-collections': ['public.orders'] })
    const published = "SELECT FROM pg_publication_tables WHERE tablename = 'signals'"
    await expect.poll(async () => (await database.sql.query(published)).rowCount).toBe(1)
    await first.stop()
    await using second = await database.read(SETTINGS)
    expect((await take(second, 1)).map(changeOf)).toEqual([['r', { id: 1 }]])
  },
)

it.skipIf(!HAS_SERVERS)(
  'a connector that gains a signaling table handles the signals since its last change',
  async () => {
    const tables = 'CREATE TABLE orders (id integer PRIMARY KEY); INSERT INTO orders VALUES (1), (2)'
    await using database = await createDatabase(server, `${tables}; ${SIGNALS}`)
    const order = (id: number): Promise<void> => {
      const condition = { 'data-collection': 'public.orders', filter: `id = ${id}` }
      return signal(database, 'execute-snapshot', {
        'data-collections': ['public.orders'],
        'additional-conditions': [condition],
      })
    }
    await order(1)
    const only = { 'table.include.list': 'public.orders' }
    const first = await database.read({ ...only, 'snapshot.mode': 'no_data' })
    await reading(first)
    await database.sql.query('INSERT INTO orders VALUES (3)')
    expect(idsOf(await first.take(1))).toEqual([3])
    await first.commit()
    await first.stop()
    await order(2)
    await using second = await database.read({ ...SETTINGS, ...only }, { offsets: first.offsets })
    expect((await take(second, 1)).map(changeOf)).toEqual([['r', { id: 2 }]])
  },
)

it.skipIf(!HAS_SERVERS)('signals pause, resume and stop an incremental snapshot', async () => {
  await using database = await createDatabase(
    server,
    `${SIGNALS}; CREATE TABLE marks (id integer PRIMARY KEY); CREATE TABLE items (id integer PRIMARY KEY);
     INSERT INTO items SELECT n FROM generate_series(1, 5000) AS n; CREATE TABLE others (id integer PRIMARY KEY);
     INSERT INTO others VALUES (1)`,
  )
  await using run = await database.read(SETTINGS)
  await reading(run)
  /** Inserts a marker row, and returns how many snapshot rows arrive before it. */
  const countTo = async (mark: number): Promise<number> => {
    await database.sql.query('INSERT INTO marks VALUES ($1)', [mark])
    for (let count = 0; ; count++) if ((await take(run, 1))[0]?.topic === 't.public.marks') return count
  }
  await signal(database, 'execute-snapshot', { 'data-collections': ['public.(items|others)'] })
  await signal(database, 'pause-snapshot')
  const early = (await countTo(1)) + (await countTo(2))
  expect(await countTo(3)).toBe(0)
  await signal(database, 'resume-snapshot')
  await signal(database, 'stop-snapshot', { 'data-collections': ['public.items'] })
  let rows = early
  while ((await take(run, 1))[0]?.topic === 't.public.items') rows++
  expect(rows).toBeLessThan(5000)
  expect(await countTo(4)).toBe(0)
})

it.skipIf(!HAS_SERVERS)('an incremental snapshot has the large values of rows that are updated meanwhile', async () => {
  await using database = await createDatabase(
    server,
    `${SIGNALS}; CREATE TABLE items (id integer PRIMARY KEY, views integer, body text);
     ALTER TABLE items ALTER body SET STORAGE EXTERNAL;
     INSERT INTO items SELECT n, 0, repeat('x', 9000) FROM generate_series(1, 4) AS n;
     CREATE FUNCTION meanwhile() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
       UPDATE public.items SET views = 1 WHERE id < 4; UPDATE public.items SET body = 'short' WHERE id = 2;
       DELETE FROM public.items WHERE id = 3; RETURN NEW; END $$;
     CREATE TRIGGER meanwhile BEFORE INSERT ON signals FOR EACH ROW WHEN (NEW.type = 'snapshot-window-close')
       EXECUTE FUNCTION meanwhile()`,
  )
  await using run = await database.read(SETTINGS)
  await reading(run)
  await signal(database, 'execute-snapshot', { 'data-collections': ['public.items'] })
  const read: unknown[][] = []
  while (read.at(-1)?.[0] !== 4)
    for (const [operation, row] of (await take(run, 1)).map(changeOf))
      if (operation === 'r') read.push([row?.['id'], row?.['views'], String(row?.['body']).length])
  expect(read).toEqual([
    [1, 1, 9000],
    [4, 0, 9000],
  ])
})

it.skipIf(!HAS_SERVERS).each([
  ['was created again', `DROP TABLE signals; ${SIGNALS}`, ''],
  ['had no key', 'ALTER TABLE signals DROP CONSTRAINT signals_pkey', 'ALTER TABLE signals ADD PRIMARY KEY (id)'],
])('an incremental snapshot warns and goes on if the signaling table %s', async (_, damage, repair) => {
  const tables = 'CREATE TABLE orders (id integer PRIMARY KEY); INSERT INTO orders VALUES (1), (2)'
  await using database = await createDatabase(server, `${SIGNALS}; ${tables}`)
  const { sql, read } = database
  const settings = { ...SETTINGS, 'incremental.snapshot.watermarking.strategy': 'insert_delete' }
  await using first = await read(settings)
  await reading(first)
  await first.stop()
  await signal(database, 'execute-snapshot', { 'data-collections': ['public.orders'] })

  await sql.query(damage)
  if (repair !== '')
    await sql.query(
      'ALTER PUBLICATION dbz_publication DROP TABLE signals; ALTER PUBLICATION dbz_publication_inserts ADD TABLE signals',
    )
  // An open write transaction prevents the connector from publishing the new table.
  else await sql.query('BEGIN; LOCK TABLE signals IN ROW EXCLUSIVE MODE')
  const warnings: string[] = []
  const log = (level: string, text: string): void => void (level === 'warn' && warnings.push(text))
  await using run = await read(settings, { offsets: first.offsets, log })
  await expect.poll(() => warnings.join()).toContain('watermarks')
  await sql.query(repair || 'COMMIT')
  expect(idsOf(await take(run, 2))).toEqual([1, 2])
})

it.skipIf(!HAS_SERVERS)('a signal requests the currently published columns and rows', async () => {
  await using database = await createDatabase(
    server,
    `${SIGNALS}; CREATE TABLE orders (id integer PRIMARY KEY, note text); INSERT INTO orders VALUES (1, 'a'), (2, 'b');
     CREATE PUBLICATION dbz_publication FOR TABLE signals, orders (id) WHERE (id = 1)`,
  )
  await using run = await database.read(SETTINGS)
  await reading(run)
  const rows = async (): Promise<readonly unknown[]> => {
    await signal(database, 'execute-snapshot', { 'data-collections': ['public.orders'] })
    return (await take(run, 1)).map((record) => changeOf(record)[1])
  }
  expect(await rows()).toEqual([{ id: 1 }])
  await database.sql.query('ALTER PUBLICATION dbz_publication SET TABLE signals, orders (id, note) WHERE (id = 2)')
  expect(await rows()).toEqual([{ id: 2, note: 'b' }])
})

it.skipIf(!HAS_SERVERS)('errors.tolerance skips and counts only the rows that cannot be converted', async () => {
  // Only the first and last rows can be converted, so the whole second chunk is skipped.
  await using database = await createDatabase(
    server,
    `${SIGNALS}; CREATE TABLE items (id integer PRIMARY KEY, amount numeric(10, 2));
     INSERT INTO items SELECT n, CASE WHEN n IN (1, 21) THEN 1.0 ELSE 'NaN' END FROM generate_series(1, 21) AS n`,
  )
  await using run = await database.read({ ...SETTINGS, 'errors.tolerance': 'all' })
  await reading(run)
  await signal(database, 'execute-snapshot', { 'data-collections': ['public.items'] })
  expect((await take(run, 2)).map((record) => changeOf(record)[1]?.['id'])).toEqual([1, 21])
  expect(run.rejected).toHaveLength(19)
})

it.skipIf(!HAS_SERVERS)('a row that cannot be converted fails the task, which resumes once it is fixed', async () => {
  await using database = await createDatabase(
    server,
    `${SIGNALS}; CREATE TABLE items (id integer PRIMARY KEY, amount numeric(10, 2));
     INSERT INTO items VALUES (1, 1), (2, 'NaN'), (3, 3)`,
  )
  const first = await database.read(SETTINGS)
  await reading(first)
  await signal(database, 'execute-snapshot', { 'data-collections': ['public.items'] })
  await expect(take(first, 1)).rejects.toThrow('NaN does not fit')
  await first.commit()
  await expect(first.stop()).rejects.toThrow('NaN does not fit')
  await database.sql.query('UPDATE items SET amount = 2 WHERE id = 2')
  await using run = await database.read(SETTINGS, { offsets: first.offsets })
  expect(idsOf(await take(run, 4))).toEqual([2, 1, 2, 3])
})
