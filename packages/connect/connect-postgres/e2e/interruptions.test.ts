// Drops connections and restarts tasks at awkward moments. The connector must recover by itself, without duplicates.
import type { SourceRecord, SourceRun } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { Client } from 'pg'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { idsOf } from '../../cdc/test/records.ts'
import { CopyReader } from '../src/server/copy-reader.ts'
import { PostgresTask } from '../src/task.ts'
import { commitUntil, connectTo, createDatabase, type Database, startServer } from './databases.ts'

const TABLE = 'CREATE TABLE items (id integer PRIMARY KEY, note text)'

let server: TestServer
beforeAll(async () => {
  if (HAS_SERVERS) server = await startServer('postgres')
})
afterAll(async () => {
  if (HAS_SERVERS) await server[Symbol.asyncDispose]()
})

async function reading({ read }: Database, settings: Readonly<Record<string, string>>): Promise<SourceRun> {
  const run = await read({ 'snapshot.mode': 'no_data', ...settings })
  await commitUntil(run, () => run.reports.statuses.at(-1)?.startsWith('reading changes') === true)
  return run
}

it.skipIf(!HAS_SERVERS)('a connection that is lost in a large transaction repeats no deletion', async () => {
  const count = 4_000
  await using database = await createDatabase(
    server,
    `${TABLE}; ALTER TABLE items REPLICA IDENTITY FULL;
     INSERT INTO items SELECT n, repeat('x', 5000) FROM generate_series(1, ${count}) AS n`,
  )
  const { sql } = database
  await using run = await reading(database, {})
  await sql.query('DELETE FROM items')
  const first = await run.take(1)
  await sql.query(
    'SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots WHERE database = current_database()',
  )
  const records = [...first, ...(await run.take(2 * count - 1))]
  expect(records.filter(({ value }) => value.value !== null).length).toBe(count)
  expect(records.at(-1)).toMatchObject({ key: { value: { id: count } }, value: { value: null } })
})

it.skipIf(!HAS_SERVERS)('no poll ends with a record that would be redelivered after its offset', async () => {
  const poll = vi.spyOn(PostgresTask.prototype, 'poll')
  onTestFinished(() => poll.mockRestore())
  await using database = await createDatabase(server, TABLE)
  await using run = await reading(database, { 'provide.transaction.metadata': 'true' })
  // Make each row exceed the batch size, so that `poll` may return after any change.
  await database.sql.query("INSERT INTO items SELECT n, repeat('x', 1000000) FROM generate_series(1, 3) AS n")
  await database.sql.query("UPDATE items SET id = -id, note = repeat('y', 1000000)")
  await run.take(2 + 3 + 2 + 3 * 3)
  const ends = poll.mock.settledResults
    .flatMap(({ type, value }) => (type === 'fulfilled' ? value.filter((item) => 'topic' in item).slice(-1) : []))
    .map(({ value }: SourceRecord) => value.value as { op?: string; status?: string } | null)
    .map((value) => value?.op ?? value?.status ?? 'tombstone')
  expect(new Set(ends)).toEqual(new Set(['c', 'END']))
})

it.skipIf(!HAS_SERVERS).each([
  ['its slot', 'initial', false],
  ['its slot', 'no_data', false],
  ['the slot of another snapshot', 'always', true],
])('a task recovers if it is restarted while %s waits for a transaction, with %s', async (_, mode, hasSlot) => {
  await using database = await createDatabase(server, `${TABLE}; CREATE PUBLICATION dbz_publication FOR ALL TABLES`)
  const { sql, read } = database
  const settings = { 'snapshot.mode': mode }
  if (hasSlot) await (await reading(database, settings)).stop()
  const long = await connectTo(server, sql.database)
  await long.query('BEGIN; SELECT txid_current()')
  const waiting = async (): Promise<SourceRun> => {
    const run = await read(settings)
    // This rejects if the task has failed.
    await commitUntil(run, () => /waiting for the (transaction|slot)/.test(run.reports.statuses.at(-1) ?? ''))
    return run
  }
  for (let restart = 0; restart < 2; restart++) await (await waiting()).stop()
  await using run = await waiting()
  await long.end()
  await commitUntil(run, () => run.reports.statuses.at(-1)?.startsWith('reading changes') === true)
  await sql.query('INSERT INTO items VALUES (1)')
  expect(idsOf(await run.take(1))).toEqual([1])
})

