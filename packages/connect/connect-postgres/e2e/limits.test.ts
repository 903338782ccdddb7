import { setTimeout as sleep } from 'node:timers/promises'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { idsOf } from '../../cdc/test/records.ts'
import { createDatabase, startServer } from './databases.ts'

let server: TestServer
beforeAll(async () => {
  if (HAS_SERVERS) server = await startServer('postgres')
})
afterAll(async () => {
  if (HAS_SERVERS) await server[Symbol.asyncDispose]()
})

/** The timeout settings that exist in PostgreSQL 15. */
const LIMITS = ['statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout', 'idle_session_timeout']

it.skipIf(!HAS_SERVERS)("a snapshot can outlast the database's default timeouts", async () => {
  await using database = await createDatabase(
    server,
    `CREATE TABLE first (id integer PRIMARY KEY); INSERT INTO first SELECT generate_series(1, 5);
     CREATE TABLE second (id integer PRIMARY KEY); INSERT INTO second VALUES (6)`,
  )
  const { sql, read } = database
  const name = database.properties['database.dbname']
  for (const limit of LIMITS) await sql.query(`ALTER DATABASE ${name} SET ${limit} = 300`)
  await using run = await read({
    'table.include.list': 'public.first,public.second',
    'snapshot.select.statement.overrides': 'public.first',
    'snapshot.select.statement.overrides.public.first': 'SELECT * FROM first WHERE pg_sleep(0.2) IS NOT NULL',
  })
  // Make the snapshot wait for a lock, as if an application were altering the second table.
  const program = sql.query('BEGIN; LOCK TABLE second IN ACCESS EXCLUSIVE MODE; SELECT pg_sleep(2); COMMIT')
  expect(idsOf(await run.take(6))).toEqual([1, 2, 3, 4, 5, 6])
  await program
  await sleep(1_000)
  await sql.query('INSERT INTO second VALUES (7)')
  expect(idsOf(await run.take(1))).toEqual([7])
})

it.skipIf(!HAS_SERVERS)('column defaults do not depend on how the database quotes expressions', async () => {
  await using database = await createDatabase(
    server,
    String.raw`CREATE TABLE items (id serial PRIMARY KEY, kind text DEFAULT 'App\User'); INSERT INTO items DEFAULT VALUES`,
  )
  const { sql, read } = database
  for (const setting of ['standard_conforming_strings = off', 'quote_all_identifiers = on'])
    await sql.query(`ALTER DATABASE ${database.properties['database.dbname']} SET ${setting}`)
  await using run = await read()
  const [record] = await run.take(1)
  const fields = record?.value.schema?.fields?.find(({ name }) => name === 'after')?.schema.fields
  expect(fields?.map(({ schema }) => schema.default)).toEqual([0, 'App\\User'])
})
