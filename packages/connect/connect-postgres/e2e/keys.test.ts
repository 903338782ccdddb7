// Tests the keys of changes that are read after their table was dropped, copied or given a new key.
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { commitUntil, createDatabase, offsetField, startServer, streaming } from './databases.ts'

let server: TestServer
beforeAll(async () => {
  if (HAS_SERVERS) server = await startServer('postgres')
})
afterAll(async () => {
  if (HAS_SERVERS) await server[Symbol.asyncDispose]()
})

const NEW_KEY = 'ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (number)'
const COPY = `CREATE TABLE next (LIKE t INCLUDING ALL); DROP TABLE t; ALTER TABLE next RENAME TO t`

describe.skipIf(!HAS_SERVERS)('a deletion keeps its key although the table has changed since', () => {
  it.each([
    ['FULL', 'DELETE FROM t; DROP TABLE t'],
    ['FULL', `DELETE FROM t; ${NEW_KEY}`],
    ['FULL', `BEGIN; DELETE FROM t; ${NEW_KEY}; COMMIT`],
    ['FULL', `DELETE FROM t; ${COPY}`],
    ['FULL', 'DELETE FROM t; ALTER TABLE t DROP CONSTRAINT t_pkey'],
    ['FULL', 'DELETE FROM t; ALTER TABLE t RENAME id TO code'],
    ['DEFAULT', 'DELETE FROM t; DROP TABLE t'],
    ['DEFAULT', `DELETE FROM t; ${NEW_KEY}`],
  ])('with REPLICA IDENTITY %s: %s', async (identity, statements) => {
    await using database = await createDatabase(
      server,
      `CREATE TABLE t (id integer PRIMARY KEY, number integer NOT NULL); ALTER TABLE t REPLICA IDENTITY ${identity}; INSERT INTO t VALUES (1, 7)`,
    )
    const { sql, read } = database
    const first = await read()
    await first.take(1)
    await first.commit()
    await first.stop()
    for (const statement of statements.split(';')) await sql.query(statement)
    await using second = await read({}, { offsets: first.offsets })
    const [deletion] = await second.take(1)
    expect(deletion?.key?.value).toEqual({ id: 1 })
  })
})

it.skipIf(!HAS_SERVERS)('changes have the new key from the moment that it is there', async () => {
  const tables = `CREATE TABLE t (id integer PRIMARY KEY, number integer NOT NULL); ALTER TABLE t REPLICA IDENTITY FULL;
    CREATE TABLE gone (id integer PRIMARY KEY); ALTER TABLE gone REPLICA IDENTITY FULL`
  await using database = await createDatabase(server, tables)
  const { sql, read } = database
  const first = await read()
  await commitUntil(first, () => first.reports.statuses.at(-1)?.startsWith('reading changes') === true)
  await first.stop()
  expect(Object.keys(JSON.parse(String(offsetField(first, 'table_keys'))) as object)).toHaveLength(2)
  for (const statement of `INSERT INTO t VALUES (1, 7); ${NEW_KEY}; INSERT INTO t VALUES (1, 8);
    BEGIN; INSERT INTO t VALUES (2, 9); ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, number);
    INSERT INTO t VALUES (2, 10); COMMIT; DROP TABLE gone`.split(';'))
    await sql.query(statement)
  await using second = await read({}, { offsets: first.offsets })
  const keys = (await second.take(4)).map(({ key }) => key?.value)
  expect([keys[0], keys[3]]).toEqual([{ id: 1 }, { id: 2, number: 10 }])
  const remembered = (): unknown => Object.values(JSON.parse(String(offsetField(second, 'table_keys'))) as object)
  await commitUntil(second, () => JSON.stringify(remembered()) === '[["id","number"]]')
  expect(remembered()).toEqual([['id', 'number']])
})

it.skipIf(!HAS_SERVERS)('a key is not used if its generated column is not published', async () => {
  await using database = await createDatabase(
    server,
    `CREATE TABLE t (shop integer, mail text, folded text GENERATED ALWAYS AS (lower(mail)) STORED, PRIMARY KEY (shop, folded));
     INSERT INTO t VALUES (1, 'A')`,
  )
  await using run = await database.read()
  const rows = await run.take(1)
  await database.sql.query("INSERT INTO t VALUES (1, 'B')")
  expect([...rows, ...(await run.take(1))].map(({ key }) => key?.value)).toEqual([null, null])
})

it.skipIf(!HAS_SERVERS)('new tables are read in the order of table.include.list', async () => {
  await using database = await createDatabase(
    server,
    'CREATE TABLE t (id integer PRIMARY KEY); INSERT INTO t VALUES (0)',
  )
  await using run = await database.read({ 'table.include.list': 'public.t,public.folders,public.files' })
  await run.take(1)
  await database.sql.query(
    `CREATE TABLE folders (id integer PRIMARY KEY); INSERT INTO folders VALUES (1);
     CREATE TABLE files (id integer PRIMARY KEY, folder integer); INSERT INTO files VALUES (2, 1)`,
  )
  expect((await run.take(2)).map(({ key }) => key?.value)).toEqual([{ id: 1 }, { id: 2 }])
})

it.skipIf(!HAS_SERVERS)('a running task removes the key of a dropped table from its offsets', async () => {
  const table = 'CREATE TABLE gone (id integer PRIMARY KEY); ALTER TABLE gone REPLICA IDENTITY FULL'
  await using database = await createDatabase(server, table)
  await using run = await streaming(await database.read())
  expect(offsetField(run, 'table_keys')).toContain('id')
  await database.sql.query('DROP TABLE gone')
  const endMs = performance.now() + 20_000
  await commitUntil(run, () => offsetField(run, 'table_keys') === undefined || performance.now() > endMs)
  expect(offsetField(run, 'table_keys')).toBeUndefined()
})