it.skipIf(!HAS_SERVERS)('a snapshot restarts after PostgreSQL aborts it in a deadlock', async () => {
  await using database = await createDatabase(
    server,
    `${TABLE} PARTITION BY LIST (id); CREATE TABLE part PARTITION OF items DEFAULT; INSERT INTO items VALUES (1);
     CREATE TABLE a AS SELECT n AS id, repeat('x', 1000) FROM generate_series(1, 3000) AS n`,
  )
  const { sql } = database
  const migration = await connectTo(server, sql.database)
  await using run = await database.read({ 'publish.via.partition.root': 'true' })
  await run.take(1)
  // PostgreSQL aborts the session that detects a deadlock. Give the migration a long `deadlock_timeout`, so that the
  // connector's session is the one aborted, except on a very busy machine.
  await migration.query("SET deadlock_timeout = '10s'; BEGIN; LOCK TABLE part")
  const isWaiting = "SELECT FROM pg_locks WHERE relation = 'part'::regclass AND NOT granted"
  const taking = (async () => {
    for (;;) for (const record of await run.take(1)) if (record.topic === 't.public.items') return record
  })()
  taking.catch(() => undefined)
  await expect.poll(async () => (await sql.query(isWaiting)).rowCount).toBe(1)
  await migration.query('LOCK TABLE items; COMMIT').catch(() => undefined)
  await migration.end()
  expect(idsOf([await taking])).toEqual([1])
})

it.skipIf(!HAS_SERVERS).each([
  ['is swapped with another', 'ALTER SCHEMA one RENAME TO away; ALTER SCHEMA two RENAME TO one', 'one'],
  ['is renamed', 'ALTER SCHEMA one RENAME TO away', 'two'],
])('a snapshot begins again if the schema of a locked table %s', async (_, statements, schema) => {
  await using database = await createDatabase(
    server,
    `CREATE SCHEMA one CREATE TABLE items (id integer PRIMARY KEY); INSERT INTO one.items VALUES (1);
     CREATE SCHEMA two CREATE TABLE items (id integer PRIMARY KEY); INSERT INTO two.items VALUES (2)`,
  )
  const submit = vi.spyOn(CopyReader.prototype, 'submit').mockImplementationOnce(function (this: CopyReader, ...args) {
    void database.sql.query(statements).then(() => this.submit(...args))
  })
  onTestFinished(() => submit.mockRestore())
  await using run = await database.read()
  expect(await run.take(2)).toMatchObject([
    { topic: 't.away.items', key: { value: { id: 1 } } },
    { topic: `t.${schema}.items`, key: { value: { id: 2 } } },
  ])
})

it.skipIf(!HAS_SERVERS)('a task that stops while it opens a new table leaves no lock behind', async () => {
  await using database = await createDatabase(server, TABLE)
  const { sql } = database
  await using run = await reading(database, {})
  const stopped = Promise.withResolvers<void>()
  const query = Reflect.get(Client.prototype, 'query') as (...args: unknown[]) => unknown
  const readers = new Set<Client>()
  const spy = vi.spyOn(Client.prototype, 'query').mockImplementation(function (this: Client, ...args: unknown[]) {
    const text = typeof args[0] === 'string' ? args[0] : ((args[0] as { text?: string }).text ?? '')
    if (text.includes('IN ACCESS SHARE MODE')) readers.add(this)
    if (readers.has(this) && text.includes('pg_inherits')) stopped.resolve(run.stop())
    return query.apply(this, args)
  })
  onTestFinished(() => spy.mockRestore())
  await sql.query('CREATE TABLE later (id integer PRIMARY KEY); INSERT INTO later VALUES (1)')
  await stopped.promise
  await expect(sql.query("SET lock_timeout = '30s'; DROP TABLE later")).resolves.toBeDefined()
})
