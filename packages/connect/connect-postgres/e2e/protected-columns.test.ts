import type { SourceRun } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { drain, replay, valueOf } from '../../cdc/test/records.ts'
import { createDatabase, type Database, startServer, streaming } from './databases.ts'

const MASK = { 'column.mask.with.3.chars': 'public.users.email' }
const USERS = `CREATE TABLE users (id integer PRIMARY KEY, contact text, email text, visits integer);
  ALTER TABLE users ALTER contact SET STORAGE EXTERNAL, ALTER email SET STORAGE EXTERNAL;
  INSERT INTO users VALUES (1, repeat('public', 1000), repeat('secret', 1000), 0)`
const alter = (...clauses: readonly string[]): string =>
  clauses.map((clause) => `ALTER TABLE users ${clause};`).join('')
const TAKE_NAME = alter('DROP contact', 'RENAME email TO contact')
const SWAP = alter('RENAME email TO x', 'RENAME contact TO email', 'RENAME x TO contact')
const WRITE = "INSERT INTO users (id, contact) VALUES (2, 'secret');"

/** Resolves with the task's error, or with an empty string once the row with the ID 9 has arrived. */
async function outcome({ topics }: Database, run: SourceRun): Promise<string> {
  try {
    while (!topics.some((record) => valueOf(record)?.after?.['id'] === 9)) await drain(run)
    return ''
  } catch (error) {
    return (error as Error).message
  } finally {
    await run.stop().catch(() => undefined)
  }
}

const leaks = ({ topics }: Database): boolean => JSON.stringify(topics.map(afterOf)).includes('secret')
const afterOf = (record: Database['topics'][number]): unknown => valueOf(record)?.after

