// Tests a race: a migration commits after the connector has found a table in the catalog, but before it runs DDL on
// that table.
import type { SourceRun } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { Client, type QueryConfig } from 'pg'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { idsOf } from '../../cdc/test/records.ts'
import { commitUntil, createDatabase, skipAhead, startServer } from './databases.ts'

const TABLES = `CREATE SCHEMA one; CREATE SCHEMA two; CREATE TABLE kept (id integer PRIMARY KEY);
  CREATE TABLE one.a (id integer PRIMARY KEY); CREATE TABLE two.a (id integer PRIMARY KEY)`
const LISTED = { 'table.include.list': 'public.kept,one.a' }
const FILTERED = { ...LISTED, 'publication.autocreate.mode': 'filtered' }
const RENAME = 'ALTER TABLE one.a RENAME TO away'
const SWAP = 'ALTER SCHEMA one RENAME TO away; ALTER SCHEMA two RENAME TO one; ALTER SCHEMA away RENAME TO two'
const NAMES_TABLE = /^(ALTER|CREATE) .*"?one"?\."?a\b/

let server: TestServer
beforeAll(async () => {
  if (HAS_SERVERS) server = await startServer('postgres')
})
afterAll(async () => {
  if (HAS_SERVERS) await server[Symbol.asyncDispose]()
})

/** Runs the statements `before` and `after` around the connector's next DDL statement on `one.a`. */
function interleave(sql: Client, before: string, after = ''): { readonly isDone: boolean } {
  const migration = { isDone: false }
  const migrateAround = async (send: () => unknown): Promise<unknown> => {
    await sql.query(before)
    try {
      return await send()
    } finally {
      await sql.query(after)
      migration.isDone = true
    }
  }
  const prototype: { query: (statement: string | QueryConfig, values?: unknown[]) => unknown } = Client.prototype
  const { query } = prototype
  const spy = vi.spyOn(prototype, 'query').mockImplementation(function (this: Client, statement, values) {
    const send = (): unknown => query.call(this, statement, values)
    if (this === sql || !NAMES_TABLE.test(typeof statement === 'string' ? statement : statement.text)) return send()
    spy.mockRestore()
    return migrateAround(send)
  })
  onTestFinished(() => spy.mockRestore())
  return migration
}

/**
 * Runs `work` while the connector streams, then stops the connector. This avoids `await using`, which would hide a task
 * failure in a SuppressedError.
 */
async function whileStreaming(run: SourceRun, work?: () => Promise<void>): Promise<void> {
  try {
    await commitUntil(run, () => run.reports.statuses.some((status) => status.startsWith('reading changes')))
    await work?.()
  } finally {
    await run.stop()
  }
}

describe.skipIf(!HAS_SERVERS)('a connector that starts during a migration', () => {
  it.each([
    ['creates a filtered publication', FILTERED],
    ['fills its own publications', LISTED],
    ['sets replica identities', { ...LISTED, 'replica.identity.autoset.values': 'one.a:FULL' }],
  ])('%s although a table is renamed', async (_, settings) => {
    await using database = await createDatabase(server, TABLES)
    const migration = interleave(database.sql, RENAME)
    const run = await database.read(settings)
    await whileStreaming(run, async () => {
      expect(migration.isDone).toBe(true)
      await database.sql.query('INSERT INTO kept VALUES (1)')
      expect(idsOf(await run.take(1))).toEqual([1])
    })
  })

  it.each([
    ['is renamed and renamed back', RENAME, 'ALTER TABLE one.away RENAME TO a'],
    ['loses its schema for a moment', 'ALTER SCHEMA one RENAME TO away', 'ALTER SCHEMA away RENAME TO one'],
    ['is swapped with a published one', SWAP, ''],
  ])('extends a filtered publication although the new table %s', async (_, before, after) => {
    await using database = await createDatabase(server, TABLES)
    const { sql, read } = database
    const first = await read(FILTERED)
    await whileStreaming(first)
    await sql.query(SWAP)
    const migration = interleave(sql, before, after)
    const run = await read(FILTERED, { offsets: first.offsets })
    await whileStreaming(run, async () => {
      expect(migration.isDone).toBe(true)
      await sql.query('INSERT INTO one.a VALUES (1)')
      expect(idsOf(await run.take(1))).toEqual([1])
    })
  })
})

it.skipIf(!HAS_SERVERS).each([
  ['its own publications', LISTED],
  ['a filtered publication', FILTERED],
])(
  'a table without a key stays updatable if it takes the name of one that is being added to %s',
  async (_, settings) => {
    await using database = await createDatabase(server, `${TABLES}; ALTER TABLE two.a DROP CONSTRAINT a_pkey`)
    const { sql, read } = database
    const run = await read(settings)
    await whileStreaming(run, async () => {
      const migration = interleave(sql, SWAP)
      await sql.query('DROP TABLE one.a; CREATE TABLE one.a (id integer PRIMARY KEY)')
      await commitUntil(run, () => {
        skipAhead(1_000)
        return migration.isDone
      })
      // Take the lock to wait for the connector's transaction to end.
      await sql.query('BEGIN; LOCK TABLE one.a; INSERT INTO one.a VALUES (1)')
      expect((await sql.query('UPDATE one.a SET id = 2')).rowCount).toBe(1)
    })
  },
)
