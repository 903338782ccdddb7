import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import type { Client } from 'pg'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { changeOf, idsOf } from '../../cdc/test/records.ts'
import { connectTo, createDatabase, startServer, streaming } from './databases.ts'

async function isBefore(sql: Client, major: number): Promise<boolean> {
  const text = "SELECT WHERE current_setting('server_version_num')::integer < $1"
  return (await sql.query(text, [major * 10_000])).rowCount === 1
}

const FOLDED = 'folded text GENERATED ALWAYS AS (lower(mail))'

describe.skipIf(!HAS_SERVERS)('the source database', () => {
  let server: TestServer
  beforeAll(async () => {
    server = await startServer('postgres')
  })
  afterAll(() => server[Symbol.asyncDispose]())

  it.for([
    `CREATE TABLE t (id integer PRIMARY KEY, mail text, ${FOLDED} STORED); ALTER TABLE t REPLICA IDENTITY FULL`,
    `CREATE TABLE t (id integer, mail text, ${FOLDED} STORED, PRIMARY KEY (id, folded))`,
  ])('accepts updates and deletes after %s', async (table) => {
    await using database = await createDatabase(server, `${table}; INSERT INTO t VALUES (1, 'A')`)
    await using run = await database.read()
    await run.take(1)
    await database.sql.query("UPDATE t SET mail = 'a'; DELETE FROM t")
    expect((await run.take(2)).map((record) => changeOf(record)[0])).toEqual(['u', 'd'])
  })

  it('accepts updates of a table whose replica identity has a virtual column', async ({ skip }) => {
    await using database = await createDatabase(server, 'CREATE TABLE t (id integer PRIMARY KEY, mail text)')
    skip(await isBefore(database.sql, 18), 'virtual columns need PostgreSQL 18')
    await database.sql.query(`ALTER TABLE t ADD ${FOLDED} VIRTUAL, REPLICA IDENTITY FULL; INSERT INTO t VALUES (1)`)
    await using _ = await streaming(await database.read())
    expect((await database.sql.query("UPDATE t SET mail = 'a'")).rowCount).toBe(1)
  })

  it('serves queries while a report keeps the connector from setting a replica identity', async () => {
    await using database = await createDatabase(server, 'CREATE TABLE t (id integer PRIMARY KEY)')
    const report = await connectTo(server, database.sql.database)
    await report.query('BEGIN; SELECT FROM t')
    await using run = await database.read({ 'replica.identity.autoset.values': 'public.t:FULL' })
    await expect.poll(() => run.reports.statuses[0]).toContain('holds a lock that blocks ALTER TABLE')
    await database.sql.query("SET lock_timeout = '10s'; SELECT FROM t")
    await report.end()
    await streaming(run)
    expect((await database.sql.query("SELECT FROM pg_class WHERE relreplident = 'f'")).rowCount).toBe(1)
  })

  it('gets slot.failover for an existing slot', async ({ skip }) => {
    await using database = await createDatabase(server, 'CREATE TABLE t (id integer PRIMARY KEY)')
    skip(await isBefore(database.sql, 17), 'slot.failover needs PostgreSQL 17')
    const first = await streaming(await database.read())
    await first.stop()
    await using _ = await streaming(await database.read({ 'slot.failover': 'true' }, { offsets: first.offsets }))
    expect((await database.sql.query('SELECT failover FROM pg_replication_slots')).rows).toEqual([{ failover: true }])
  })
})

it.skipIf(!HAS_SERVERS).for([{}, { 'publication.autocreate.mode': 'filtered' }])(
  'more tables than one transaction can lock are published with %j',
  async (settings) => {
    await using server = await startServer('postgres')
    const admin = await connectTo(server)
    await admin.query('ALTER SYSTEM SET max_locks_per_transaction = 10')
    await admin.query('ALTER SYSTEM SET max_connections = 20')
    await admin.end()
    await server.kill()
    await server.start()
    const database = await createDatabase(
      server,
      "DO $$ BEGIN FOR n IN 1..3000 LOOP EXECUTE format('CREATE TABLE t%s (id integer)', n); COMMIT; END LOOP; END $$",
    )
    await using _ = await streaming(await database.read({ ...settings, 'snapshot.mode': 'no_data' }))
    expect((await database.sql.query('SELECT FROM pg_publication_rel')).rowCount).toBe(3_000)
    await database.sql.end()
  },
)

it.skipIf(!HAS_SERVERS)('streaming resumes after the promotion of its standby', async ({ skip }) => {
  await using server = await startServer('postgres')
  await using database = await createDatabase(server, 'CREATE TABLE t (id integer PRIMARY KEY)')
  skip(await isBefore(database.sql, 16), 'streaming from a standby needs PostgreSQL 16')
  const settings = { 'snapshot.mode': 'initial' }
  const first = await streaming(await database.read(settings))
  await first.stop()
  await database.sql.query("COPY (SELECT) TO PROGRAM 'cat >standby.signal'")
  await server.kill()
  await server.start()

  const second = await streaming(await database.read(settings, { offsets: first.offsets }))
  const sql = await connectTo(server, database.sql.database)
  await sql.query('SELECT pg_promote()')
  await sql.query('INSERT INTO t VALUES (1)')
  expect(idsOf(await second.take(1))).toEqual([1])
  await second.commit()
  await second.stop()

  await sql.query('INSERT INTO t VALUES (2)')
  await sql.end()
  await using third = await database.read(settings, { offsets: second.offsets })
  expect(idsOf(await third.take(1))).toEqual([2])
})
