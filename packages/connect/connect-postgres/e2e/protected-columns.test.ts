import type { SourceRun } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { drain, valueOf } from '../../cdc/test/records.ts'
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

  it('lets the task continue when a rule matches its new name', async () => {
    await using database = await createDatabase(server, USERS)
    const failed = await after(database, `${TAKE_NAME + WRITE} INSERT INTO users (id) VALUES (9)`)
    expect(await outcome(database, failed)).not.toBe('')
    const extended = { 'column.mask.with.3.chars': 'public.users.email,public.users.contact' }
    const run = await database.read(extended, { offsets: failed.offsets })
    expect([await outcome(database, run), leaks(database)]).toEqual(['', false])
  })
})