describe.skipIf(!HAS_SERVERS)('a masked column', () => {
  let server: TestServer
  beforeAll(async () => {
    server = await startServer('postgres')
  })
  afterAll(() => server[Symbol.asyncDispose]())

  /** Runs statements while the connector is stopped, and starts it again. */
  async function after(database: Database, statements: string): Promise<SourceRun> {
    const first = await streaming(await database.read(MASK))
    await first.stop()
    await database.sql.query(statements)
    return database.read(MASK, { offsets: first.offsets })
  }

  it.each([
    ['takes the name of a dropped column', TAKE_NAME + WRITE, 'users'],
    ['leaves its name to a new column', TAKE_NAME + alter('ADD email text') + WRITE, 'users'],
    ['swaps its name', SWAP + WRITE, 'users'],
    ['swaps its name and back', SWAP + WRITE + SWAP, 'users'],
    ['is renamed and then dropped', TAKE_NAME + WRITE + alter('DROP contact'), 'users'],
    ['is in a renamed table that lost a column', alter('DROP visits', 'RENAME TO people'), 'people'],
    [
      'takes the name of a TOAST value of an earlier update',
      `UPDATE users SET visits = 1; ${TAKE_NAME}${alter('ADD email text')}`,
      'users',
    ],
  ])('stops the task if it %s', async (_, statements, table) => {
    await using database = await createDatabase(server, USERS)
    const run = await after(database, `${statements} INSERT INTO ${table} (id) VALUES (9)`)
    const error = await outcome(database, run)
    expect(leaks(database)).toBe(false)
    expect(error).toContain('public.users.email')
  })

  it.each([
    [['DROP email']],
    [['DROP email', 'ADD note text']],
    [['DROP contact', 'ADD note text']],
    [['DROP email', 'ADD email text']],
    [['RENAME contact TO phone', 'DROP phone', 'DROP visits']],
  ])('lets the task continue after %j', async (clauses) => {
    await using database = await createDatabase(server, USERS)
    const steps = clauses.map((clause, at) => `${alter(clause)} INSERT INTO users (id) VALUES (${at + 2});`)
    const run = await after(database, `${steps.join('')} INSERT INTO users (id) VALUES (9)`)
    expect([await outcome(database, run), leaks(database)]).toEqual(['', false])
  })

  it.each([
    ['users', 'false', /^$/],
    ['users', 'true', /^$/],
    ['users_eu', 'true', /public.users_eu.email has become public.users.email/],
  ])('is not exposed by a rule for %s, with publish.via.partition.root=%s', async (table, viaRoot, expected) => {
    await using database = await createDatabase(
      server,
      `CREATE TABLE users (id integer PRIMARY KEY, email text) PARTITION BY RANGE (id);
       CREATE TABLE users_eu PARTITION OF users FOR VALUES FROM (0) TO (5); INSERT INTO users VALUES (1, 'secret')`,
    )
    const settings = { 'column.mask.with.3.chars': `public.${table}.email`, 'publish.via.partition.root': viaRoot }
    const run = await database.read(settings)
    await streaming(run).catch(() => undefined)
    await database.sql.query(`CREATE TABLE users_us PARTITION OF users DEFAULT; INSERT INTO users VALUES (9, 'secret')`)
    expect(await outcome(database, run)).toMatch(expected)
    expect(leaks(database)).toBe(false)
  })

  it.each([
    ['column.mask.with.3.chars', { email: '***' }],
    ['column.exclude.list', {}],
  ])('leaves the last records of its rows when %s is added, and returns when it is removed', async (key, hidden) => {
    await using database = await createDatabase(server, USERS)
    const [row] = (await database.sql.query<Record<string, unknown>>('SELECT id, contact, visits FROM users')).rows
    let run = await streaming(await database.read())
    for (const [settings, email] of [
      [{ [key]: 'public.users.email' }, hidden],
      [{}, { email: 'secret'.repeat(1_000) }],
    ] as const) {
      await run.stop()
      const next = (run = await database.read(settings, { offsets: run.offsets }))
      await expect
        .poll(() => drain(next).then(() => replay(database.topics, 't.public.users')))
        .toEqual([{ ...row, ...email }])
      await expect.poll(() => drain(next)).toMatch(/^reading changes at [^;]*$/)
    }
    await run.stop()
  })

  it('stops the task if it is excluded, and becomes the key', async () => {
    await using database = await createDatabase(
      server,
      "CREATE TABLE users (id integer PRIMARY KEY, email text NOT NULL UNIQUE); INSERT INTO users VALUES (1, 'secret')",
    )
    const run = await streaming(await database.read({ 'column.exclude.list': 'public.users.email' }))
    await database.sql.query(`${alter('DROP CONSTRAINT users_pkey')} INSERT INTO users VALUES (9, 'secret too')`)
    const error = await outcome(database, run)
    expect(JSON.stringify(database.topics.map(({ key }) => key?.value))).not.toContain('secret')
    expect(error).toContain('public.users.email')
  })

  it('lets the task continue after a dump was restored to a server that gives its OID to another table', async () => {
    const [users, orders] = ['users (id integer PRIMARY KEY, email text)', 'orders (id integer PRIMARY KEY, note text)']
    await using one = await startServer('postgres')
    await using other = await startServer('postgres')
    await using before = await createDatabase(one, `CREATE TABLE ${users}; CREATE TABLE ${orders}`)
    await using restored = await createDatabase(other, `CREATE TABLE ${orders}; CREATE TABLE ${users}`)
    const oid = async ({ sql }: Database, table: string): Promise<unknown> =>
      (await sql.query('SELECT $1::regclass::oid', [table])).rows
    expect(await oid(restored, 'orders')).toEqual(await oid(before, 'users'))
    const first = await streaming(await before.read(MASK))
    await first.stop()
    await restored.sql.query("INSERT INTO orders VALUES (1, 'public'); INSERT INTO users VALUES (9, 'secret')")
    await restored.sql
      .query(`CREATE ROLE reader LOGIN REPLICATION PASSWORD 'reader'; GRANT SELECT ON users, orders TO reader;
      CREATE PUBLICATION dbz_publication FOR TABLE users, orders`)
    const reader = { 'database.user': 'reader', 'database.password': 'reader' }
    const run = await restored.read({ ...MASK, ...reader }, { offsets: first.offsets })
    expect([await outcome(restored, run), leaks(restored)]).toEqual(['', false])
  })

  it('lets the task continue when a rule matches its new name', async () => {
    await using database = await createDatabase(server, USERS)
    const failed = await after(database, `${TAKE_NAME + WRITE} INSERT INTO users (id) VALUES (9)`)
    expect(await outcome(database, failed)).not.toBe('')
    const extended = { 'column.mask.with.3.chars': 'public.users.email,public.users.contact' }
    const run = await database.read(extended, { offsets: failed.offsets })
    expect([await outcome(database, run), leaks(database)]).toEqual(['', false])
  })
})
